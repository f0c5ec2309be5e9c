"""The laboratory itself, on a machine that starts the ISO's kernel and stays in its initrd."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from image.tryout import iso
from image.tryout.answer_volume import create_fat_volume
from image.tryout.errors import EmulationError
from image.tryout.machine import QemuVm
from image.tryout.qemu_command import Accelerator
from image.tryout.spec import GIB, DirectKernel, DiskSpec, VmSpec
from tests.lab.conftest import INITRD_PROMPT, LAB, empty_folder

pytestmark = pytest.mark.lab

START_LIMIT = 300


@pytest.fixture(scope="module")
def machine(built_iso: Path, kernel: Path, accelerator: Accelerator) -> Iterator[QemuVm]:
    """A machine whose serial console has the initrd's shell."""
    folder = empty_folder("harness")
    initrd = iso.extract_file(built_iso, iso.INITRD, LAB / "initrd.img")
    spec = VmSpec(
        "harness",
        "uefi",
        disks=(
            DiskSpec("vda", GIB, serial="S1"),
            DiskSpec("sda", 2 * GIB, bus="scsi", sector=4096),
        ),
        kernel=DirectKernel(kernel, "console=tty0 console=ttyS0 loglevel=1 break=bottom", initrd),
    )
    with QemuVm(spec, folder / "disks", folder, accelerator) as started:
        started.serial.wait_for(INITRD_PROMPT, START_LIMIT, "the initrd's shell")
        yield started
    shutil.rmtree(folder / "disks")


# Most of the laboratory is in use in every run.
@pytest.mark.matrix
def test_console_and_disks(machine: QemuVm) -> None:
    sizes = "cat /sys/block/vda/size /sys/block/sda/queue/logical_block_size /sys/block/vda/serial"
    assert machine.serial.run(sizes, 30) == (0, [str(GIB // 512), "4096", "S1"])


@pytest.mark.matrix
def test_a_stick_comes_and_goes(machine: QemuVm, folder: Path) -> None:
    volume = create_fat_volume(folder / "stick.img", {"answer.toml": "x = 1\n"})
    wait = "until {}test -e /dev/disk/by-label/SLIPWAY; do sleep 0.1; done"
    machine.plug_usb("stick", volume)
    assert machine.serial.run(wait.format(""), 60)[0] == 0
    machine.unplug_usb("stick")
    assert machine.serial.run(wait.format("! "), 60)[0] == 0


@pytest.mark.matrix
def test_reset_power_off_and_what_stays_behind(machine: QemuVm) -> None:
    machine.serial.send("reboot -f\n")
    machine.wait_for_reset(30)
    machine.serial.wait_for(INITRD_PROMPT, START_LIMIT, "the initrd's shell after the reset")
    machine.serial.send("poweroff -f\n")
    machine.wait_for_power_off(30)
    machine.stop()
    logs = machine.paths.logs
    assert "(initramfs)" in (logs / "serial.log").read_text(errors="replace")
    assert "qemu-system-x86_64 -name harness" in (logs / "command").read_text()
    assert (logs / "screen.png").read_bytes().startswith(b"\x89PNG")
    assert not machine.paths.sockets.exists()


def test_a_machine_that_does_not_start(folder: Path, accelerator: Accelerator) -> None:
    spec = VmSpec("broken", extra=("-device", "no-such-device"))
    with pytest.raises(EmulationError, match="QEMU does not start") as caught:
        QemuVm(spec, folder / "disks", folder, accelerator)
    assert "no-such-device" in str(caught.value)
