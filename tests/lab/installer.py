"""Many nodes from one start of the live system."""

from __future__ import annotations

import shutil
from dataclasses import dataclass, replace
from pathlib import Path

from image.tryout.accelerator import add_slowed_clock_to_spec
from image.tryout.answer_volume import create_fat_volume
from image.tryout.answers import AnswerTables, format_answer_toml
from image.tryout.install import (
    INSTALLER_FAILED,
    INSTALLER_MILESTONES,
    REBOOT_TIMEOUT,
    InstalledNode,
    make_node_spec,
    wait_for_milestones,
)
from image.tryout.layouts import DISK_NAMES, DiskLayout
from image.tryout.machine import QemuVm
from image.tryout.qemu_command import Accelerator
from image.tryout.spec import FirmwareName, RemovableDriveSpec, VmSpec
from image.tryout.ssh import SshKeyPair
from tests.lab.live import RUN, leave_for_shell, plug_in

START_LIMIT = 1800.0


@dataclass(frozen=True)
class Start:
    """The live system as it waits for a person. state: a folder with its memory and the firmware's
    variables; greeting: what the serial line said until then; writes: to the disks beside it.
    """

    state: Path
    greeting: str
    writes: int


class Installer:
    """Starts the live system from a stick once in each firmware, without an answer and beside
    blank disks, and keeps the state of its memory. Each installation goes on from there, with blank
    disks of its own, and saves the minute in which an emulated machine starts from the medium.
    """

    def __init__(self, iso: Path, key: SshKeyPair, accelerator: Accelerator, home: Path) -> None:
        """home: an empty folder for the states."""
        self.iso = iso
        self.key = key
        self.accelerator = accelerator
        self.home = home
        self._starts: dict[FirmwareName, Start] = {}

    def install(
        self,
        name: str,
        firmware: FirmwareName,
        layout: DiskLayout,
        wanted: AnswerTables,
        folder: Path,
    ) -> InstalledNode:
        """Install a node on the layout's disks; its seconds count from the installer's start.

        folder: gets `disks/`, and the logs in `install/`.
        """
        home = folder / "disks"
        volume = create_fat_volume(
            folder / "answer.img", {"answer.toml": format_answer_toml(wanted)}
        )
        spec = add_slowed_clock_to_spec(make_node_spec(name, firmware, layout), self.accelerator)
        with self.live(spec, home, folder / "install") as machine:
            plug_in(machine, volume)
            machine.serial.send(f"{RUN}\n")
            seconds = wait_for_milestones(
                machine.serial, INSTALLER_MILESTONES, INSTALLER_FAILED, spec.slowness
            )
            machine.wait_for_reset(REBOOT_TIMEOUT)
        volume.unlink()
        return InstalledNode(spec, home, self.key, self.accelerator, seconds)

    def live(self, spec: VmSpec, home: Path, logs: Path, iso: Path | None = None) -> QemuVm:
        """The live system with root's shell on the serial line, started beside blank disks.

        home: a folder for the disks, or with those of such a machine; logs: a folder; iso: a copy
        that takes the ISO's place.
        """
        state = self.start(spec.firmware).state
        if not home.exists():
            shutil.copytree(state, home, ignore=shutil.ignore_patterns("memory"))
        live = replace(self._live(spec, iso or self.iso), incoming=state / "memory")
        return QemuVm(live, home, logs, self.accelerator)

    def start(self, firmware: FirmwareName) -> Start:
        """The start from which every `live` of this firmware goes on."""
        if firmware not in self._starts:
            self._starts[firmware] = self._start(firmware)
        return self._starts[firmware]

    def _start(self, firmware: FirmwareName) -> Start:
        spec = self._live(
            make_node_spec(f"live-{firmware}", firmware, DiskLayout((), {})), self.iso
        )
        disks, state = self.home / f"{firmware}-disks", self.home / firmware
        with QemuVm(spec, disks, self.home / f"{firmware}-logs", self.accelerator) as machine:
            greeting = leave_for_shell(machine, START_LIMIT)
            writes = machine.writes()
            state.mkdir()
            machine.save_memory(state / "memory")
        for variables in disks.glob("firmware-variables.*"):
            variables.rename(state / variables.name)
        shutil.rmtree(disks)
        return Start(state, greeting, writes)

    def _live(self, spec: VmSpec, iso: Path) -> VmSpec:
        """The same hardware for every layout: a state fits no other."""
        disks = make_node_spec(spec.name, spec.firmware, DiskLayout(DISK_NAMES, {})).disks
        spec = replace(
            spec, disks=disks, media=(RemovableDriveSpec(iso, "usb"),), stop_at_reboot=True
        )
        return add_slowed_clock_to_spec(spec, self.accelerator)
