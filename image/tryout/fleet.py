"""Emulated servers that form one cluster: their networks, their answer files and their boot.

Each server has QEMU's hardware watchdog and three NICs: the management NIC on QEMU's user-mode
network, and two cluster links on shared Ethernet segments. Emulated servers share a time dilation.
"""

from __future__ import annotations

import json
import tomllib
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from agent.cluster.kit_tables import create_kit_tables
from agent.core.errors import CommandTimeout
from image.tryout.accelerator import create_slowed_vm_clock
from image.tryout.answers import AnswerTables, make_answer
from image.tryout.dilation import DILATION_FACTOR
from image.tryout.install import (
    LOGIN_TIMEOUT,
    SSH_PORT,
    WEB_PORT,
    ExpectedConsoleLine,
    InstalledNode,
    find_free_port,
    install_node,
    wait_for_milestones,
)
from image.tryout.layouts import LAYOUTS, DiskLayout
from image.tryout.machine import QemuVm
from image.tryout.qemu_command import Accelerator
from image.tryout.serial import ConsoleLine
from image.tryout.spec import (
    DiskSpec,
    FirmwareName,
    NicSpec,
    PortForward,
    SocketNetwork,
    UserNetwork,
    VmSpec,
)
from image.tryout.ssh import SshKeyPair, SshLogin
from image.tryout.wait import wait_until

CLUSTER = "lab"
LAYOUT = LAYOUTS["lvm-ext4"]
# The NIC names, in order: management, first cluster link, second cluster link.
NIC_NAMES = ("lan0", "lan1", "lan2")
BRIDGES = ("vmbr1", "vmbr2")
WATCHDOG = ("-device", "i6300esb", "-action", "watchdog=reset")
# Timeouts in seconds of VM time, sized for three emulated servers on two busy cores.
JOIN_TIMEOUT = 1200.0
STATUS_TIMEOUT = 120.0
# Each poll occupies an emulated CPU for seconds, which the cluster needs for itself.
POLL_INTERVAL = 10.0
# A node's watchdog resets it 10 seconds after it loses contact with the others.
RESET_TIMEOUT = 150.0
MEMBER_MILESTONES = (
    ExpectedConsoleLine("agent_started", "slipway-agent: started", 600),
    ExpectedConsoleLine("member", "slipway-agent: step cluster done", JOIN_TIMEOUT),
    ExpectedConsoleLine("ready", "slipway-agent: ready", JOIN_TIMEOUT),
)
# A node that waits for others says "not ready" and tries again.
FAILURE_PATTERN = r"slipway-agent: failed: .*|Kernel panic"

FleetConsoleListener = Callable[[str, ConsoleLine], None]
T = TypeVar("T")


def link_address(number: int, link: int = 0) -> str:
    """Return the IP address of server `number`, counted from 1, on a cluster link."""
    return f"10.77.{link}.{number}"


def node_name(number: int) -> str:
    return f"node{number}"


def make_fleet_specs(
    count: int, firmware: FirmwareName, layout: DiskLayout = LAYOUT
) -> tuple[VmSpec, ...]:
    """Return the specs of `count` servers that share two Ethernet segments."""
    segments = tuple(SocketNetwork(find_free_port()) for _ in BRIDGES)
    return tuple(_spec(number, firmware, segments, layout) for number in range(1, count + 1))


def _spec(
    number: int, firmware: FirmwareName, segments: Sequence[SocketNetwork], layout: DiskLayout
) -> VmSpec:
    forwards = tuple(PortForward(find_free_port(), guest) for guest in (SSH_PORT, WEB_PORT))
    networks: tuple[UserNetwork | SocketNetwork, ...] = (UserNetwork(forwards), *segments)
    return VmSpec(
        node_name(number),
        firmware,
        disks=tuple(DiskSpec(disk, serial=f"LAB-{disk}") for disk in (*layout.disks, *layout.data)),
        nics=tuple(NicSpec(_mac(number, card), network) for card, network in enumerate(networks)),
        extra=WATCHDOG,
    )


def _mac(number: int, card: int) -> str:
    return f"52:54:00:00:{number:02x}:{card:02x}"


def make_fleet_answers(
    count: int, public_key: str, layout: DiskLayout = LAYOUT
) -> tuple[AnswerTables, ...]:
    """Return an answer for each server, from a new kit with HA enabled."""
    nodes = {
        node_name(number): [link_address(number, link) for link in range(len(BRIDGES))]
        for number in range(1, count + 1)
    }
    tables = create_kit_tables(CLUSTER, nodes, datetime.now(UTC), ha=True)
    return tuple(
        _answer(number, tomllib.loads(table)["cluster"], public_key, layout)
        for number, table in enumerate(tables.values(), start=1)
    )


def _answer(
    number: int, table: dict[str, Any], public_key: str, layout: DiskLayout
) -> AnswerTables:
    content = make_answer(layout, public_key)
    content["global"]["fqdn"] = f"{node_name(number)}.lab.example.org"
    content["network"] |= {
        "interface": NIC_NAMES[0],
        "interface-name-pinning": {
            "enabled": True,
            "mapping": {_mac(number, card): name for card, name in enumerate(NIC_NAMES)},
        },
        "bridges": [
            {"name": bridge, "ports": [card], "cidr": f"{link_address(number, link)}/24"}
            for link, (bridge, card) in enumerate(zip(BRIDGES, NIC_NAMES[1:], strict=True))
        ],
    }
    content["cluster"] = table
    return content


def read_cluster_status(node: SshLogin) -> dict[str, Any] | None:
    """Return a node's `slipway cluster status --json`, or None if the node does not respond."""
    argv = ["slipway", "cluster", "status", "--json"]
    try:
        result = node.run(argv, check=False, limit=STATUS_TIMEOUT)
        status: dict[str, Any] = json.loads(result.stdout)
    except (CommandTimeout, ValueError):
        return None
    return status


@dataclass
class EmulatedMember:
    """A cluster node and its current VM. `starts` counts its boots from disk."""

    installed: InstalledNode
    machine: QemuVm
    starts: int = 1

    @property
    def name(self) -> str:
        return self.installed.spec.name

    @property
    def ssh(self) -> SshLogin:
        return self.installed.ssh

    def pull_power(self) -> None:
        """Cut the VM's power, unless it is already off."""
        with self.machine:
            pass

    def switch_on(self) -> None:
        """Boot the VM from its disk again."""
        self.starts += 1
        self.machine = self.installed.boot(self.installed.home.with_name(f"boot-{self.starts}"))

    def plug_links(self, *, plugged: bool) -> None:
        """Connect or disconnect the cables of the cluster links."""
        for nic in self.machine.spec.nics[1:]:
            self.machine.plug_cable(nic, plugged=plugged)

    def cluster(self) -> dict[str, Any] | None:
        """Return the cluster status as this node sees it, or None if it does not respond."""
        return read_cluster_status(self.ssh)

    def wait_for(
        self, condition: Callable[[dict[str, Any]], bool], limit: float, what: str
    ) -> dict[str, Any]:
        """Wait until this node's cluster status meets the condition. Raises EmulationTimeoutError.

        `limit` is in seconds of VM time.
        """

        def attempt() -> dict[str, Any] | None:
            state = self.cluster()
            return state if state is not None and condition(state) else None

        return self.until(attempt, limit, what)

    def until(self, attempt: Callable[[], T | None], limit: float, what: str) -> T:
        """Poll as image.tryout.wait.wait_until does, with `limit` in seconds of VM time."""
        slowness = self.installed.spec.slowness
        interval = POLL_INTERVAL * slowness
        return wait_until(attempt, limit * slowness, what, where=self.name, interval=interval)

    def wait_for_reset(self) -> None:
        """Wait until the watchdog resets the isolated node. Raises EmulationError."""
        self.machine.qmp.wait_event("WATCHDOG", RESET_TIMEOUT * self.installed.spec.slowness)


def install_fleet_from_iso(
    specs: Sequence[VmSpec],
    answers: Sequence[AnswerTables],
    image: Path,
    key: SshKeyPair,
    accelerator: Accelerator,
    folder: Path,
    on_line: FleetConsoleListener = lambda _name, _line: None,
) -> AbstractContextManager[tuple[EmulatedMember, ...]]:
    """Power on blank servers together, and install them from the ISO image."""

    def installed(spec: VmSpec, wanted: AnswerTables) -> tuple[InstalledNode, float]:
        listener = partial(on_line, spec.name)
        return install_node(
            spec, wanted, image, key, accelerator, folder / spec.name, on_line=listener
        )

    return install_and_boot_fleet(specs, answers, installed, accelerator, on_line)


@contextmanager
def install_and_boot_fleet(
    specs: Sequence[VmSpec],
    answers: Sequence[AnswerTables],
    installed: Callable[[VmSpec, AnswerTables], tuple[InstalledNode, float | None]],
    accelerator: Accelerator,
    on_line: FleetConsoleListener = lambda _name, _line: None,
) -> Iterator[tuple[EmulatedMember, ...]]:
    """Install servers in parallel, boot them from disk, and yield them once all are ready.

    Their `seconds` are host time since power-on. VMs without `outlive` are powered off at the end
    of the block. Raises EmulationError.
    """
    dilation = create_slowed_vm_clock(accelerator, DILATION_FACTOR)
    with ExitStack() as running, ThreadPoolExecutor(len(specs)) as pool:

        def bring_up(spec: VmSpec, wanted: AnswerTables) -> EmulatedMember:
            node, start = installed(replace(spec, dilation=dilation), wanted)
            logs, listener = node.home.with_name("boot-1"), partial(on_line, spec.name)
            member = EmulatedMember(node, node.boot(logs, power_on=start, on_line=listener))
            running.callback(member.pull_power)
            seconds = wait_for_milestones(
                member.machine.serial, MEMBER_MILESTONES, FAILURE_PATTERN, node.spec.slowness
            )
            member.installed = replace(node, seconds=node.seconds | seconds)
            node.ssh.wait_until_up(LOGIN_TIMEOUT)
            return member

        yield tuple(pool.map(bring_up, specs, answers))
