"""The lifecycle of containers with volumes and on shared storage, with the real tools."""

import json
import os
import shutil

import pytest

from agent.__main__ import main
from agent.backup import local_guests
from agent.core.command_plan import run_plan
from agent.core.errors import CommandFailed
from agent.core.files import write_atomically
from agent.core.process import run
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import FIRST_ID, container_dir
from agent.guests.container import attachment
from agent.guests.container.copying import plan_file_copy
from agent.monitoring.health.host_keys import read_host_keys
from agent.monitoring.health.model import HealthReport
from agent.monitoring.inventory.contents.query import list_items
from agent.node import hypervisor
from agent.node.storage import MOUNTS
from agent.ownership import owner
from agent.ownership.keys import definition_copy_path
from tests.root.agent.guests.container.real_node import (
    DISKS,
    container,
    inside,
    make_name,
    omit_host_features,
    real_node,
)
from tests.unit.agent.own_node import stand_in

WEB, COPY = make_name("web"), make_name("copy")
CREATE = f"create {WEB} --template tiny --disk 64M"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43 + " admin@example.org"
IMAGES = MOUNTS / "nas/containers"


@pytest.fixture(autouse=True)
def node(tmp_path_factory, monkeypatch):
    omit_host_features(monkeypatch)
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    monkeypatch.setattr(local_guests, "list_vms", lambda: ())
    with real_node(tmp_path_factory.mktemp("node"), tmp_path_factory.mktemp("nas")):
        yield


def show(capsys, name=WEB):
    capsys.readouterr()
    container(f"show {name} --json")
    return json.loads(capsys.readouterr().out)


def list_files(name):
    return sorted(x.name for folder in (IMAGES, DISKS) for x in folder.glob(f"container-{name}*"))


@pytest.mark.matrix
def test_a_container_on_shared_storage(tmp_path, capsys):
    (tmp_path / "password").write_text("a secret\n")
    (tmp_path / "key").write_text(KEY)
    login = f"--password-file {tmp_path}/password --ssh-key {tmp_path}/key"
    create = f"{CREATE} --storage nas --volume /srv:64M {login} --nic bridge=vmbr1,ip=192.0.2.9/24"
    container(f"{create} --dry-run")
    assert "$6$" not in capsys.readouterr().out and not list_files(WEB)
    container(f"{create} --start")
    assert inside(WEB, "cat /root/.ssh/authorized_keys /srv/shipped") == f"{KEY}\nfrom the template"
    root, nobody = inside(WEB, "cat /etc/shadow").splitlines()
    hashed = root.split(":")[1]
    expected = run(["openssl", "passwd", "-6", "-salt", hashed.split("$")[2], "a secret"]).stdout
    assert (hashed, nobody) == (expected.strip(), "nobody:*:20000::::::")
    assert "address 192.0.2.9/24" in inside(WEB, "cat /etc/network/interfaces")
    assert "eth1" in inside(WEB, "cat /proc/net/dev")
    assert "mmp" in run(["dumpe2fs", "-h", IMAGES / f"container-{WEB}.raw"]).stdout
    inside(WEB, "echo one >/srv/data; echo two >/data")
    assert (container_dir(WEB) / "disk1/data").read_text() == "one\n"

    container(f"clone {WEB} {COPY}")
    assert main(["backup", "run", WEB, "--to", str(tmp_path)]) == 0
    assert show(capsys)["state"] == "RUNNING" and not list_files(f"{WEB}_backup")
    macs = {nic["mac"] for name in (WEB, COPY) for nic in show(capsys, name)["nics"]}
    assert len(macs) == 4

    container(f"stop {WEB} --force")
    container(f"delete {WEB}")
    assert not list_files(WEB) and not container_dir(WEB).exists()
    assert main(["backup", "restore", WEB, "--from", str(tmp_path)]) == 0
    assert "not restored" not in capsys.readouterr().err
    for name in (WEB, COPY):
        container(f"start {name}")
        assert inside(name, "cat /srv/data /data /etc/hostname").split() == ["one", "two", name]
        container(f"stop {name} --force")
        container(f"delete {name}")
    assert not list_files("")


def test_changes_apply_live_or_wait_for_a_restart(capsys):
    container(f"{CREATE} --start")
    config = container_dir(WEB) / "config"
    own = "# A note.\nlxc.environment = OWN=1\n"
    config.write_text(config.read_text() + own)
    container(f"nic set {WEB} net0 --bridge vmbr1")
    assert len(os.listdir("/sys/class/net/vmbr1/brif")) == 1
    container(f"set {WEB} --tags b,a --protected")
    assert show(capsys)["pending"] == []
    container(f"nic add {WEB}")
    container(f"disk add {WEB} /var/db 64M --storage files")
    assert show(capsys)["pending"] == ["net1", "disk /var/db"]
    container(f"suspend {WEB}")
    container(f"reboot {WEB}", 1)
    container(f"resume {WEB}")
    container(f"reboot {WEB}")
    found = show(capsys)
    assert (found["pending"], found["metadata"]["tags"]) == ([], ["a", "b"])
    container(f"exec {WEB} -- /bin/cat /missing", 1)
    assert main(["container", "exec", WEB, "--", "/bin/sh", "-c", "echo x >/var/db/x; exit 7"]) == 7
    assert (container_dir(WEB) / "disk1/x").stat().st_uid == FIRST_ID
    container(f"nic remove {WEB} net1")
    container(f"stop {WEB}")
    container(f"delete {WEB}", 1)
    assert "protected" in capsys.readouterr().err
    assert own in config.read_text() and "lxc.net.1" not in config.read_text()


def test_volumes_are_snapshotted_moved_and_renamed_with_their_container(capsys):
    container(f"{CREATE} --volume /srv:64M")
    data = DISKS / f"container-{WEB}_disk1/shipped"
    container(f"snapshot {WEB} before")
    data.write_text("broken")
    container(f"rollback {WEB} before")
    assert data.read_text() == "from the template"
    container(f"disk resize {WEB} /srv +64M")
    container(f"disk resize {WEB} /srv 64M", 1)
    container(f"disk move {WEB} rootfs nas", 1)
    assert "--delete-snapshots" in capsys.readouterr().err
    container(f"disk move {WEB} rootfs nas --delete-snapshots")
    container(f"rename {WEB} {COPY}")
    ends = ("_disk1", "_disk1.before", "_disk2.raw")
    assert list_files("") == [f"container-{COPY}{end}" for end in ends]
    assert query.list_containers() == (COPY,) and not container_dir(WEB).exists()
    container(f"disk delete {COPY} /srv", 1)
    container(f"disk detach {COPY} /srv")
    container(f"disk attach {COPY} disk1 /data")
    container(f"template {COPY}")
    container(f"start {COPY}", 1)
    container(f"clone {COPY} {WEB} --storage local")
    container(f"start {WEB}")
    assert inside(WEB, "cat /etc/hostname /data/shipped") == f"{WEB}\nfrom the template"
    assert [disk["size_bytes"] >> 20 for disk in show(capsys)["disks"]] == [64, 128]
    container(f"disk detach {COPY} /data")
    container(f"disk delete {COPY} disk1")
    assert list_files(COPY) == [f"container-{COPY}_disk2.raw"]


@pytest.mark.matrix
def test_a_snapshot_of_raw_files_has_what_the_container_has_not_flushed(capsys):
    container(f"{CREATE} --storage nas --volume /srv:64M --start")
    for label in ("second", "first"):
        inside(WEB, f"echo {label} >/data; echo {label} >/srv/data")
        container(f"snapshot {WEB} {label}")
    container(f"snapshot {WEB} first", 1)
    inside(WEB, "echo broken >/data; echo broken >/srv/data")
    container(f"rollback {WEB} first", 1)
    copy = IMAGES / f"container-{WEB}.second.raw"
    assert copy.stat().st_blocks * 512 < copy.stat().st_size / 2
    header = run(["dumpe2fs", "-h", copy]).stdout
    assert "needs_recovery" not in header
    # This sequence number says that no node has mounted the file system.
    assert "sequence: ff4d4d50" in run(["debugfs", "-R", "dump_mmp", copy]).stdout
    container(f"stop {WEB} --force")
    container(f"rename {WEB} {COPY}")
    container(f"rollback {COPY} second")
    assert show(capsys, COPY)["snapshots"] == ["second", "first"]
    container(f"snapshot {COPY} first --remove")
    container(f"start {COPY}")
    assert inside(COPY, "cat /data /srv/data").split() == ["second", "second"]
    container(f"stop {COPY} --force")
    (IMAGES / f"container-{COPY}+partial.raw").touch()
    container(f"delete {COPY}")
    assert not list_files("")


def test_a_failed_copy_leaves_the_disk_writable_and_unchanged(capsys):
    container(f"{CREATE} --storage nas --start")
    container(f"snapshot {WEB} good")
    for end in ("exit 1", "kill -KILL $PPID"):
        stand_in("cp", f'echo half >"$3"; {end}')
        container(f"snapshot {WEB} bad", 1)
        assert run(["fsfreeze", "--unfreeze", container_dir(WEB) / "rootfs"], check=False).status
    inside(WEB, "echo newest >/data")
    container(f"stop {WEB} --force")
    container(f"rollback {WEB} good", 1)
    assert list_files("") == [f"container-{WEB}.good.raw", f"container-{WEB}.raw"]
    container(f"start {WEB}")
    assert inside(WEB, "cat /data") == "newest"


def test_a_stopped_image_with_errors_grows_and_keeps_its_size_in_a_rollback(capsys):
    container(f"{CREATE} --storage files")
    image = query.list_disks(query.read_container(WEB))[0].volume.location
    run(["debugfs", "-w", "-R", "set_super_value state 3", image])
    container(f"snapshot {WEB} small")
    container(f"disk resize {WEB} rootfs 200M")
    container(f"rollback {WEB} small")
    container(f"start {WEB}")
    found = os.statvfs(container_dir(WEB) / "rootfs")
    assert found.f_blocks * found.f_frsize > 150 << 20
    capsys.readouterr()
    container("list --json")
    assert json.loads(capsys.readouterr().out)[0]["snapshots"] == ["small"]


def test_a_static_address_needs_no_name_servers(tmp_path, monkeypatch):
    monkeypatch.setattr(query, "RESOLV_CONF", tmp_path / "missing")
    container(f"{CREATE} --ip 192.0.2.9/24 --dry-run")


def test_a_container_is_not_deleted_while_its_storage_is_missing(capsys):
    container(f"{CREATE} --storage nas")
    run(["umount", MOUNTS / "nas"])
    container(f"delete {WEB}", 1)
    assert "the storage nas is not mounted" in capsys.readouterr().err
    assert query.list_containers() == (WEB,)


def test_a_late_post_stop_hook_does_not_empty_a_backup(tmp_path, monkeypatch):
    container(f"{CREATE} --storage nas")
    attachment.attach_disks(WEB, query.read_container(WEB).record, monitor=1)
    read = query.read_container

    def read_before_the_hook(*arguments):
        seen = read(*arguments)
        attachment.release_disks(WEB, monitor=1)
        return seen

    monkeypatch.setattr(query, "read_container", read_before_the_hook)
    assert main(["backup", "run", WEB, "--to", str(tmp_path)]) == 0
    (archive,) = tmp_path.rglob("*.tar.zst")
    assert "./srv/shipped" in run(["tar", "--list", "--file", archive]).stdout


def test_a_listed_snapshot_has_all_disks_even_if_its_command_failed():
    container(f"{CREATE} --volume /srv:64M")
    fail = f'case "$*" in *" snapshot "*"{WEB}.late") exit 1 ;; esac'
    stand_in("btrfs", f'{shutil.which("btrfs")} "$@" || exit\n{fail}')
    container(f"snapshot {WEB} late", 1)
    assert [x.snapshots for x in query.list_disks(query.read_container(WEB))] == [("late",)] * 2


def test_a_disk_without_a_file_system_is_not_attached(capsys):
    container(f"{CREATE} --volume /srv:64M:nas")
    container(f"disk detach {WEB} /srv")
    (IMAGES / f"container-{WEB}_disk1.raw").write_bytes(bytes(1 << 20))
    container(f"disk attach {WEB} disk1 /srv", 1)
    assert "cannot mount" in capsys.readouterr().err
    container(f"disk delete {WEB} disk1")


def test_a_disk_that_is_not_mounted_is_not_copied():
    """Of a ZFS dataset, for example, only the empty mount point would be copied."""
    container(CREATE)
    (source,) = query.list_disks(query.read_container(WEB))
    source.path.rename(DISKS / "elsewhere")
    source.path.mkdir()
    with pytest.raises(CommandFailed, match="is not mounted"):
        run_plan([plan_file_copy(source, DISKS / "elsewhere", final=True)])
    assert (DISKS / "elsewhere/srv/shipped").exists()


def test_a_storage_with_the_disk_of_a_stopped_container_is_not_removed(capsys):
    container(f"{CREATE} --volume /srv:64M:nas")
    run(["umount", MOUNTS / "nas"])
    assert main(["storage", "delete", "nas"]) == 1
    assert f"have disks on it: {WEB}" in capsys.readouterr().err


def test_a_shared_storage_lists_the_disks_of_another_members_container(monkeypatch):
    def list_disks(storage):
        return [(x.guest, x.disk) for x in list_items(storage, ["container-disk"])]

    container(f"{CREATE} --storage nas --volume /srv:64M:nas --volume /opt:64M:files")
    pools = [hypervisor.Pool(x, "dir", True, "", 0, 0) for x in ("nas", "files")]
    monkeypatch.setattr(hypervisor, "list_pools", lambda: pools)
    key = f"container-{WEB}"
    write_atomically(definition_copy_path(key), query.read_configuration(WEB))
    definition_copy_path("container-deleted").symlink_to("missing")
    assert list_disks("nas") == [(key, "rootfs"), (key, "/srv")]
    shutil.rmtree(container_dir(WEB))
    assert list_disks("nas") == [(key, "rootfs"), (key, "/srv")]
    assert list_disks("files") == []


def test_a_change_names_the_node_to_which_its_container_has_migrated(monkeypatch, capsys):
    nodes = iter(["", "node2"])
    monkeypatch.setattr(owner, "locate_guest", lambda *_: next(nodes))
    container(f"set {WEB} --memory 128M", 1)
    assert f"{WEB} is now on node2" in capsys.readouterr().err


def test_bad_input_leaves_nothing(capsys):
    for options in (
        "--volume /srv",
        "--volume srv:1G",
        "--volume /a/../etc:1G",
        "--volume /proc/x:1G",
        "--volume /srv:64M --volume /srv/:64M",
        "--volume /srv:64M:none",
        "--nic bridge=none",
        "--nic colour=red",
        "--nic vlan=x",
        "--vlan 4095",
        "--mac 01:00:00:00:00:01",
    ):
        container(f"{CREATE} {options}", 1)
        assert "Traceback" not in capsys.readouterr().err
    assert not list_files("") and not query.list_containers()


def test_only_shared_storage_is_used_with_direct_io():
    """On ZFS, a small ext4 fails with direct I/O, because its blocks are smaller than a page."""
    container(f"{CREATE} --storage nas --start")
    container(f"disk add {WEB} /srv 64M --storage files")
    container(f"reboot {WEB}")
    query = ["losetup", "--noheadings", "--output", "DIO", "--associated"]
    files = (IMAGES / f"container-{WEB}.raw", f"/var/tmp/containers/container-{WEB}_disk1.raw")
    assert [run([*query, file]).stdout.strip() for file in files] == ["1", "0"]
    container(f"stop {WEB} --force")
    container(f"delete {WEB}")


def test_a_snapshot_of_a_mounted_image_on_local_storage():
    container(f"{CREATE} --volume /srv:64M:files --start")
    inside(WEB, "echo saved >/srv/data")
    container(f"snapshot {WEB} before")
    inside(WEB, "echo broken >/srv/data")
    container(f"stop {WEB} --force")
    container(f"rollback {WEB} before")
    container(f"start {WEB}")
    assert inside(WEB, "cat /srv/data") == "saved"
    container(f"stop {WEB} --force")
    container(f"delete {WEB}")


@pytest.mark.parametrize("storage", ["local", "nas"])
def test_the_host_keys_of_containers_are_read(storage):
    container(f"{CREATE} --storage {storage}")
    assert read_host_keys(HealthReport(), 0) == {WEB: ()}
    container(f"start {WEB}")
    init = run(["lxc-info", "--name", WEB, "--pid", "--no-humanize"]).stdout.strip()
    run(["install", "--directory", f"--owner={FIRST_ID}", f"/proc/{init}/root/etc/ssh"])
    inside(WEB, "echo ssh-rsa AAAA >/etc/ssh/ssh_host_rsa_key.pub")
    keys = read_host_keys(HealthReport(), 0)
    assert len(keys[WEB]) == 1
    container(f"stop {WEB} --force")
    # btrfs stays mounted, whereas an image's keys are remembered.
    before = HealthReport(host_keys=keys if storage == "nas" else {})
    assert read_host_keys(before, 0) == keys
    container(f"delete {WEB}")
    assert read_host_keys(before, 0) == {}
