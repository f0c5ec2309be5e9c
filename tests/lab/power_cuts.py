"""Installations in which the power fails, at instants that are the same on any host."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from image.tryout.answer_volume import create_fat_volume
from image.tryout.answers import AnswerTables, format_answer_toml
from image.tryout.install import INSTALLER_FAILED, INSTALLER_MILESTONES, wait_for_milestones
from image.tryout.machine import QemuVm
from image.tryout.qemu_command import Accelerator
from image.tryout.spec import RemovableDriveSpec, VmSpec
from image.tryout.wait import wait_until
from tests.lab.installer import START_LIMIT
from tests.lab.live import RUN, SHORT, leave_for_shell, plug_in

# A live system whose memory is older than what is on the disks looks at them as a new one does.
LOOK = (
    "for disk in /dev/vd?; do blockdev --flushbufs --rereadpt $disk; done; "
    "udevadm trigger --settle --sysname-match='vd*'"
)


@dataclass(frozen=True)
class Instant:
    """So many writes to the disks after one of the installer's milestones."""

    milestone: str
    writes: int = 0

    def wait(self, machine: QemuVm) -> None:
        """Until an installer that is about to start has come so far. Raises EmulationError."""
        passed = [each.name for each in INSTALLER_MILESTONES].index(self.milestone) + 1
        slowness, name = machine.spec.slowness, machine.spec.name
        wait_for_milestones(
            machine.serial, INSTALLER_MILESTONES[:passed], INSTALLER_FAILED, slowness
        )
        reached = machine.writes() + self.writes
        wait_until(
            lambda: machine.writes() >= reached or None, SHORT * slowness, "writes", where=name
        )


def cut_off(
    spec: VmSpec,
    wanted: AnswerTables,
    instants: Sequence[Instant],
    iso: Path,
    accelerator: Accelerator,
    folder: Path,
) -> None:
    """Begin the same installation again and again, each time until the power fails.

    The live system starts once, and each try goes on from its memory. folder: gets `disks/`.
    """
    home, memory = folder / "disks", folder / "memory"
    volume = create_fat_volume(folder / "answer.img", {"answer.toml": format_answer_toml(wanted)})
    live = replace(spec, media=(RemovableDriveSpec(iso),), stop_at_reboot=True, write_cache=True)
    with QemuVm(live, home, folder / "live", accelerator) as machine:
        leave_for_shell(machine, START_LIMIT * spec.slowness)
        machine.save_memory(memory)
    for number, instant in enumerate(instants, 1):
        logs = folder / f"cut-{number}"
        with QemuVm(replace(live, incoming=memory), home, logs, accelerator) as machine:
            assert machine.serial.run(LOOK, SHORT * spec.slowness)[0] == 0
            plug_in(machine, volume)
            machine.serial.send(f"{RUN}\n")
            instant.wait(machine)
    memory.unlink()
    volume.unlink()
