"""A container's LXC configuration, and the commands of LXC's tools."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.core.command_plan import Command, command
from agent.core.sizes import SIZE_UNITS
from agent.core.template import render
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc.model import FIRST_ID, ID_COUNT, ContainerNetwork, ContainerSpec
from agent.guest_model.policy import GuestOperation, group_devices_by_action

LOG_DIR = Path("/var/log/lxc")
# The keys that are accepted from a backup: limits, autostart, nesting and NICs.
RESTORABLE_KEYS = re.compile(
    r"lxc\.(cgroup2\.(memory|cpu|cpuset|io|pids)\.[a-z.]+|start\.[a-z]+|apparmor\.allow_nesting"
    r"|net\.\d+\.(type|name|flags|link|hwaddr|mtu|veth\.vlan\.[a-z.]+|ipv[46]\.(address|gateway)))"
)
SAFE_VALUE_PATTERN = re.compile(r"[A-Za-z0-9_.:/ -]*")
# Seconds that a container has to shut down before it is killed.
STOP_TIMEOUT_SECONDS = 60
# The kernel's default period for a CPU limit, in microseconds.
CPU_PERIOD = 100_000
AUTOSTART_KEY = "lxc.start.auto"
NESTING_KEY = "lxc.apparmor.allow_nesting"
WEIGHT_KEY, DEFAULT_WEIGHT = "lxc.cgroup2.cpu.weight", 100
# LXC freezes only a container whose configuration it has loaded, but uses none of its values. An
# HA-managed container has none in LXC's directory, except on the node that created it.
ANY_CONFIG = ("--rcfile", "/dev/null")


def render_config(container: ContainerSpec, rootfs: str) -> str:
    """Render the container's configuration. `rootfs` is the value for lxc.rootfs.path."""
    return render(
        "agent/container/config",
        container=container,
        rootfs=rootfs,
        first_id=FIRST_ID,
        ids=ID_COUNT,
    )


def parse_config_values(text: str) -> dict[str, tuple[str, ...]]:
    """Return the values of each key of a configuration."""
    return dict(ContainerConfig(text).values)


@dataclass(frozen=True)
class LxcSettings:
    """A container's limits, autostart and nesting. A limit of 0 means unlimited."""

    cores: float
    memory_bytes: int
    start_at_boot: bool
    # 0 means no swap, and None unlimited.
    swap_bytes: int | None = 0
    cpu_weight: int = DEFAULT_WEIGHT
    nesting: bool = True


def parse_settings(found: Mapping[str, tuple[str, ...]]) -> LxcSettings:
    """Parse the values of a configuration.

    LXC passes limits to the kernel unchanged; see cpu.max and memory.max in cgroup-v2.rst.
    """

    def last(key: str, default: str) -> str:
        # An empty value clears the earlier values.
        return found.get(key, ("",))[-1] or default

    def parse_bytes(key: str) -> int | None:
        text = last(key, "max").upper()
        unit = SIZE_UNITS.get(text[-1], 1)
        return None if text == "MAX" else int(text.rstrip("".join(SIZE_UNITS))) * unit

    time, *period = last("lxc.cgroup2.cpu.max", "max").split()
    return LxcSettings(
        cores=0 if time == "max" else int(time) / int(period[0] if period else CPU_PERIOD),
        memory_bytes=parse_bytes("lxc.cgroup2.memory.max") or 0,
        swap_bytes=parse_bytes("lxc.cgroup2.memory.swap.max"),
        start_at_boot=last(AUTOSTART_KEY, "0") == "1",
        cpu_weight=int(weight) if (weight := last(WEIGHT_KEY, "")).isdecimal() else DEFAULT_WEIGHT,
        nesting=last(NESTING_KEY, "0") == "1",
    )


def make_restored_config(text: str, name: str, rootfs: str) -> tuple[str, tuple[str, ...]]:
    """Return a new configuration with a backup's limits and NICs, and the lines left out.

    Other lines could make the node run programs or expose its files.
    """
    made = render_config(
        ContainerSpec(name, ContainerNetwork("", ""), memory_bytes=0, cores=0), rootfs
    )
    own = parse_config_values(made)
    taken = {
        key: found
        for key, found in parse_config_values(text).items()
        if RESTORABLE_KEYS.fullmatch(key) and all(map(SAFE_VALUE_PATTERN.fullmatch, found))
        # Other types would take a NIC away from the node.
        and (not key.endswith(".type") or set(found) == {"veth"})
    }
    mine: dict[str, tuple[str, ...]] = {key: () for key in own if RESTORABLE_KEYS.fullmatch(key)}
    after = ContainerConfig(made).with_values(mine | taken)
    left = (
        str(line)
        for line in ContainerConfig(text).lines
        if line.key not in ("lxc.uts.name", "lxc.rootfs.path")
        and line.value not in after.values.get(line.key, ())
    )
    return after.text, tuple(left)


def make_clone_config(text: str, name: str, rootfs: str, network: ContainerNetwork) -> str:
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
    return (
        source.without(group_devices_by_action(source.parts, GuestOperation.CLONE).omitted)
        .with_values(new)
        .text
    )


def plan_lxc_start(name: str) -> Command:
    """Plan to start the container. The command ends when its init is running."""
    log = ("--logfile", LOG_DIR / f"{name}.log", "--logpriority", "WARN")
    return command("lxc-start", "--name", name, *log)


def plan_lxc_kill(name: str) -> Command:
    """Plan to stop the container at once, without a shutdown."""
    return command("lxc-stop", "--name", name, "--kill")


def plan_lxc_shutdown(name: str, timeout: int, *, kill: bool) -> Command:
    """Plan to shut down the container. After the timeout it is killed, or the command fails."""
    keep = () if kill else ("--nokill",)
    return command("lxc-stop", "--name", name, "--timeout", str(timeout), *keep)


def plan_lxc_freeze(name: str) -> Command:
    """Plan to freeze the container's processes."""
    return command("lxc-freeze", "--name", name, *ANY_CONFIG)


def plan_lxc_unfreeze(name: str) -> Command:
    """Plan to let a frozen container's processes continue."""
    return command("lxc-unfreeze", "--name", name, *ANY_CONFIG)


def make_state_query(name: str, source: Path | None = None) -> tuple[str, ...]:
    """Return the command line that prints the state. `source` is a configuration elsewhere."""
    elsewhere = ("--rcfile", str(source)) if source else ()
    return "lxc-info", "--name", name, "--state", "--no-humanize", *elsewhere
