"""Adding, changing and removing repositories, and disaster recovery from one."""

import hashlib
import json
import re
import shlex
import shutil
from pathlib import Path

import pytest

from agent.backup import disaster_recovery
from agent.backup.repository import access
from agent.configuration import paths
from agent.core.process import run
from agent.node.storage import Directory
from agent.storage import registry
from tests.root.agent.backup.repository.conftest import PASSWORD, day, list_times, save
from tests.unit.agent.own_node import stand_in


def list_names(slipway):
    return [each["name"] for each in json.loads(slipway.repository("list", "--json"))]


def test_without_a_certificate_the_password_is_shown_once(slipway, tmp_path):
    folder = tmp_path / "vault"
    hidden = slipway.repository("create", "vault", folder, "--hide-password", status=1)
    assert "needs a password or a backup certificate" in hidden
    assert "vault" in slipway.repository("create", "vault", folder, "--dry-run")
    assert not folder.exists() and not list_names(slipway)
    [password] = re.findall("Password: (.+)", slipway.repository("create", "vault", folder))
    run(["restic", "-r", folder, "--no-cache", "snapshots"], env={"RESTIC_PASSWORD": password})
    assert slipway.read_records().count(password) == 1


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("vault /srv/other", "already exists"),
        ("new {folder}/vault", "same location"),
        ("new {folder}/missing/new", "the directory does not exist"),
        ("new {folder}", "needs an empty directory"),
        ("new /srv/../etc", "storage:STORAGE/DIRECTORY"),
        ("new storage:none/vault", "there is no storage none"),
        ("new /srv/new --keep-daily many", "keep-daily"),
        ("new /srv/new --window 10:30-11:00", "full hours"),
        ("new /srv/new --copy-to none", "would not exist"),
        ("new /srv/new --append-only --keep-last 1", "cannot apply retention"),
        ("new sftp://ann@127.0.0.1//vault", "host key"),
        ("new s3:http://127.0.0.1/vault", "access key"),
        ("new rest:http://ann:hunter2@127.0.0.1/vault", "must not contain credentials"),
        ("new rest:http://127.0.0.1:99999/vault", "location"),
        ("new rest:http://127.0.0.1:8000/vault", "not reachable"),
    ],
)
def test_a_rejected_repository_changes_nothing(slipway, loopback, tmp_path, words, reason):
    slipway.add("vault")
    assert reason in slipway.repository("create", *words.format(folder=tmp_path).split(), status=1)
    assert list_names(slipway) == ["vault"] and "hunter2" not in slipway.read_records()


def test_no_repository_is_created_below_an_empty_mount_point(slipway, tmp_path):
    (tmp_path / "usb").mkdir()
    Path("/etc/fstab").write_text(f"LABEL=usb {tmp_path}/usb ext4 noauto 0 0\n")
    assert "not mounted" in slipway.repository("create", "usb", tmp_path / "usb/vault", status=1)


def test_an_existing_repository_needs_its_password_and_can_move(slipway, tmp_path):
    folder = slipway.add("vault", "--keep-last", "2")
    save("vault", "mail", day(1))
    slipway.repository("delete", "vault")
    assert "already has a repository" in slipway.repository("create", "old", folder, status=1)
    add = ("create", "old", folder, "--keep-daily", "3", "--password-file")
    assert "password is wrong" in slipway.repository(*add, slipway.write("other"), status=1)
    assert "Connected" in slipway.repository(*add, slipway.write(PASSWORD))
    move = ("set", "old", "--location", tmp_path / "moved", "--keep-daily", "")
    assert "no repository at its location" in slipway.repository(*move, status=1)
    assert "daily=3" in slipway.repository("list")
    folder.rename(tmp_path / "moved")
    slipway.repository(*move)
    assert "daily" not in slipway.repository("list") and list_times("old") == [day(1)]


def test_a_repository_in_use_is_not_removed(slipway):
    stand_in("systemctl", "")
    slipway.add("offsite")
    slipway.add("vault", "--copy-to", "offsite")
    create = ("backup", "job", "create", "nightly", "--on", "daily", "--to", "vault")
    slipway(*create)
    assert "nightly" in slipway.repository("delete", "vault", status=1)
    assert "copied to offsite" in slipway.repository("delete", "offsite", status=1)
    assert list_names(slipway) == ["offsite", "vault"]


def test_storages_and_repositories_have_different_names(slipway, tmp_path):
    registry.save("files", Directory(path=Path("/var/lib/files")), "")
    slipway.add("vault")
    assert "already named" in slipway.repository("create", "files", tmp_path / "new", status=1)
    assert "already named" in slipway(
        *"storage create directory vault --path /a/b".split(), status=1
    )


def test_the_key_and_a_copy_recover_the_settings(slipway, key, tmp_path, monkeypatch):
    (files := Path("/var/lib/files")).mkdir()
    registry.save("files", Directory(path=files), "")
    registry.save("more", Directory(path=Path("/var/lib/more")), "")
    slipway.add("offsite", location="storage:files/copy", folder=files / "backup/copy")
    lost = slipway.add("vault", "--copy-to", "offsite")
    slipway("backup", "run", "--cluster", "--to", "vault")
    slipway.repository("maintain", "vault")
    assert slipway("backup", "list", "--from", "offsite") == ""

    shutil.rmtree(lost)
    disaster_recovery.CERTIFICATE.unlink()
    monkeypatch.setattr(paths, "STATE", tmp_path / "new configuration")
    other = slipway.write(run(["openssl", "genpkey", "-algorithm", "RSA"]).stdout)
    add = ("create", "old", "storage:files/copy", "--key")
    assert "for this key" in slipway.repository(*add, other, status=1)
    # The certificate is public, so anyone who can add a file can seal another password.
    seal = "openssl cms -encrypt -binary -outform DER backup.crt | base64 -w0"
    (keys,) = Path("/var/lib/files").glob("backup/copy/keys")
    for _ in range(4):
        sealed = run(["sh", "-c", seal], input="x", cwd=tmp_path).stdout
        real = json.loads(next(keys.iterdir()).read_text())
        text = json.dumps(real | {"hostname": sealed, "N": 2, "p": 1})
        (keys / hashlib.sha256(text.encode()).hexdigest()).write_text(text)
    slipway.repository(*add, key)
    recover = ("backup", "recover", tmp_path / "found", "--from", "old", "--key")
    assert "does not decrypt" in slipway(*recover, other, status=1)
    add_storage, apply = re.findall(r"(?m)^slipway (.+)$", slipway(*recover, key))
    assert add_storage == "storage create directory more --path /var/lib/more"
    slipway(*shlex.split(apply))
    assert list_names(slipway) == ["offsite", "vault"]
    assert access.open_repository("offsite").query("snapshots")
    records = slipway.read_records()
    assert PASSWORD not in records and key.read_text().splitlines()[2] not in records


def test_a_recovery_keeps_the_new_location(slipway, key, tmp_path, monkeypatch):
    lost = slipway.add("vault", "--keep-daily", "7")
    slipway("backup", "run", "--cluster", "--to", "vault")
    moved, found = lost.rename(tmp_path / "moved"), tmp_path / "found"
    monkeypatch.setattr(paths, "STATE", tmp_path / "new configuration")
    slipway.repository("create", "vault", moved, "--key", key)
    recover = ("backup", "recover", found, "--from", "vault")
    printed = slipway(*recover, "--key", key)
    assert "# on every node" not in printed
    [apply] = re.findall(r"(?m)^slipway (.+)$", printed)
    slipway(*shlex.split(apply))
    settings = access.read_repository("vault")
    assert (settings.location, settings.keep_daily) == (str(moved), 7)
    assert access.open_repository("vault").query("snapshots")
    (found / "repositories.original.toml").replace(found / "repositories.toml")
    assert f"\n# slipway {apply}" in slipway(*recover)
