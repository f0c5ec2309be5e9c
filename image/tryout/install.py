"""Install a node on an emulated server from the ISO image, boot it, and wait until it is ready."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from image.tryout.accelerator import add_slowed_clock_to_spec
from image.tryout.answer_volume import create_fat_volume
from image.tryout.answers import AnswerTables, format_answer_toml
from image.tryout.errors import EmulationTimeoutError
from image.tryout.layouts import DiskLayout
from image.tryout.machine import QemuVm
from image.tryout.qemu_command import Accelerator
from image.tryout.serial import ConsoleLine, SerialConsole
from image.tryout.spec import (
    DiskSpec,
    FirmwareName,
    NicSpec,
    PortForward,
    RemovableDriveSpec,
    UserNetwork,
    VmSpec,
)
from image.tryout.ssh import SshKeyPair, SshLogin
from image.tryout.wait import wait_until

SSH_PORT = 22
WEB_PORT = 9090
# Timeouts in seconds, sized for emulation on two busy cores of a slow host.
MENU_TIMEOUT = 300.0
REBOOT_TIMEOUT = 300.0
LOGIN_TIMEOUT = 300.0
# The timeout for a whole installation without a serial port, where only the screen shows errors.
NO_SERIAL_INSTALL_TIMEOUT = 1200.0
SCREENSHOT_SECONDS = 5.0


@dataclass(frozen=True)
class ExpectedConsoleLine:
    """An expected console line of the installer or the agent. `limit` is its timeout in seconds."""

    name: str
    line: str
    limit: float


INSTALLER_MILESTONES = (
    ExpectedConsoleLine("installer_started", "slipway-installer: started", 600),
    ExpectedConsoleLine("plan_made", "slipway-installer: plan made", 300),
    ExpectedConsoleLine("disks_ready", "slipway-installer: disks ready", 600),
    ExpectedConsoleLine("image_unpacked", "slipway-installer: image unpacked", 1800),
    ExpectedConsoleLine("installed", "slipway-installer: installed", 600),
)
LAST_MENU_ENTRY = "shell, nothing is installed"
INSTALLER_FAILED = r"slipway-installer: failed: .*|Kernel panic"
AGENT_MILESTONES = (
    ExpectedConsoleLine("agent_started", "slipway-agent: started", 1200),
    ExpectedConsoleLine("ready", "slipway-agent: ready", 1200),
)
AGENT_FAILED = r"slipway-agent: (failed|not ready): .*|Kernel panic"

ConsoleListener = Callable[[ConsoleLine], None]


def find_free_port() -> int:
    """Return a TCP port on the loopback address that is currently unused."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port


def make_node_spec(name: str, firmware: FirmwareName, layout: DiskLayout) -> VmSpec:
    """Return a server with the layout's disks, and with its SSH and web UI ports forwarded."""
    forwards = tuple(PortForward(find_free_port(), guest) for guest in (SSH_PORT, WEB_PORT))
    return VmSpec(
        name,
        firmware,
        disks=tuple(DiskSpec(disk, serial=f"LAB-{disk}") for disk in (*layout.disks, *layout.data)),
        nics=(NicSpec("52:54:00:00:00:01", UserNetwork(forwards)),),
    )


@dataclass(frozen=True)
class InstalledNode:
    """An installed, powered-off node. `seconds` has each milestone's time since power-on."""

    spec: VmSpec
    home: Path
    key: SshKeyPair
    accelerator: Accelerator
    seconds: dict[str, float]

    @property
    def ssh(self) -> SshLogin:
        return SshLogin(self.spec.forwarded(SSH_PORT), self.key, patience=self.spec.slowness)

    @property
    def web_address(self) -> str:
        return f"https://localhost:{self.spec.forwarded(WEB_PORT)}/"

    def boot(
        self, logs: Path, *, power_on: float | None = None, on_line: ConsoleListener | None = None
    ) -> QemuVm:
        """Power the node on. See `Machine` for `power_on` and `on_line`."""
        return QemuVm(
            self.spec, self.home, logs, self.accelerator, power_on=power_on, on_line=on_line
        )


def wait_for_milestones(
    serial: SerialConsole,
    milestones: tuple[ExpectedConsoleLine, ...],
    failed: str,
    patience: float = 1.0,
) -> dict[str, float]:
    """Wait for each milestone in turn, and return its seconds since power-on by name.

    Args:
        failed: A pattern for console lines that mean failure; such a line raises EmulationError.
        patience: The factor for all timeouts, for a VM with time dilation.
    """
    seconds = {}
    for milestone in milestones:
        line = serial.wait_for(
            milestone.line, milestone.limit * patience, repr(milestone.line), unless=failed
        )
        seconds[milestone.name] = round(line.seconds, 1)
    return seconds


def wait_until_ready(machine: QemuVm) -> dict[str, float]:
    """Wait until the agent reports that the node is ready, and return the milestones' times."""
    return wait_for_milestones(
        machine.serial, AGENT_MILESTONES, AGENT_FAILED, machine.spec.slowness
    )


def _has_reset(machine: QemuVm) -> bool | None:
    """Wait briefly for a reset, and take a screenshot if there is none."""
    try:
        machine.wait_for_reset(SCREENSHOT_SECONDS)
    except EmulationTimeoutError:
        machine.screenshot()
        return None
    return True


def install_node(
    spec: VmSpec,
    answer: AnswerTables,
    iso: Path,
    key: SshKeyPair,
    accelerator: Accelerator,
    folder: Path,
    *,
    on_line: ConsoleListener | None = None,
    menu_key: str = "",
) -> tuple[InstalledNode, float]:
    """Install a node on the spec's disks. Returns the node and time.monotonic() at power-on.

    Args:
        folder: Receives the disks in `disks/` and the logs in `install/`.
        on_line: Called with each console line.
        menu_key: A hotkey for the boot menu. Without it, the menu boots an installed node if there
            is one, and otherwise its first entry.
    """
    volume = create_fat_volume(folder / "answer.img", {"answer.toml": format_answer_toml(answer)})
    media = (RemovableDriveSpec(iso), RemovableDriveSpec(volume, "usb", boot=False))
    home = folder / "disks"
    live = replace(
        add_slowed_clock_to_spec(spec, accelerator),
        media=media,
        stop_at_reboot=True,
        write_cache=False,
    )
    with QemuVm(live, home, folder / "install", accelerator, on_line=on_line) as machine:
        if menu_key:
            machine.serial.wait_for(LAST_MENU_ENTRY, MENU_TIMEOUT * live.slowness, "the boot menu")
            machine.serial.send(menu_key)
        if spec.serial_port:
            seconds = wait_for_milestones(
                machine.serial, INSTALLER_MILESTONES, INSTALLER_FAILED, live.slowness
            )
            machine.wait_for_reset(REBOOT_TIMEOUT)
        else:
            limit = NO_SERIAL_INSTALL_TIMEOUT * live.slowness
            wait_until(
                lambda: _has_reset(machine), limit, "the installer's reboot", where=spec.name
            )
            seconds = {"installed": round(time.monotonic() - machine.power_on, 1)}
    volume.unlink()
    return InstalledNode(spec, home, key, accelerator, seconds), machine.power_on
