"""Reads and changes the NICs in a container's configuration. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from ipaddress import ip_interface

from agent.core.command_plan import Command, command
from agent.core.errors import ContainerError, ErrorCode
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc.model import ContainerNetwork
from agent.guest_model.port_policy import NicTags, read_policies, with_policies
from agent.guest_model.vlan_tags import split_tag

# LXC appends its own arguments to the rate, of which the last is the node's end of the NIC.
RATE_SCRIPT = "/usr/lib/slipway/lxc-limit-rate"


def parse_nics(config: ContainerConfig) -> dict[int, ContainerNetwork]:
    """Return the NICs by index. One that is not a port of a bridge has no `bridge`."""
    policies = read_policies(config, _list_tags(config))
    return {n: replace(x, policy=policies[_identify(x)]) for n, x in _parse_lines(config).items()}


def _identify(nic: ContainerNetwork) -> str:
    """Another tool may have left the MAC addresses to LXC, which chooses them at each start."""
    return nic.mac or f"net{nic.index}"


def _list_tags(config: ContainerConfig) -> list[NicTags]:
    return [
        NicTags(
            _identify(nic),
            has_vlan=bool(split_tag(nic.bridge, nic.vlan)[1]),
            is_trunk=bool(config.get_value(f"lxc.net.{index}.veth.vlan.tagged.id")),
        )
        for index, nic in _parse_lines(config).items()
    ]


def _with_policies_of(config: ContainerConfig, nics: Iterable[ContainerNetwork]) -> ContainerConfig:
    return with_policies(config, _list_tags(config), {_identify(x): x.policy for x in nics})


def _parse_lines(config: ContainerConfig) -> dict[int, ContainerNetwork]:
    matches = (re.fullmatch(r"lxc\.net\.(\d+)\.type", key) for key in config.values)
    return {n: _parse_nic(config, n) for n in sorted(int(match[1]) for match in matches if match)}


def _parse_nic(config: ContainerConfig, index: int) -> ContainerNetwork:
    def get(key: str) -> str:
        return config.get_value(f"lxc.net.{index}.{key}")

    addresses = []
    for version in (4, 6):
        for text in config.values.get(f"lxc.net.{index}.ipv{version}.address", ()):
            # A broadcast address may follow.
            with suppress(ValueError):
                addresses.append(ip_interface(text.partition(" ")[0]))
    rate = re.fullmatch(rf"{RATE_SCRIPT} ([0-9]{{1,9}})", get("script.up"))
    return ContainerNetwork(
        bridge=get("link") if get("type") == "veth" else "",
        mac=get("hwaddr").lower(),
        addresses=tuple(addresses),
        gateways=tuple(filter(None, (get("ipv4.gateway"), get("ipv6.gateway")))),
        index=index,
        name=get("name") or f"eth{index}",
        vlan=int(get("veth.vlan.id")) if re.fullmatch("[0-9]{1,4}", get("veth.vlan.id")) else 0,
        rate=int(rate[1]) if rate else 0,
        mtu=int(get("mtu")) if re.fullmatch("[0-9]{1,5}", get("mtu")) else 0,
    )


def with_nic(config: ContainerConfig, nic: ContainerNetwork) -> ContainerConfig:
    """Add or change a NIC. Only lines whose meaning changes are written. Raises ContainerError."""
    prefix, before = f"lxc.net.{nic.index}.", parse_nics(config).get(nic.index)
    old, new = _list_values(before) if before else {}, _list_values(nic)
    if before is None:
        new = {"type": ("veth",), "name": (nic.name,), "flags": ("up",)} | new
    changed = {prefix + key: values for key, values in new.items() if values != old.get(key, ())}
    script = config.get_value(f"{prefix}script.up")
    if f"{prefix}script.up" in changed and script and not script.startswith(RATE_SCRIPT):
        raise ContainerError(
            f"net{nic.index} cannot have a rate limit, because it has the script {script}",
            hint=f"Remove {prefix}script.up from the container's configuration first.",
            code=ErrorCode.CONFLICT,
        )
    return _with_policies_of(config.with_values(changed), (*parse_nics(config).values(), nic))


def without_nic(config: ContainerConfig, index: int) -> ContainerConfig:
    """Remove all lines of a NIC."""
    left = config.without_lines(
        line.number for line in config.lines if line.key.startswith(f"lxc.net.{index}.")
    )
    return _with_policies_of(left, parse_nics(config).values())


def _list_values(nic: ContainerNetwork) -> dict[str, tuple[str, ...]]:
    values: dict[str, tuple[str, ...]] = {
        "name": (nic.name,),
        "link": (nic.bridge,) if nic.bridge else (),
        "hwaddr": (nic.mac,) if nic.mac else (),
        "veth.vlan.id": (str(nic.vlan),) if nic.vlan else (),
        "script.up": (f"{RATE_SCRIPT} {nic.rate}",) if nic.rate else (),
        "mtu": (str(nic.mtu),) if nic.mtu else (),
    }
    for version in (4, 6):
        values[f"ipv{version}.address"] = tuple(
            str(address) for address in nic.addresses if address.version == version
        )
        values[f"ipv{version}.gateway"] = tuple(
            gateway for gateway in nic.gateways if (":" in gateway) == (version == 6)
        )
    return values


def plan_port_change(port: str, old: ContainerNetwork, new: ContainerNetwork) -> list[Command]:
    """Plan to give a running NIC another bridge, VLAN or rate. `port` is the node's end of it."""
    commands = []
    if (old.bridge, old.vlan) != (new.bridge, new.vlan):
        link, back = (
            ("sh", "-c", _CONNECT, "sh", port, nic.bridge, str(nic.vlan)) for nic in (new, old)
        )
        commands.append(command(*link, undo=back))
    # Open vSwitch resets the limit of a port that it adds.
    if old.rate != new.rate or (commands and new.rate):
        undo = (RATE_SCRIPT, str(old.rate), port)
        commands.append(command(RATE_SCRIPT, str(new.rate), port, undo=undo))
    return commands


# A port loses its VLANs when it leaves its bridge, and joins in VLAN 1. It is down meanwhile.
_CONNECT = """set -e
ip link set "$1" down
if [ -e "/sys/class/net/$1/upper_ovs-system" ]; then
    ovs-vsctl --timeout=30 del-port "$1"
fi
ip link set "$1" nomaster
if [ -d "/sys/class/net/$2/bridge" ]; then
    ip link set "$1" master "$2"
    if [ "$3" -gt 1 ]; then
        bridge vlan del dev "$1" vid 1
        bridge vlan add dev "$1" vid "$3" pvid untagged
    fi
elif [ "$3" -gt 0 ]; then
    ovs-vsctl --timeout=30 add-port "$2" "$1" "tag=$3"
else
    ovs-vsctl --timeout=30 add-port "$2" "$1"
fi
ip link set "$1" up"""
