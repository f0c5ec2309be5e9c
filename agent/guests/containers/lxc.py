"""LXC's configuration of a container, and LXC's own tools."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.core.commands import Command, command
from agent.core.template import render
from agent.guest_model.container import ContainerConfig
from agent.guest_model.policy import Operation, judge
from agent.guests.containers.guest import FIRST_ID, IDS
from agent.guests.containers.model import CONFIGURATION, UNITS, Container, Network, folder_of

LOGS = Path("/var/log/lxc")
# What a backup's configuration may say: limits, whether it starts with the node, network cards.
TAKEN = re.compile(
    r"lxc\.(cgroup2\.(memory|cpu|cpuset|io|pids)\.[a-z.]+|start\.[a-z]+"
    r"|net\.\d+\.(type|name|flags|link|hwaddr|mtu|veth\.vlan\.[a-z.]+|ipv[46]\.(address|gateway)))"
)
PLAIN = re.compile(r"[A-Za-z0-9_.:/ -]*")
# Seconds that a container has to shut down before it is killed.
STOP_SECONDS = 60
# The kernel's, in microseconds, where a limit of processor time names none.
CPU_PERIOD = 100_000


def configuration(container: Container, rootfs: str) -> str:
    """The text of the container's configuration. rootfs: LXC's lxc.rootfs.path."""
    return render(
        "agent/container/config", container=container, rootfs=rootfs, first_id=FIRST_ID, ids=IDS
    )


def values(text: str) -> dict[str, tuple[str, ...]]:
    """The values of each key of a configuration."""
    return dict(ContainerConfig(text).values)


@dataclass(frozen=True)
class Settings:
    """What a configuration gives a container. cores, memory_bytes: 0 without a limit."""

    cores: float
    memory_bytes: int
    start_at_boot: bool


def settings(found: Mapping[str, tuple[str, ...]]) -> Settings:
    """From the values of a configuration. LXC hands limits to the kernel as they are written, see
    cpu.max and memory.max in the kernel's cgroup-v2.rst.
    """

    def last(key: str, default: str) -> str:
        # An empty value takes back what was said before.
        return found.get(key, ("",))[-1] or default

    time, *period = last("lxc.cgroup2.cpu.max", "max").split()
    memory = last("lxc.cgroup2.memory.max", "max").upper()
    unit = UNITS.get(memory[-1], 1)
    return Settings(
        cores=0 if time == "max" else int(time) / int(period[0] if period else CPU_PERIOD),
        memory_bytes=0 if memory == "MAX" else int(memory.rstrip("".join(UNITS))) * unit,
        start_at_boot=last("lxc.start.auto", "0") == "1",
    )


def restored(text: str, name: str, rootfs: str) -> tuple[str, tuple[str, ...]]:
    """A configuration of our own with the limits and network cards of a backup's, and the lines of
    that which were left out: others could have the node run programs, or open its files.
    """
    made = configuration(Container(name, Network("", ""), memory_bytes=0, cores=0), rootfs)
    own = values(made)
    taken = {
        key: found
        for key, found in values(text).items()
        if TAKEN.fullmatch(key) and all(map(PLAIN.fullmatch, found))
        # Other kinds take cards of the node away.
        and (not key.endswith(".type") or set(found) == {"veth"})
    }
    mine: dict[str, tuple[str, ...]] = {key: () for key in own if TAKEN.fullmatch(key)}
    after = ContainerConfig(made).with_values(mine | taken)
    left = (
        str(line)
        for line in ContainerConfig(text).lines
        if line.key not in ("lxc.uts.name", "lxc.rootfs.path")
        and line.value not in after.values.get(line.key, ())
    )
    return after.text, tuple(left)


def cloned(text: str, name: str, rootfs: str, network: Network) -> str:
    """The configuration of a clone: as its source's, but for what only one may have."""
    source = ContainerConfig(text)
    new: dict[str, Sequence[str]] = {
        # LXC generates addresses for further network interfaces.
        **{key: () for key in source.values if key.endswith(".hwaddr")},
        "lxc.uts.name": (name,),
        "lxc.rootfs.path": (rootfs,),
        "lxc.net.0.hwaddr": (network.mac,),
    }
    for version in (4, 6):
        own = [str(address) for address in network.addresses if address.version == version]
        gateways = [each for each in network.gateways if (":" in each) == (version == 6)]
        new[f"lxc.net.0.ipv{version}.address"] = own
        new[f"lxc.net.0.ipv{version}.gateway"] = gateways
    return source.without(judge(source.parts, Operation.CLONE).omitted).with_values(new).text


def start(name: str) -> tuple[Command, ...]:
    """Start the container and return when its init runs.

    What LXC's hook would say of a container that must not start here, LXC keeps to itself.
    """
    configuration = folder_of(name) / CONFIGURATION
    ask = command("slipway", "guest", "may-start", "container", name, "--from", configuration)
    log = ("--logfile", LOGS / f"{name}.log", "--logpriority", "WARN")
    return ask, command("lxc-start", "--name", name, *log)


def stop(name: str, *, force: bool) -> Command:
    """Shut the container down; kill it when it takes too long, or at once."""
    how = ("--kill",) if force else ("--timeout", str(STOP_SECONDS))
    return command("lxc-stop", "--name", name, *how)
