"""Checks that new Open vSwitch settings disconnect nothing that is in use. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from agent.core.errors import ErrorCode, SlipwayError
from agent.node.ovs.model import DATAPATH, Link, OvsConfig, SwitchState
from agent.node.ovs.plan import find_nics


def check_change(
    old: OvsConfig, new: OvsConfig, state: SwitchState, links: Mapping[str, Link]
) -> None:
    """Raise SlipwayError unless the new settings can replace the old ones on this node."""
    nics = find_nics(new, links)
    for nic in new.nics:
        if nic in nics:
            _check_nic(nics[nic], new, state, links[nics[nic]])
        elif nic not in old.nics:
            free = sorted(x for x, link in links.items() if not (link.kind or link.master))
            raise SlipwayError(
                f"this node has no Ethernet NIC {nic}",
                hint=f"These NICs are not ports of a bridge or bond: {', '.join(free) or 'none'}",
                code=ErrorCode.NOT_FOUND,
            )
    for name in (*new.internal_interfaces, *(bond.name for bond in new.bonds)):
        port = state.ports.get(name)
        is_own = port and port.is_internal and _is_configured(port.bridge, new, state)
        if name in links and not is_own:
            raise _conflict(f"this node already has an interface {name}", "Choose another name.")
    _check_removals(old, new, state, links)


def _is_configured(bridge: str, new: OvsConfig, state: SwitchState) -> bool:
    return state.bridges[bridge] or bridge in (each.name for each in new.bridges)


def _check_nic(name: str, new: OvsConfig, state: SwitchState, link: Link) -> None:
    hint = "Find its profile with `nmcli device`, and delete it with `nmcli connection delete`."
    if link.kind in ("bridge", "bond", "vlan", "openvswitch"):
        raise _conflict(f"{name} is not a NIC", "Name NICs, and define bonds in [[bonds]].")
    if link.master not in ("", DATAPATH):
        raise _conflict(f"{name} is a port of {link.master}", hint)
    if link.has_address:
        raise _conflict(f"{name} has an IP address, which would stop working", hint)
    for port_name, port in state.ports.items():
        if name in port.interfaces and not _is_configured(port.bridge, new, state):
            hint = f"To remove it, run: ovs-vsctl del-port {port_name}"
            raise _conflict(f"{name} is a port of {port.bridge}", hint)


def _check_removals(
    old: OvsConfig, new: OvsConfig, state: SwitchState, links: Mapping[str, Link]
) -> None:
    addressed = {name for name, link in links.items() if link.has_address}
    for name in sorted(addressed & set(old.internal_interfaces) - set(new.internal_interfaces)):
        raise _conflict(
            f"{name} cannot be deleted, because it has an IP address",
            "Find its profile with `nmcli device`, and delete it with `nmcli connection delete`.",
        )
    kept = {bridge.name: bridge for bridge in new.bridges}
    for name, port in sorted(state.ports.items()):
        is_foreign = not port.is_managed and name != port.bridge and name in links
        if is_foreign and state.bridges[port.bridge] and port.bridge not in kept:
            raise _conflict(
                f"{port.bridge} cannot be deleted, because {name} is connected to it",
                "Stop the bridge's guests, or connect them to another bridge.",
            )
    for bridge in old.bridges:
        own = {bridge.name, *(vlan.name for vlan in old.vlans if vlan.interface == bridge.name)}
        if bridge.ports and bridge.name in kept and not kept[bridge.name].ports and own & addressed:
            raise _conflict(
                f"{bridge.name} would lose its last port, but the node has an IP address on it",
                "Keep a NIC in its ports.",
            )


def _conflict(message: str, hint: str) -> SlipwayError:
    return SlipwayError(message, hint=hint, code=ErrorCode.CONFLICT)
