"""A blank machine on a network of its own, and the server that installs it."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from image.tryout.accelerator import add_slowed_clock_to_spec
from image.tryout.answers import AnswerTables, make_answer
from image.tryout.install import (
    AGENT_FAILED,
    AGENT_MILESTONES,
    INSTALLER_MILESTONES,
    LOGIN_TIMEOUT,
    REBOOT_TIMEOUT,
    SSH_PORT,
    wait_for_milestones,
)
from image.tryout.iso import OUT
from image.tryout.layouts import DiskLayout
from image.tryout.machine import QemuVm
from image.tryout.netboot_server import FAILURE_PATTERN, REPORT_TIMEOUT, SERVER_URL, TIMEOUT_FACTOR
from image.tryout.qemu_command import Accelerator
from image.tryout.segment import HOST_ADDRESS, enter_test_network_namespace
from image.tryout.spec import DirectKernel, DiskSpec, FirmwareName, NicSpec, TapNetwork, VmSpec
from image.tryout.ssh import SshKeyPair, SshLogin
from tests.lab.memory import MemoryWatch, balloon, monitor_socket
from tests.lab.netboot import NetbootServer, netboot_server, site
from tests.lab.nodes import DISKS_READY, request_reboot
from tests.lab.segment_hosts import bytes_to, dhcp_server
from tests.serve.browser import Browser, browsing

ADDRESS = "192.0.2.77"
MAC, IDLE_MAC = "52:54:00:00:00:01", "52:54:00:00:00:02"
SERIAL = "LAB-0001"
RESTART_LIMIT = REBOOT_TIMEOUT * TIMEOUT_FACTOR
NETBOOT = OUT / "netboot"
# Headers of frames, packets and segments, acknowledgements, answers, and what is sent twice.
OVERHEAD = 1.1
# No machine may come closer to the end of its memory than this.
SPARE_MIB = 100


@dataclass(frozen=True)
class Rack:
    """One machine, switched on, and the server that it asks. browser: logged in at its page."""

    machine: QemuVm
    server: NetbootServer
    browser: Browser
    ssh: SshLogin
    memory: MemoryWatch

    def install(self, files: tuple[str, ...], attempt: int = 1, before: int = 0) -> None:
        """Wait until the machine is installed, restarts, and is ready.

        files: what it fetches until it is installed; before: bytes that earlier tries have fetched.
        Raises EmulationError when its disk starts instead.
        """
        serial = self.machine.serial
        started = rf"{FAILURE_PATTERN}|{AGENT_MILESTONES[0].line}"
        wait_for_milestones(serial, INSTALLER_MILESTONES[:DISKS_READY], started, TIMEOUT_FACTOR)
        self.browser.wait_for_state(MAC, "installing", REPORT_TIMEOUT)
        self.browser.screenshot("installing")
        wait_for_milestones(
            serial, INSTALLER_MILESTONES[DISKS_READY:], FAILURE_PATTERN, TIMEOUT_FACTOR
        )
        self.machine.wait_for_reset(REBOOT_TIMEOUT)
        if attempt == 1:
            self._measure(files, bytes_to("tap0") - before)
        installed = self.server.wait_for("installed", REPORT_TIMEOUT)
        assert installed["boot"] == "disk" and installed["percent"] < 100
        self.wait_until_ready(attempt)
        self.browser.screenshot("ready")

    def wait_until_ready(self, attempt: int) -> None:
        """Wait until the node, the server and its page all say so."""
        wait_for_milestones(self.machine.serial, AGENT_MILESTONES, AGENT_FAILED, TIMEOUT_FACTOR)
        ready = self.server.wait_for("ready", REPORT_TIMEOUT)
        stages = [stage["state"] for stage in ready["stages"]]
        assert stages == ["approved", "installing", "installed"]
        assert (ready["percent"], ready["attempt"], ready["serial"]) == (100, attempt, SERIAL)
        self.browser.wait_for_state(MAC, "ready", REPORT_TIMEOUT)
        self.ssh.wait_until_up(LOGIN_TIMEOUT)

    def install_again(self, files: tuple[str, ...], attempt: int) -> None:
        """Press "Install again", restart the node, and wait as `install` does."""
        self.browser.press("retry", MAC)
        self.browser.confirm()
        self.browser.wait_for_state(MAC, "approved", REPORT_TIMEOUT)
        self.reboot()
        self.install(files, attempt)

    def reboot(self) -> None:
        request_reboot(self.machine, self.ssh)
        self.machine.wait_for_reset(REBOOT_TIMEOUT)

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


def node_answer(layout: DiskLayout, key: SshKeyPair) -> AnswerTables:
    """Its network card is chosen by its address: there may be others."""
    network = {
        "source": "from-answer",
        "cidr": f"{ADDRESS}/24",
        "gateway": HOST_ADDRESS,
        "dns": HOST_ADDRESS,
        "filter": {"ID_NET_NAME_MAC": f"*{MAC.replace(':', '')}"},
    }
    content = make_answer(layout, key.public)
    # Of the usual password the server would take a part for a template.
    content["global"]["root-password"] = "correct horse"
    return content | {"network": network}


@contextmanager
def rack(
    firmware: FirmwareName,
    dhcp: Literal["proxy", "full"],
    content: AnswerTables,
    key: SshKeyPair,
    accelerator: Accelerator,
    folder: Path,
    *,
    kernel: DirectKernel | None = None,
    extra: tuple[str, ...] = (),
) -> Iterator[Rack]:
    """A machine whose first network card leads nowhere and whose second starts it, unless it is
    started by a kernel. The network comes first at every start: in UEFI because the firmware found
    nothing on the blank disk, and the installation leaves it so.
    """
    disks = tuple(content["disk-setup"]["disk-list"])
    with ExitStack() as stack:
        monitor = stack.enter_context(monitor_socket())
        spec = VmSpec(
            "netboot",
            firmware,
            disks=tuple(DiskSpec(name, serial=f"LAB-{name}") for name in disks),
            nics=(
                NicSpec(IDLE_MAC, TapNetwork("tap1"), plugged=firmware == "bios"),
                NicSpec(MAC, TapNetwork("tap0"), boot=kernel is None),
            ),
            kernel=kernel,
            extra=("-smbios", f"type=1,serial={SERIAL}", *balloon(monitor), *extra),
        )
        stack.enter_context(enter_test_network_namespace(["tap0"], idle=["tap1"]))
        if dhcp == "proxy":
            stack.enter_context(dhcp_server(folder / "dhcp"))
        text = site(content, MAC, dhcp)
        server = stack.enter_context(netboot_server(folder / "server", text))
        browser = stack.enter_context(browsing(SERVER_URL, folder / "page"))
        # After the server has made its certificate.
        spec = add_slowed_clock_to_spec(spec, accelerator)
        machine = stack.enter_context(QemuVm(spec, folder / "disks", folder / "logs", accelerator))
        if firmware != "bios":
            # It would wait for minutes for an answer at the card that leads nowhere.
            machine.serial.wait_for(
                "BdsDxe: starting", RESTART_LIMIT, "the firmware to find a server"
            )
            machine.plug_cable(spec.nics[0], plugged=True)
        memory = MemoryWatch(monitor)
        stack.callback(memory.stop)
        browser.log_in()
        yield Rack(
            machine, server, browser, SshLogin(SSH_PORT, key, ADDRESS, spec.slowness), memory
        )
