"""Virtual machines are backed up and restored by the real programs, on real disks."""

from __future__ import annotations

import os
import re
import shutil
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.backup import executor, local_guests, plan, vms
from agent.backup.model import list_all_backups
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node import config
from agent.ownership.keys import OwnershipClaim
from tests.unit.agent.backup.restores import restore_folder
from tests.unit.agent.backup.vms import IMAGES, KEEP_ONE, LOADER, SETTINGS, images
from tests.unit.agent.own_node import define, libvirt, own_folders

# Disks as people make them: two have the same name in different places.
DISKS = {
    "vda": ("qcow2", IMAGES / "web"),
    "vdb": ("raw", Path("/var/lib/libvirt/tank/web")),
    "vdc": ("raw", Path("/var/lib/libvirt/boot/web")),
    "vdd": ("raw", Path("/var/lib/libvirt/device")),
}
TANK = DISKS["vdb"][1].parent
DEVICES = f"""<disk type='file' device='disk'><driver name='qemu' type='qcow2'/>
 <source file='{DISKS["vda"][1]}'/><target dev='vda'/></disk>
<disk type='volume' device='disk'><driver name='qemu' type='raw'/>
 <source pool='tank' volume='web'/><target dev='vdb'/></disk>
<disk type='file' device='disk'><driver name='qemu' type='raw'/>
 <source file='{DISKS["vdc"][1]}'/><target dev='vdc'/></disk>"""
# As volumes of ZFS and LVM are, and disks of iSCSI.
DEVICE = """<disk type='block' device='disk'><driver name='qemu' type='raw'/>
 <source dev='{}'/><target dev='vdd'/></disk>"""


@pytest.fixture(scope="module")
def lost(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A folder with a backup of the machine `web`, which is no more, and what its disks held, each
    something else, by their names in it. The node has libvirt, and a pool beside its images.
    """
    place = tmp_path_factory.mktemp("backups")
    with own_folders(tmp_path_factory.mktemp("node")), libvirt():
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        for target, (form, disk) in DISKS.items():
            disk.parent.mkdir(exist_ok=True)
            fill(place / target, target)
            run(["qemu-img", "convert", "-f", "raw", "-O", form, place / target, disk])
        run(["virsh", "pool-create-as", "tank", "dir", "--target", DISKS["vdb"][1].parent])
        device = run(["losetup", "--find", "--show", DISKS["vdd"][1]]).stdout.strip()
        define("web", DEVICES + DEVICE.format(device))
        kinds = set(re.findall("<disk type='([a-z]+)'", run(["virsh", "dumpxml", "web"]).stdout))
        assert kinds == {"file", "block", "volume"}
        problems = executor.back_up_guests(["web"], place, KEEP_ONE)
        run(["losetup", "--detach", device])
        assert problems == ()
        run(["virsh", "undefine", "web"])
        for _, disk in DISKS.values():
            disk.unlink()
        yield place


def fill(disk: Path, text: str) -> None:
    """Data that cannot be compressed, a gap, and more data."""
    disk.write_bytes(os.urandom(200_000))
    with disk.open("ab") as stream:
        stream.truncate(8 << 20)
        stream.write(text.encode() * 1000)
        stream.truncate(9 << 20)


@pytest.fixture(autouse=True)
def clean(lost: Path) -> Iterator[None]:
    yield
    for name in machines():
        run(["virsh", "undefine", name])
    for disk in (*images(), *TANK.iterdir()):
        disk.unlink()


def machines() -> list[str]:
    return run(["virsh", "list", "--all", "--name"]).stdout.split()


def test_a_lost_machine_comes_back_with_all_its_disks(lost: Path) -> None:
    restore_folder("web", lost, None, "web")
    assert machines() == ["web"]
    listed = run(["virsh", "domblklist", "web"]).stdout
    for target in DISKS:
        # The last two were in no storage.
        disk = (TANK if target == "vdb" else IMAGES) / f"web-{target}.qcow2"
        assert str(disk) in listed
        run(["qemu-img", "compare", "-f", "qcow2", "-F", "raw", disk, lost / target])
        assert disk.stat().st_blocks * 512 < 4 << 20
    assert len(images()) == len(DISKS) - 1


def test_a_backup_with_a_changed_byte_is_not_restored(lost: Path, tmp_path: Path) -> None:
    shutil.copytree(lost / "vm", tmp_path / "vm")
    (data,) = tmp_path.glob("vm/web/*/vdb.copy.data")
    with data.open("r+b") as file:
        os.pwrite(file.fileno(), b"x", 4 << 20)
    with pytest.raises(SlipwayError, match="does not match its checksum"):
        restore_folder("web", tmp_path, None, "web")
    assert machines() == [] and images() == []


def test_disks_come_back_to_the_storage_that_is_asked_for(lost: Path) -> None:
    restore_folder("web", lost, None, "web", "tank")
    listed = run(["virsh", "domblklist", "web"]).stdout
    for target in DISKS:
        disk = TANK / f"web-{target}.qcow2"
        assert str(disk) in listed
        run(["qemu-img", "compare", "-f", "qcow2", "-F", "raw", disk, lost / target])
        disk.unlink()
    assert images() == []


def test_a_machine_under_ha_that_is_off_is_backed_up_from_its_copy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Pacemaker starts it from that, so libvirt does not know it."""
    disk, raw = IMAGES / "db", IMAGES / "db.raw"
    fill(tmp_path / "db", "x")
    for form, path in (("qcow2", disk), ("raw", raw)):
        run(["qemu-img", "convert", "-f", "raw", "-O", form, tmp_path / "db", path])
    devices = "".join(
        f"""<disk type='file' device='disk'><driver name='qemu' type='{form}'/>
        <source file='{path}'/><target dev='{target}'/></disk>"""
        for form, path, target in (("qcow2", disk, "vda"), ("raw", raw, "vdb"))
    )
    define("db", devices)
    xml = run(["virsh", "dumpxml", "db"]).stdout
    run(["virsh", "undefine", "db"])
    copy = tmp_path / "vm-db.xml"
    copy.write_text(xml)
    monkeypatch.setattr(local_guests, "definition_copy_path", lambda _: copy)
    monkeypatch.setattr(
        local_guests,
        "_claims",
        lambda _cluster: {"vm-db": OwnershipClaim(socket.gethostname(), ("1" * 64,))},
    )
    assert "db" in executor.list_guests_to_back_up()
    assert executor.back_up_guests(["db"], tmp_path, KEEP_ONE) == ()
    disk.unlink()
    raw.unlink()
    monkeypatch.setattr(local_guests, "_claims", lambda _cluster: {})
    restore_folder("db", tmp_path, None, "db")
    for target in ("vda", "vdb"):
        new = IMAGES / f"db-{target}.qcow2"
        run(["qemu-img", "compare", "-f", "qcow2", "-F", "raw", new, tmp_path / "db"])
    (backup,) = list_all_backups(tmp_path)
    assert (
        vms.read_disk_size(backup, "vda", plan.QCOW2_IMAGE_FORMAT)
        == (tmp_path / "db").stat().st_size
    )


def test_a_machine_that_is_there_is_not_restored_over(lost: Path) -> None:
    define("web")
    with pytest.raises(SlipwayError, match="a guest named web already exists"):
        restore_folder("web", lost, None, "web")
    # Only its disk is left, under the name that a restored one would get.
    run(["virsh", "undefine", "web"])
    left = TANK / "web-vdb.qcow2"
    left.write_text("the only copy")
    restore_folder("web", lost, None, "web")
    assert "/web-vdb-2.qcow2" in run(["virsh", "domblklist", "web"]).stdout
    assert left.read_text() == "the only copy"


def test_a_disk_that_would_be_left_out_is_told(tmp_path: Path) -> None:
    far = """<disk type='network' device='disk'><driver name='qemu' type='raw'/>
    <source protocol='rbd' name='pool/web'/><target dev='vdd'/></disk>"""
    define("web", DEVICES + far)
    (problem,) = executor.back_up_guests(["web"], tmp_path, KEEP_ONE)
    assert "the disk vdd cannot be backed up" in problem
    assert list(tmp_path.iterdir()) == []


def test_a_failed_backup_leaves_nothing(tmp_path: Path) -> None:
    # Its disks are gone.
    define("web", DEVICES)
    (problem,) = executor.back_up_guests(["web"], tmp_path, KEEP_ONE)
    assert problem.startswith("web: ") and "virtnbdbackup" in problem
    assert list((tmp_path / "vm/web").iterdir()) == []


def test_firmware_finds_its_variables_again(tmp_path: Path) -> None:
    """Of a machine whose disks are all raw, on a file system that cannot make files sparse."""
    run(["mount", "--types", "ramfs", "ramfs", tmp_path])
    disk, variables = IMAGES / "efi.img", Path("/var/lib/libvirt/qemu/nvram/efi.fd")
    disk.write_text("system")
    variables.parent.mkdir(exist_ok=True)
    variables.write_text("boot this")
    raw = f"""<disk type='file' device='disk'><driver name='qemu' type='raw'/>
    <source file='{disk}'/><target dev='vda'/></disk>"""
    define("efi", raw, f"{LOADER}<nvram>{variables}</nvram>")
    assert executor.back_up_guests(["efi"], tmp_path, KEEP_ONE) == ()
    run(["virsh", "undefine", "efi", "--nvram"])
    assert not variables.exists()
    disk.unlink()
    restore_folder("efi", tmp_path, None, "efi")
    assert variables.read_text() == "boot this"
    run(["virsh", "undefine", "efi", "--nvram"])
    run(["umount", tmp_path])
