"""A container's LXC configuration, and the commands of LXC's tools."""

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
# The keys that are accepted from a backup: limits, autostart and NICs.
TAKEN = re.compile(
    r"lxc\.(cgroup2\.(memory|cpu|cpuset|io|pids)\.[a-z.]+|start\.[a-z]+"
    r"|net\.\d+\.(type|name|flags|link|hwaddr|mtu|veth\.vlan\.[a-z.]+|ipv[46]\.(address|gateway)))"
)
PLAIN = re.compile(r"[A-Za-z0-9_.:/ -]*")
# Seconds that a container has to shut down before it is killed.
STOP_SECONDS = 60
# The kernel's default period for a CPU limit, in microseconds.
CPU_PERIOD = 100_000


def configuration(container: Container, rootfs: str) -> str:
    """Render the container's configuration. `rootfs` is the value for lxc.rootfs.path."""
    return render(
        "agent/container/config", container=container, rootfs=rootfs, first_id=FIRST_ID, ids=IDS
    )


def values(text: str) -> dict[str, tuple[str, ...]]:
    """Return the values of each key of a configuration."""
    return dict(ContainerConfig(text).values)


@dataclass(frozen=True)
class Settings:
    """A container's limits and autostart setting. A limit of 0 means unlimited."""

    cores: float
    memory_bytes: int
    start_at_boot: bool


def settings(found: Mapping[str, tuple[str, ...]]) -> Settings:
    """Parse the values of a configuration.

    LXC passes limits to the kernel unchanged; see cpu.max and memory.max in cgroup-v2.rst.
    """

    def last(key: str, default: str) -> str:
        # An empty value clears the earlier values.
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
    """Return a new configuration with a backup's limits and NICs, and the lines left out.

    Other lines could make the node run programs or expose its files.
    """
    made = configuration(Container(name, Network("", ""), memory_bytes=0, cores=0), rootfs)
    own = values(made)
    taken = {
        key: found
        for key, found in values(text).items()
        if TAKEN.fullmatch(key) and all(map(PLAIN.fullmatch, found))
        # Other types would take a NIC away from the node.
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
    """Return a clone's configuration: the source's, with a new name, disk and addresses."""
    source = ContainerConfig(text)
    new: dict[str, Sequence[str]] = {
        # LXC generates addresses for further network interfaces.
        **{key: () for key in source.values if key.endswith(".hwaddr")},
        "lxc.uts.name": (name,),
        "lxc.rootfs.path": (rootfs,),
        "lxc.net.0.hwaddr": (network.mac,),
    }
    if network.bridge:
        new["lxc.net.0.link"] = (network.bridge,)
    for version in (4, 6):
        own = [str(address) for address in network.addresses if address.version == version]
        gateways = [each for each in network.gateways if (":" in each) == (version == 6)]
        new[f"lxc.net.0.ipv{version}.address"] = own
        new[f"lxc.net.0.ipv{version}.gateway"] = gateways
    return source.without(judge(source.parts, Operation.CLONE).omitted).with_values(new).text


def start(name: str) -> tuple[Command, ...]:
    """Plan to start the container. The plan ends when its init is running.

    The check of the start hook runs first, because LXC would not show the hook's error message.
    """
    configuration = folder_of(name) / CONFIGURATION
    ask = command("slipway", "guest", "may-start", "container", name, "--from", configuration)
    log = ("--logfile", LOGS / f"{name}.log", "--logpriority", "WARN")
    return ask, command("lxc-start", "--name", name, *log)


def stop(name: str, *, force: bool) -> Command:
    """Plan to shut down the container. It is killed after a timeout, or at once with `force`."""
    how = ("--kill",) if force else ("--timeout", str(STOP_SECONDS))
    return command("lxc-stop", "--name", name, *how)
