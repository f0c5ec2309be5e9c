"""A blank machine on a network of its own, and the server that installs it."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from image.tryout.accelerator import own_time
from image.tryout.answers import Answer, answer
from image.tryout.install import (
    AGENT_FAILED,
    AGENT_MILESTONES,
    INSTALLER_MILESTONES,
    LOGIN_LIMIT,
    REBOOT_LIMIT,
    SSH_PORT,
    follow,
)
from image.tryout.iso import OUT
from image.tryout.layouts import Layout
from image.tryout.machine import Machine
from image.tryout.netboot_server import FAILED, HTTPS, NEWS_LIMIT, PATIENCE
from image.tryout.qemu_command import Accelerator
from image.tryout.segment import HOST, segment
from image.tryout.spec import Disk, FirmwareName, Kernel, MachineSpec, Nic, TapNetwork
from image.tryout.ssh import Key, Ssh
from tests.lab.memory import MemoryWatch, balloon, monitor_socket
from tests.lab.netboot import NetbootServer, netboot_server, site
from tests.lab.nodes import DISKS_READY
from tests.lab.segment_hosts import bytes_to, dhcp_server
from tests.serve.browser import Browser, browsing

ADDRESS = "192.0.2.77"
MAC, IDLE_MAC = "52:54:00:00:00:01", "52:54:00:00:00:02"
SERIAL = "LAB-0001"
RESTART_LIMIT = REBOOT_LIMIT * PATIENCE
NETBOOT = OUT / "netboot"
# Headers of frames, packets and segments, acknowledgements, answers, and what is sent twice.
OVERHEAD = 1.1
# No machine may come closer to the end of its memory than this.
SPARE_MIB = 100


@dataclass(frozen=True)
class Rack:
    """One machine, switched on, and the server that it asks. browser: logged in at its page."""

    machine: Machine
    server: NetbootServer
    browser: Browser
    ssh: Ssh
    memory: MemoryWatch

    def install(self, files: tuple[str, ...], attempt: int = 1, before: int = 0) -> None:
        """Wait until the machine is installed, restarts, and is ready.

        files: what it fetches until it is installed; before: bytes that earlier tries have fetched.
        Raises LabError when its disk starts instead.
        """
        serial = self.machine.serial
        started = rf"{FAILED}|{AGENT_MILESTONES[0].line}"
        follow(serial, INSTALLER_MILESTONES[:DISKS_READY], started, PATIENCE)
        self.browser.wait_for_state(MAC, "installing", NEWS_LIMIT)
        self.browser.screenshot("installing")
        follow(serial, INSTALLER_MILESTONES[DISKS_READY:], FAILED, PATIENCE)
        self.machine.wait_for_reset(REBOOT_LIMIT)
        if attempt == 1:
            self._measure(files, bytes_to("tap0") - before)
        installed = self.server.wait_for("installed", NEWS_LIMIT)
        assert installed["boot"] == "disk" and installed["percent"] < 100
        self.wait_until_ready(attempt)
        self.browser.screenshot("ready")

    def wait_until_ready(self, attempt: int) -> None:
        """Wait until the node, the server and its page all say so."""
        follow(self.machine.serial, AGENT_MILESTONES, AGENT_FAILED, PATIENCE)
        ready = self.server.wait_for("ready", NEWS_LIMIT)
        stages = [stage["state"] for stage in ready["stages"]]
        assert stages == ["approved", "installing", "installed"]
        assert (ready["percent"], ready["attempt"], ready["serial"]) == (100, attempt, SERIAL)
        self.browser.wait_for_state(MAC, "ready", NEWS_LIMIT)
        self.ssh.wait_until_up(LOGIN_LIMIT)

    def install_again(self, files: tuple[str, ...], attempt: int) -> None:
        """Press "Install again", restart the node, and wait as `install` does."""
        self.browser.press("retry", MAC)
        self.browser.confirm()
        self.browser.wait_for_state(MAC, "approved", NEWS_LIMIT)
        self.reboot()
        self.install(files, attempt)

    def reboot(self) -> None:
        """Let the node restart. The login may end before the command answers."""
        self.ssh.run(["systemctl", "--no-block", "reboot"], check=False)
        self.machine.wait_for_reset(REBOOT_LIMIT)

    def identity(self) -> str:
        """What each installation makes anew."""
        return self.ssh.output("cat", "/etc/machine-id")

    def _measure(self, files: tuple[str, ...], fetched: int) -> None:
        """What it fetched, against these files' sizes, and the memory that it had left."""
        figures = {
            "files_bytes": sum((NETBOOT / name).stat().st_size for name in files),
            "wire_bytes": fetched,
            "lowest_available_mib": self.memory.lowest_mib(),
        }
        (self.machine.paths.logs / "figures.json").write_text(json.dumps(figures) + "\n")
        assert 1 < figures["wire_bytes"] / figures["files_bytes"] < OVERHEAD, figures
        assert figures["lowest_available_mib"] >= SPARE_MIB, figures


def node_answer(layout: Layout, key: Key) -> Answer:
    """Its network card is chosen by its address: there may be others."""
    network = {
        "source": "from-answer",
        "cidr": f"{ADDRESS}/24",
        "gateway": HOST,
        "dns": HOST,
        "filter": {"ID_NET_NAME_MAC": f"*{MAC.replace(':', '')}"},
    }
    content = answer(layout, key.public)
    # Of the usual password the server would take a part for a template.
    content["global"]["root-password"] = "correct horse"
    return content | {"network": network}


@contextmanager
def rack(
    firmware: FirmwareName,
    dhcp: Literal["proxy", "full"],
    content: Answer,
    key: Key,
    accelerator: Accelerator,
    folder: Path,
    *,
    kernel: Kernel | None = None,
    extra: tuple[str, ...] = (),
) -> Iterator[Rack]:
    """A machine whose first network card leads nowhere and whose second starts it, unless it is
    started by a kernel. The network comes first at every start: in UEFI because the firmware found
    nothing on the blank disk, and the installation leaves it so.
    """
    disks = tuple(content["disk-setup"]["disk-list"])
    with ExitStack() as stack:
        monitor = stack.enter_context(monitor_socket())
        spec = MachineSpec(
            "netboot",
            firmware,
            disks=tuple(Disk(name, serial=f"LAB-{name}") for name in disks),
            nics=(
                Nic(IDLE_MAC, TapNetwork("tap1"), plugged=firmware == "bios"),
                Nic(MAC, TapNetwork("tap0"), boot=kernel is None),
            ),
            kernel=kernel,
            extra=("-smbios", f"type=1,serial={SERIAL}", *balloon(monitor), *extra),
        )
        stack.enter_context(segment(["tap0"], idle=["tap1"]))
        if dhcp == "proxy":
            stack.enter_context(dhcp_server(folder / "dhcp"))
        text = site(content, MAC, dhcp)
        server = stack.enter_context(netboot_server(folder / "server", text))
        browser = stack.enter_context(browsing(HTTPS, folder / "page"))
        # After the server has made its certificate.
        spec = own_time(spec, accelerator)
        machine = stack.enter_context(Machine(spec, folder / "disks", folder / "logs", accelerator))
        if firmware != "bios":
            # It would wait for minutes for an answer at the card that leads nowhere.
            machine.serial.wait_for(
                "BdsDxe: starting", RESTART_LIMIT, "the firmware to find a server"
            )
            machine.plug_cable(spec.nics[0], plugged=True)
        memory = MemoryWatch(monitor)
        stack.callback(memory.stop)
        browser.log_in()
        yield Rack(machine, server, browser, Ssh(SSH_PORT, key, ADDRESS, spec.slowness), memory)
