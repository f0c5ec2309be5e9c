"""Directories and devices of the node in real containers."""

import json
import os
import re
import shutil
from functools import partial
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.backup import local_guests
from agent.configuration import paths
from agent.core.caller import Caller, Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.wait import wait_until
from agent.guest_model.lxc.model import FIRST_ID, container_dir
from agent.guests.container.grants import GRANTED
from agent.node import hypervisor
from agent.storage.mounts import read_mount_sources
from tests.root.agent.guests.container.real_node import (
    DISKS,
    container,
    inside,
    make_name,
    omit_host_features,
    real_node,
)
from tests.unit.agent.access.calls import call
from tests.unit.agent.access.conftest import create_pool, grant
from tests.unit.agent.own_node import make_mappable_folder, mount

WEB = make_name("granted")
CREATE = f"create {WEB} --template tiny --disk 64M"
MEDIA, OWNER = Path("/var/tmp/media"), 1234
ANN = Caller("ann", Role.ANYONE, scoped_role=Role.ADMINISTRATOR, grantees=("user:ann",))


@pytest.fixture(autouse=True)
def node(tmp_path_factory, monkeypatch):
    omit_host_features(monkeypatch)
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    monkeypatch.setattr(local_guests, "list_vms", lambda: ())
    with real_node(tmp_path_factory.mktemp("node"), tmp_path_factory.mktemp("nas")):
        MEDIA.mkdir()
        os.chown(MEDIA, OWNER, OWNER)
        yield


def as_user(user, script):
    argv = ["lxc-attach", "--name", WEB, "--uid", str(user), "--gid", str(user)]
    return run([*argv, "--", "/bin/sh", "-c", script], check=False).status == 0


def read_grants(capsys, name=WEB):
    capsys.readouterr()
    container(f"show {name} --json")
    found = json.loads(capsys.readouterr().out)
    return found["binds"] + found["devices"]


def test_an_ordinary_user_writes_and_opens_a_device_after_a_restart_and_a_restore(tmp_path):
    def check(name):
        assert as_user(1000, f"echo {name} >/media/{name}; exec 3<>/dev/zigbee")
        assert (MEDIA / name).read_text() == f"{name}\n"
        assert (MEDIA / name).stat().st_uid == OWNER
        assert not as_user(1001, "echo >/media/other") and not as_user(1001, "exec 3</dev/zigbee")
        assert not [path for path in read_mount_sources() if ".grants" in path.parts]

    make_mappable_folder(MEDIA)
    os.chown(MEDIA, OWNER, OWNER)
    device = "/dev/zero:/dev/zigbee:mode=0660:group=1000"
    container(f"{CREATE} --bind {MEDIA}:/media:user=1000:group=1000 --device {device} --start")
    check("first")
    container(f"reboot {WEB}")
    check("restarted")
    assert main(["backup", "run", WEB, "--to", str(tmp_path)]) == 0
    container(f"stop {WEB} --force")
    container(f"delete {WEB}")
    assert (MEDIA / "first").exists()
    assert main(["backup", "restore", WEB, "--from", str(tmp_path)]) == 0
    container(f"start {WEB}")
    check("restored")
    assert not list((DISKS / f"container-{WEB}/media").glob("*"))


def test_only_a_device_from_an_earlier_release_is_open_to_all():
    container(f"{CREATE} --device /dev/zero:/dev/old")
    stored = container_dir(WEB) / "config"
    stored.write_text(stored.read_text().replace(":mode=0660", ""))
    container(f"set {WEB} --device /dev/zero:/dev/old --device /dev/zero:/dev/new")
    container(f"start {WEB}")
    assert as_user(1000, "exec 3<>/dev/old") and as_user(0, "exec 3<>/dev/new")
    assert not as_user(1000, "exec 3</dev/new")


def test_a_restored_container_has_no_nesting_if_it_had_none(tmp_path):
    container(f"{CREATE} --no-nesting")
    assert main(["backup", "run", WEB, "--to", str(tmp_path)]) == 0
    container(f"delete {WEB}")
    assert main(["backup", "restore", WEB, "--from", str(tmp_path)]) == 0
    assert "allow_nesting = 0" in (container_dir(WEB) / "config").read_text()


def test_the_root_of_a_container_never_writes_as_the_root_of_the_node(capsys):
    os.chown(MEDIA, 0, 0)
    (MEDIA / "own").write_text("of the node")
    container(f"{CREATE} --bind {MEDIA}:/media --start")
    assert (MEDIA.stat().st_uid, MEDIA.stat().st_gid) == (0, 0)
    assert inside(WEB, "cat /media/own") == "of the node" and not as_user(0, "echo x >/media/new")
    assert f"run: chown {FIRST_ID}:{FIRST_ID} {MEDIA}" in capsys.readouterr().err
    os.chown(MEDIA, FIRST_ID, FIRST_ID)
    inside(WEB, "echo x >/media/new")
    assert (MEDIA / "new").stat().st_uid == FIRST_ID
    assert not as_user(0, "echo x >/media/own")


def test_a_read_only_directory_is_unchanged_and_a_change_waits_for_a_restart(capsys, monkeypatch):
    # LXC's hook reads the mapping in another process.
    monkeypatch.setattr(paths, "STATE", Path("/var/lib/slipway/configuration"))
    (MEDIA / "film").write_text("a film")
    container(f"{CREATE} --start")
    assert main(["mapping", "create", "films", "directory", f"node1={MEDIA}"]) == 0
    container(f"set {WEB} --bind films:/media:ro")
    assert not as_user(OWNER, "cat /media/film")
    container(f"reboot {WEB}")
    assert inside(WEB, "cat /media/film") == "a film" and not as_user(OWNER, "echo >/media/new")
    assert main(["mapping", "delete", "films"]) == 1 and WEB in capsys.readouterr().err
    container(f"set {WEB} --bind none")
    assert "grants" not in (container_dir(WEB) / "config").read_text()


def test_the_files_and_devices_that_control_the_node_are_refused(capsys):
    (MEDIA / "link").symlink_to("/etc")
    (MEDIA / "share").mkdir()
    Path("/etc/fstab").write_text(f"nas.example.org:/films {MEDIA}/share nfs defaults 0 0\n")
    container(CREATE)
    for option, reason in {
        "--bind /etc/ssh:/a": "node's own files|no such directory",
        "--bind /var:/a": "node's own files",
        f"--bind {DISKS}:/a": "guests' disks",
        f"--bind {MEDIA}/link:/a": "symbolic link",
        f"--bind {MEDIA}/missing:/a": "no such directory",
        f"--bind {MEDIA}:/a/../b": "write SOURCE:PATH",
        f"--bind {MEDIA}/share:/a": "is not mounted",
        f"--bind {MEDIA}:/a --bind {MEDIA}:/a:ro": "two mounts",
        "--device /dev/tty": "control of the node",
        "--device /dev/loop0": "not a character device",
        "--device /dev/missing": "has no device",
    }.items():
        container(f"set {WEB} {option}", 1)
        error = capsys.readouterr().err
        assert any(each in error for each in reason.split("|")), (option, error)
    assert read_grants(capsys) == []


def test_a_directory_that_has_become_a_link_prevents_the_start(capsys):
    container(f"{CREATE} --bind {MEDIA}:/media")
    MEDIA.rmdir()
    MEDIA.symlink_to("/etc")
    container(f"start {WEB}", 1)
    assert "symbolic link" in capsys.readouterr().err
    assert run(["lxc-start", WEB], check=False).status == 1
    assert not [path for path in read_mount_sources() if ".grants" in path.parts]


def test_a_container_that_reboots_itself_keeps_its_directories_apart():
    (MEDIA / "film").write_text("a film")
    (other := Path("/var/tmp/other")).mkdir()
    container(f"{CREATE} --bind {MEDIA}:/media --device /dev/zero:/dev/gone --start")
    for path in (
        "/usr/bin/busybox",
        *re.findall(r"(/\S+) \(0x", run(["ldd", "/usr/bin/busybox"]).stdout),
    ):
        (DISKS / f"container-{WEB}{path}").parent.mkdir(parents=True, exist_ok=True)
        run(["cp", "--update=none", path, DISKS / f"container-{WEB}{path}"])
    container(f"set {WEB} --bind {other}:/a --bind {MEDIA}:/media --device none")
    read_pid = partial(run, ["lxc-info", "--name", WEB, "--pid"], check=False)
    before = read_pid().stdout
    run(["lxc-attach", "--name", WEB, "--", "/usr/bin/busybox", "reboot", "-f"], check=False)
    wait_until(lambda: read_pid().stdout not in ("", before), 60, "the reboot")
    wait_until(lambda: as_user(OWNER, "cat /media/film"), 60, "the directory")


def test_a_later_mount_below_the_directory_stays_with_the_node():
    mount("tmpfs", MEDIA, "tmpfs")
    run(["mount", "--make-shared", MEDIA])
    (MEDIA / "later").mkdir()
    container(f"{CREATE} --bind {MEDIA}:/media:ro --start")
    mount("tmpfs", MEDIA / "later", "tmpfs")
    assert "/media " in (mounts := inside(WEB, "cat /proc/mounts")) and "later" not in mounts


def test_the_administrator_of_a_pool_obtains_nothing_of_the_node(capsys):
    create_pool("shop")
    grant("administrator", users=["ann"], pool="shop")
    container(f"{CREATE} --pool shop --bind {MEDIA}:/media --device /dev/zero")
    new = {"name": "other", "template": "tiny", "pool": "shop"}
    vm = {"name": "other", "pool": "shop"}
    for name, values in (
        ("container.create", new | {"binds": [f"{MEDIA}:/a"]}),
        ("container.create", new | {"devices": ["/dev/zero"]}),
        ("container.set", {"name": WEB, "binds": [f"{MEDIA}:/b"]}),
        ("container.set", {"name": WEB, "devices": ["/dev/kvm"]}),
        ("container.clone", {"name": WEB, "new": "other", "pool": "shop"}),
        ("vm.create", vm | {"hardware": {"shares": [str(MEDIA)]}}),
        ("vm.create", vm | {"hardware": {"usb": ["1-1"]}}),
        ("vm.create", vm | {"hardware": {"pci": ["gpu"]}}),
        ("vm.create", vm | {"cloud_init": {"snippets": {"user": "local:secret.yaml"}}}),
        ("snippet.write", {"snippet": "local:a.yaml", "text": "#cloud-config\n"}),
        ("mapping.create", {"name": "etc", "kind": "directory", "nodes": {"node1": ["/etc"]}}),
    ):
        with pytest.raises(SlipwayError) as refused:
            call(ANN, name, **values)
        assert refused.value.code is ErrorCode.FORBIDDEN, (name, refused.value)

    call(ANN, "backup.run", guests=[WEB], target="nas")
    call(ANN, "backup.restore", guest=WEB, target="nas", name=f"{WEB}c", pool="shop")
    assert read_grants(capsys, f"{WEB}c") == []


def test_a_backup_from_elsewhere_grants_only_what_this_node_has_granted_before(tmp_path, capsys):
    container(f"{CREATE} --bind {MEDIA}:/media --device /dev/null")
    assert main(["backup", "run", WEB, "--to", str(tmp_path)]) == 0
    container(f"delete {WEB}")
    shutil.rmtree(GRANTED)
    assert main(["backup", "restore", WEB, "--from", str(tmp_path)]) == 0
    assert f"left out: --bind {MEDIA}:/media" in capsys.readouterr().err
    assert read_grants(capsys) == ["/dev/null"]
