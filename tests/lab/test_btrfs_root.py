"""The real initrd mounts a btrfs mirror of which a disk is late, missing, or replaced and back."""

from contextlib import contextmanager
from pathlib import Path

import pytest

from agent.core.process import run
from image.tryout import iso
from image.tryout.machine import QemuVm
from image.tryout.spec import DirectKernel, DiskSpec, VmSpec
from tests.accidents.disks import DISK_BYTES, TABLE, mirror, mount_without
from tests.lab.conftest import INITRD_PROMPT, LAB
from tests.unit.agent.own_node import own_folders

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

MOUNT = Path("/var/lib/libvirt/mirror")
START_LIMIT = 300
WAITING = "waiting for the other disks"
STATE = "cat /root/data /sys/fs/btrfs/*/devinfo/*/missing"


@pytest.fixture(scope="module")
def images(tmp_path_factory):
    """A folder with the disks `partner` and `new` of a mirror, and `old`, which `new` replaced."""
    folder = tmp_path_factory.mktemp("images")
    with own_folders(tmp_path_factory.mktemp("node")):
        MOUNT.mkdir()
        with mirror(MOUNT) as disks:
            old, partner, new = (f"{disk}p1" for disk in disks)
            mount_without(old, partner, MOUNT)
            run(["sfdisk", "--quiet", disks[2]], input=TABLE)
            run(["btrfs", "replace", "start", "-B", "1", new, MOUNT])
            (MOUNT / "data").write_text("current\n")
        for number, name in enumerate(("old", "partner", "new")):
            image = Path(f"{MOUNT}{number}.img")
            run(["cp", image, folder / f"{name}.img"])
            run(["qemu-img", "convert", "-f", "raw", "-O", "qcow2", image, folder / name])
    return folder


@pytest.fixture
def boot(images, built_iso, kernel, accelerator, folder):
    """Boot with these disks, until the root is mounted."""
    initrd = iso.extract_file(built_iso, iso.INITRD, LAB / "initrd.img")
    probe = ["blkid", "--probe", "--offset", "1M", "--output", "value", "--match-tag", "UUID"]
    root = f"root=UUID={run([*probe, images / 'partner.img']).stdout.strip()}"
    line = f"console=ttyS0 loglevel=1 break=bottom {root} rootflags=subvol=/,degraded"

    @contextmanager
    def start(*names):
        disks = tuple(DiskSpec(name, DISK_BYTES, backing=images / name) for name in names)
        spec = VmSpec("btrfs", disks=disks, kernel=DirectKernel(kernel, line, initrd))
        with QemuVm(spec, folder / "disks", folder, accelerator) as machine:
            yield machine

    return start


def read_state(machine):
    """Return the file's content, and for each disk whether it is missing."""
    machine.serial.wait_for(INITRD_PROMPT, START_LIMIT, "the initrd's shell")
    return machine.serial.run(STATE, 30)[1]


def test_a_replaced_disk_that_has_returned_is_left_out(boot):
    with boot("old", "partner", "new") as machine:
        assert read_state(machine) == ["current", "0", "0"]
        assert WAITING not in machine.paths.serial_log.read_text(errors="replace")


def test_a_late_disk_joins(boot, images):
    with boot("partner") as machine:
        machine.serial.wait_for(WAITING, START_LIMIT, "the wait for the other disk")
        machine.plug_usb("late", images / "new.img", writable=True)
        assert read_state(machine) == ["current", "0", "0"]


def test_the_wait_for_a_missing_disk_ends(boot):
    with boot("partner") as machine:
        assert read_state(machine) == ["current", "1", "0"]
