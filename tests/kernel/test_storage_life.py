"""Storages fill up, get space back and grow, and the node leaves its guests' disks alone."""

import json
import os
from contextlib import contextmanager
from pathlib import Path

import pytest

from agent.core.process import run
from agent.core.wait import wait_until
from agent.node.storage import MOUNTS
from agent.storage import connection, states, thin
from agent.storage.images import POOL_PATH
from agent.storage.model import secret_id
from tests.kernel import CHAP_TARGET, HOST, KERNEL, OTHER_HOST, SAN_WWIDS
from tests.kernel.contents import MIB, Blocks, Files, qemu_io
from tests.kernel.guests import DATA, Containers, Vms, find_disks, find_root
from tests.kernel.node import SECRET, add_storage, log_in_to, prepare, sh, slipway, take_disk
from tests.lab.storage_servers import ACCOUNT
from tests.root.agent.guests.container.real_node import inside
from tests.unit.agent.own_node import define

pytestmark = KERNEL


def read_pool():
    sh("sync")
    return thin.read_pool_usage("slipway", "data")


def read_sizes(storage):
    sh(f"virsh pool-refresh {storage} || :")
    rows = json.loads(slipway("storage list --json"))["storages"]
    return next((x["capacity_bytes"], x["used_bytes"]) for x in rows if x["name"] == storage)


def test_a_thin_pool_that_is_nearly_full_works_gets_space_back_and_grows(tmp_path):
    add_storage("local")
    slipway("container create full --template tiny --disk 1G")
    slipway("container disk add full /large 1G")
    slipway("container disk set full /large --no-backup")
    slipway("container start full")
    old = read_pool()
    filler = Path("/var/lib/lxc/full/disk1/filler")
    sh(f"head -c {old.data * 9 // 10 - old.data_used} /dev/zero >{filler}")
    assert (full := read_pool()).data_used >= old.data * 0.9 and full.data == old.data

    inside("full", "echo before >/srv/state")
    slipway("container snapshot full before")
    slipway(f"backup run full --to {tmp_path}")
    inside("full", "echo after >/srv/state")
    for line in ("stop full --force", "rollback full before", "snapshot full before --remove"):
        slipway(f"container {line}")
    slipway("container start full")
    assert inside("full", "cat /srv/state") == "before"

    filler.unlink()
    wait_until(lambda: read_pool().data_used < old.data // 2, 90, "the pool to shrink", pause=1)
    slipway("container stop full --force")
    slipway("container delete full")

    slipway(f"storage grow local --disk {take_disk()}")
    assert read_sizes("local")[0] > 1700 * MIB
    define("large")
    slipway("vm disk add large 1G --format raw")
    written = old.data + 32 * MIB
    qemu_io(find_disks("large")[0], f"write -P 9 0 {written}", f"read -P 9 {written - MIB} 1M")
    assert read_pool().data_used > old.data
    slipway("vm delete large")


def test_the_vms_get_the_space_of_a_pool_that_was_extended_by_hand():
    add_storage("local")
    sh("lvextend --size +16M slipway/data")
    before = os.statvfs(POOL_PATH)
    capacity, used = read_sizes("local")
    assert capacity - used <= before.f_bavail * before.f_frsize + MIB
    slipway("reconcile run thin-pools")
    assert os.statvfs(POOL_PATH).f_blocks > before.f_blocks


@pytest.mark.parametrize("command", ["reconcile run discard", "container disk trim old"])
def test_a_container_of_an_older_release_returns_its_deleted_data(command):
    add_storage("local")
    Containers().create("old", "local")
    root = find_root("old")
    sh(f"tune2fs -o ^discard {root.location}")
    with Files().opened(root) as path:
        sh(f"cd {path}; head -c 32M /dev/zero >large; sync; rm large")
    before = read_pool().data_used
    slipway(command)
    assert read_pool().data_used < before - 24 * MIB
    assert root.needs_discard() == ("trim" in command)
    slipway("container delete old")


@pytest.mark.parametrize("storage", ["zfs", "lvm", "btrfs"])
def test_a_storage_grows_onto_a_blank_disk_only(storage, capsys):
    add_storage(storage)
    before, disk = read_sizes(storage)[0], take_disk()
    sh(f"mkswap {disk}")
    slipway(f"storage grow {storage} --disk {disk}", status=1)
    assert "contains data: swap" in capsys.readouterr().err
    sh(f"wipefs --all {disk}")
    slipway(f"storage grow {storage} --disk {disk}")
    assert before < 1024 * MIB and read_sizes(storage)[0] > 1700 * MIB


@pytest.mark.matrix
def test_a_thin_pool_that_is_missing_at_boot_is_inactive_until_it_returns(capsys):
    add_storage("local")
    sh(f"vgcreate fast {take_disk()} {(second := take_disk())}")
    sh("lvcreate --yes --type thin-pool --size 1200M --name data fast")
    slipway("storage create lvm-thin fast --volume-group fast --thin-pool data")
    Vms().create("late", "fast")
    sh("virsh autostart late")
    # As after a boot without the group: libvirt has started the pool on the empty mount point.
    folder = MOUNTS / "fast"
    sh(f"virsh pool-destroy fast; umount {folder}; vgrename fast missing; virsh pool-start fast")
    (states.USED / "fast").unlink()
    slipway("vm disk add late 8M --storage fast", status=1)
    assert "the storage fast is not active" in capsys.readouterr().err
    assert not any(folder.iterdir())
    assert 'Volume group "fast" not found' in connection.connect_all()["fast"]

    # With one of its two disks, it must fail before the mount unit, which would wait for it.
    sh("vgrename missing fast; udevadm settle; vgchange --activate n fast")
    sh(f"head -c 4K {second} >/run/label; dd if=/dev/zero of={second} bs=4K count=1 conv=fsync")
    assert "Refusing activation of partial LV" in connection.connect_all()["fast"]

    sh(f"dd if=/run/label of={second} conv=fsync; udevadm settle")
    assert "fast" not in connection.connect_all()
    assert sh("virsh domstate late") == "running"
    assert "late" in sh("virsh vol-list fast")
    sh("virsh destroy late")
    Vms().check("late", "fast")
    slipway("vm delete late")
    slipway("storage delete fast")
    sh(f"umount {folder}; vgremove --yes fast")


def test_the_node_releases_and_ignores_the_volume_group_inside_a_zvol():
    add_storage("zfs")
    define("nested")
    slipway("vm disk add nested 128M --storage zfs")
    device = find_disks("nested")[0].source.path
    sh(f"vgcreate --devices {device} guest {device}")
    sh(f"lvcreate --devices {device} --size 8M --name root guest")
    assert Path("/dev/guest/root").exists()
    slipway("reconcile run guest-devices")
    assert not Path("/dev/guest/root").exists()
    assert (
        "guest" not in (groups := sh("vgs --noheadings -o vg_name").split()) and "slipway" in groups
    )
    sh(f"udevadm trigger --settle {device}")
    assert "LVM2_member" not in sh(f"udevadm info --property=ID_FS_TYPE -q property {device}")
    slipway("vm delete nested")
    assert "nested" not in sh("zfs list")


@pytest.mark.matrix
def test_the_node_ignores_the_volume_group_inside_a_vms_lun():
    add_storage("iscsi")
    name, device = sh("virsh -q vol-list iscsi").split()
    sh(f"vgcreate --yes onlun {device}")
    define("direct")
    slipway(f"vm disk attach direct iscsi/{name}")
    slipway("reconcile run guest-devices")
    assert run(["vgs", "onlun"], check=False).status != 0
    sh(f"udevadm trigger --settle {device}")
    assert "LVM2_member" not in sh(f"udevadm info --property=ID_FS_TYPE -q property {device}")
    slipway("vm delete direct")
    slipway("reconcile run guest-devices")
    sh(f"vgremove onlun; blkdiscard --force --zeroout --length 8M {device}")


def start_pool_as_previous_release(name):
    """0.4.0 gave the CHAP secret to libvirt, which logged in."""
    uuid = secret_id(name)
    usage = f"<usage type='iscsi'><target>slipway {name}</target></usage>"
    secret = f"<secret private='yes'><uuid>{uuid}</uuid>{usage}</secret>"
    run(["virsh", "secret-define", "/dev/stdin"], input=secret)
    sh(f"virsh secret-set-value {uuid} --file {SECRET} --plain; virsh pool-destroy {name}")
    auth = f"<auth type='chap' username='{ACCOUNT}'><secret uuid='{uuid}'/></auth></source>"
    xml = sh(f"virsh pool-dumpxml {name}").replace("</source>", auth)
    run(["virsh", "pool-define", "/dev/stdin"], input=xml)
    sh(f"virsh pool-start {name}")


@pytest.mark.matrix
def test_libvirt_does_not_get_or_keep_a_chap_secret():
    def is_known_to_libvirt():
        return secret_id("chap") in sh("virsh secret-list; virsh pool-dumpxml --inactive chap")

    def list_sessions():
        return [x for x in sh("iscsiadm -m session || :").splitlines() if CHAP_TARGET in x]

    add_storage("iscsi")
    create = f"storage create iscsi chap --portal {HOST} --target {CHAP_TARGET}"
    login = log_in_to("iscsi")
    SECRET.write_text("Zq7-wrong")
    slipway(f"{create} {login}", status=1)
    slipway(f"{create} {log_in_to('iscsi')}")
    assert "lun-1" in sh("virsh vol-list chap") and not is_known_to_libvirt()
    start_pool_as_previous_release("chap")
    (session,) = list_sessions()
    assert is_known_to_libvirt()
    slipway("reconcile run stored-secrets")
    assert not is_known_to_libvirt() and list_sessions() == [session]
    sh("virsh pool-refresh chap; virsh pool-destroy chap")
    assert not list_sessions() and "chap" not in connection.connect_all()
    assert "lun-1" in sh("virsh vol-list chap")
    slipway("storage delete chap")
    assert not list_sessions() and not sh("grep -rl Zq7 /var/lib/iscsi || :")


@pytest.mark.matrix
def test_a_shared_group_in_use_gains_a_portal_and_a_lun():
    add_storage("shared-lvm")
    Vms().create("sharing", "shared-lvm")
    before = read_sizes("shared-lvm")[0]
    slipway(f"storage set shared-lvm --wwid {SAN_WWIDS[1][:-1]}9", status=1)
    slipway(f"storage set shared-lvm --wwid {SAN_WWIDS[1]} --portal {OTHER_HOST}")
    slipway("storage grow shared-lvm")
    assert read_sizes("shared-lvm")[0] > before + 400 * MIB
    assert HOST in (sessions := sh("iscsiadm -m session")) and OTHER_HOST in sessions
    wait_until(lambda: sh("multipath -ll").count(" ready ") == 4, 90, "four paths", pause=1)
    Blocks().check(find_disks("sharing")[0], DATA)
    slipway("vm delete sharing")


def test_an_export_that_squashes_root_is_accepted_only_without_disks(capsys):
    add_storage("nfs")
    line = f"storage create nfs squashed --server {HOST} --export /squashed"
    slipway(line, status=1)
    assert "no_root_squash" in capsys.readouterr().err
    assert "squashed" not in slipway("storage list") + sh("mount")
    slipway(f"{line} --no-disks")
    assert os.listdir(MOUNTS / "squashed") == []
    slipway("storage delete squashed")


@contextmanager
def cut_off(port):
    sh("sync; echo 2 >/proc/sys/vm/drop_caches")
    sh("nft 'add table ip cut; add chain ip cut replies { type filter hook input priority 0; }'")
    sh(f"nft add rule ip cut replies tcp sport {port} drop")
    try:
        yield
    finally:
        sh("nft delete table ip cut")


@pytest.mark.matrix
@pytest.mark.parametrize("storage, port", [("nfs", 2049), ("smb", 445)])
def test_commands_do_not_wait_for_a_dead_file_server(storage, port, tmp_path, capsys):
    add_storage(storage)
    Vms().create("remote", storage)
    Vms().create("near", "local")
    iso = MOUNTS / storage / "setup.iso"
    iso.write_bytes(bytes(MIB))
    sh(f"virsh attach-disk near {iso} sda --config --type cdrom --subdriver raw --targetbus sata")
    with cut_off(port):
        rows = json.loads(slipway("storage list --json"))["storages"]
        assert [row["name"] for row in rows if not row["in_use"]] == [storage]
        slipway("image list")
        assert f"the storage {storage} is skipped" in capsys.readouterr().err
        slipway(f"backup run near --to {tmp_path}")
        for line in ("vm delete near", f"backup run near --to {storage}"):
            slipway(line, status=1)
            assert f"no server of the storage {storage} answers" in capsys.readouterr().err
    Vms().check("remote", storage)
    slipway("vm delete remote")
    with cut_off(port):
        slipway("vm delete near")
        slipway(f"storage delete {storage}", status=int(storage == "smb"))
    if storage == "nfs":
        slipway(f"storage create nfs nfs {prepare(storage)}")
    iso.unlink()
