"""Repositories on real SFTP, REST and S3 servers on loopback. No secret may be recorded."""

import json
import os
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

import pytest

from agent.backup.repository import access, snapshots
from agent.configuration import paths
from tests.lab import storage_servers as servers
from tests.root.agent.backup.repository.conftest import PASSWORD, day, list_times, save


@dataclass
class Server:
    location: str
    options: tuple
    secret: str
    folder: Path | None = None


@pytest.fixture
def start(slipway, loopback, tmp_path, caplog):
    """Start a server of this kind, with a secret of its own."""

    def start_server(kind, port, *options):
        folder, secret = tmp_path / f"server{port}", f'{os.urandom(12).hex()}"@:/\\ %'
        login = ("--username", servers.ACCOUNT)
        if kind == "sftp":
            files = stack.enter_context(servers.sftp(folder, servers.LOOPBACK, port)) / "vault"
            host = "localhost" if port == 8002 else servers.LOOPBACK
            location, secret = f"sftp://root@{host}:{port}/{files}", (folder / "login").read_text()
            login = ("--host-key", (folder / "host.pub").read_text().strip())
        elif kind == "rest":
            files = stack.enter_context(servers.rest(folder, port, secret, *options)) / "vault"
            location = f"rest:https://{servers.LOOPBACK}:{port}/vault"
            login += ("--ca-certificate", folder / "ca.crt")
        else:
            stack.enter_context(servers.s3(folder, secret := secret[:24]))
            location, files = f"s3:http://{servers.LOOPBACK}:{servers.S3_PORT}/backups/vault", None
        # The command that creates an S3 account has its secret.
        caplog.clear()
        return Server(location, (*login, "--secret-file", slipway.write(secret)), secret, files)

    with ExitStack() as stack:
        yield start_server


def connect(slipway, name, server, *options):
    slipway.add(name, *server.options, *options, location=server.location, folder=server.folder)


def check_secrets(slipway, *secrets):
    records = slipway.read_records()
    for secret in secrets:
        # An SSH key's first lines are the same for all keys.
        part = secret.splitlines()[-3] if "\n" in secret else secret[:24]
        assert part not in records and quote(part) not in records


@pytest.mark.parametrize("kind", ["sftp", "rest", pytest.param("s3", marks=pytest.mark.matrix)])
def test_a_new_node_opens_a_repository_with_the_key(slipway, start, key, kind, monkeypatch):
    server = start(kind, 8001)
    add = ("create", "vault", server.location, *server.options)
    slipway.repository(*add, "--dry-run")
    assert "Password" not in slipway.repository(*add)
    password = access.read_repository("vault").password.get_secret_value()
    save("vault", "mail", day(1), b"Dear reader")
    check_secrets(slipway, server.secret, password)
    monkeypatch.setattr(paths, "STATE", slipway.folder / "new configuration")
    assert "Connected" in slipway.repository(*add, "--key", key)
    assert access.open_repository("vault").run("dump", "latest", "stdin").stdout == "Dear reader"
    if kind == "s3":
        slipway.add("near", "--copy-to", "vault")
        save("near", "mail", day(2))
        slipway.repository("set", "vault", "--keep-last", "1", "--verify-days", "1")
        for name in ("near", "vault"):
            slipway.repository("maintain", name)
        assert list_times("vault") == [day(2)]
    wrong = slipway.write("a wrong secret")
    slipway.repository("set", "vault", "--secret-file", wrong, status=1)
    assert access.read_repository("vault").secret.get_secret_value() == server.secret.strip()
    check_secrets(slipway, server.secret, password, key.read_text(), "a wrong secret")


@pytest.mark.parametrize("kind", ["sftp", "rest"])
def test_backups_are_copied_between_servers_with_different_logins(slipway, start, kind):
    near, far = start(kind, 8001), start(kind, 8002)
    connect(slipway, "offsite", far)
    connect(slipway, "vault", near, "--copy-to", "offsite", "--keep-last", "1")
    for number, files in ((1, 1), (2, 1), (3, 2)):
        save("vault", "mail", day(number), files=files)
    assert "copied 2 backups" in slipway.repository("maintain", "vault")
    copies = snapshots.list_repository_backups(access.open_repository("offsite"))
    assert [each.time for each in copies] == list_times("offsite") == [day(1), day(2)]
    assert list_times("vault") == [day(2)]
    assert json.loads(slipway.repository("list", "--json"))[1]["state"]["copied"]
    check_secrets(slipway, near.secret, far.secret, PASSWORD)


def test_an_sftp_server_must_have_its_host_key(slipway, start, tmp_path):
    connect(slipway, "vault", start("sftp", 8001))
    other = (tmp_path / "server8001/login.pub").read_text().strip()
    said = slipway.repository("set", "vault", "--host-key", other, status=1)
    assert "Host key verification failed" in said
    settings = access.read_repository("vault")
    assert access.connect("vault", settings).explain_ssh_failure() == ""
    wrong = access.connect("vault", settings.model_copy(update={"host_key": other}))
    assert "Host key verification failed" in wrong.explain_ssh_failure()


def test_nothing_is_deleted_on_an_append_only_server(slipway, start):
    connect(slipway, "vault", start("rest", 8001, "--append-only"))
    save("vault", "mail", day(1))
    delete = ("backup", "delete", "mail", day(1), "--from", "vault")
    assert "has rejected the deletion" in slipway(*delete, status=1)
    slipway.repository("set", "vault", "--append-only")
    assert "it is append-only" in slipway(*delete, status=1)
    save("vault", "mail", day(2), files=2)
    assert "no damage" in slipway.repository("maintain", "vault")
    assert list_times("vault") == [day(1), day(2)]
