"""Plans the one transaction that makes Open vSwitch match the node's settings. Pure.

Only bridges and ports that are marked as managed are deleted, so guests keep their ports.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from agent.core.command_plan import EVERY_LINE, Command, command
from agent.node.ovs.model import ETHERNET_MTU, Bond, Bridge, Link, OvsConfig, Port, SwitchState
from agent.node.ovs.query import MANAGED_KEY, VSCTL

MARK = f"external_ids:{MANAGED_KEY}=managed"
# libvirt and LXC give these prefixes to the node's end of a guest's NIC.
GUEST_PORT_PREFIXES = ("vnet", "veth")
# The words of one ovs-vsctl command.
_Step = tuple[str, ...]


@dataclass(frozen=True)
class _WantedPort:
    name: str
    port: Port
    port_columns: tuple[str, ...]
    interface_columns: tuple[str, ...]


def find_nics(config: OvsConfig, links: Mapping[str, Link]) -> dict[str, str]:
    """Map each configured NIC that is present to its current name.

    A NIC is found by its MAC address. If that is gone, an otherwise unused NIC with the same name
    is its replacement, because udev names a NIC after its slot.
    """
    found = {x: x for x in config.nics if x in links and links[x].mac == config.macs.get(x)}
    for nic in config.nics:
        same = (
            x for x, link in links.items() if not link.kind and link.mac == config.macs.get(nic)
        )
        if nic not in found and (name := next((x for x in same if x not in found.values()), "")):
            found[nic] = name
    for nic in config.nics:
        is_free = nic in links and nic not in found.values()
        if nic not in found and is_free and not (nic in config.macs and links[nic].has_profile):
            found[nic] = nic
    return found


def plan_switch(config: OvsConfig, state: SwitchState, links: Mapping[str, Link]) -> list[Command]:
    """Plan the transaction, and to bring the NICs up. Missing NICs are left out."""
    nics = find_nics(config, links)
    wanted = [port for bridge in config.bridges for port in _list_ports(config, bridge, nics)]
    steps = [*_delete_obsolete(config, wanted, state, links)]
    for bridge in config.bridges:
        mac = _choose_mac(config, bridge)
        steps += [
            ("--may-exist", "add-br", bridge.name),
            (
                "set",
                "Bridge",
                bridge.name,
                MARK,
                *([f'other_config:hwaddr="{mac}"'] if mac else ()),
            ),
            ("set", "Interface", bridge.name, f"mtu_request={bridge.mtu or ETHERNET_MTU}"),
        ]
    steps += [step for port in wanted for step in _add_port(port)]
    words = (word for step in steps for word in ("--", *step))
    # ovs-vsctl succeeds, and only prints a message, if the kernel rejects a port.
    transaction = Command((*VSCTL, *words), warnings=EVERY_LINE)
    return [
        *([transaction] if steps else ()),
        *(command("ip", "link", "set", "dev", name, "up") for name in sorted(nics.values())),
    ]


def _choose_mac(config: OvsConfig, bridge: Bridge) -> str:
    """Return the first NIC's recorded address, which DHCP servers know and which never changes."""
    return config.macs.get(config.list_port_nics(bridge.ports[0])[0], "") if bridge.ports else ""


def _list_ports(
    config: OvsConfig, bridge: Bridge, nics: Mapping[str, str]
) -> Iterator[_WantedPort]:
    vlans = [vlan for vlan in config.vlans if vlan.interface == bridge.name]
    needed = max(mtu or ETHERNET_MTU for mtu in (bridge.mtu, *(vlan.mtu for vlan in vlans)))
    bonds = {bond.name: bond for bond in config.bonds}
    for name in bridge.ports:
        members = frozenset(nics[nic] for nic in config.list_port_nics(name) if nic in nics)
        if not members:
            continue
        bond = bonds.get(name)
        yield _WantedPort(
            # add-bond demands two NICs, so the port of a bond with one is named after that NIC.
            name if len(members) > 1 else min(members),
            Port(bridge.name, members, is_managed=True),
            _bond_columns(bond, nics) if bond else ("bond_mode=[]", "lacp=[]"),
            (f"mtu_request={max(needed, bond and bond.mtu or 0)}",),
        )
    mac = _choose_mac(config, bridge)
    for vlan in vlans:
        yield _WantedPort(
            vlan.name,
            Port(bridge.name, frozenset([vlan.name]), is_managed=True, is_internal=True),
            (f"tag={vlan.id}",),
            (
                "type=internal",
                f"mtu_request={vlan.mtu or ETHERNET_MTU}",
                f'mac="{mac}"' if mac else "mac=[]",
            ),
        )


def _bond_columns(bond: Bond, nics: Mapping[str, str]) -> tuple[str, ...]:
    is_lacp = bond.mode == "802.3ad"
    options = {
        "bond-primary": nics.get(bond.primary or ""),
        "lacp-time": bond.lacp_rate,
        # Like a Linux bond, it then uses one NIC if the switch does not speak LACP.
        "lacp-fallback-ab": "true" if is_lacp else None,
    }
    other = ",".join(f'{key}="{value}"' for key, value in options.items() if value)
    return (
        f"bond_mode={'balance-tcp' if is_lacp else bond.mode}",
        f"lacp={'active' if is_lacp else 'off'}",
        f"bond_updelay={bond.updelay}",
        f"bond_downdelay={bond.downdelay}",
        f"other_config={{{other}}}",
    )


def _add_port(wanted: _WantedPort) -> Iterator[_Step]:
    bridge, members = wanted.port.bridge, sorted(wanted.port.interfaces)
    if len(members) > 1:
        yield "--may-exist", "add-bond", bridge, wanted.name, *members
    else:
        yield "--may-exist", "add-port", bridge, wanted.name
    yield "set", "Port", wanted.name, MARK, *wanted.port_columns
    for member in members:
        yield "set", "Interface", member, *wanted.interface_columns


def _delete_obsolete(
    config: OvsConfig, wanted: list[_WantedPort], state: SwitchState, links: Mapping[str, Link]
) -> Iterator[_Step]:
    bridges = {bridge.name for bridge in config.bridges}
    ports = {each.name: each.port for each in wanted}
    used = {name for port in ports.values() for name in port.interfaces}
    for name, port in sorted(state.ports.items()):
        if name in state.bridges or ports.get(name) == replace(port, is_managed=True):
            continue
        # After a power failure, a new guest would inherit the VLAN of such a port.
        is_stale = name.startswith(GUEST_PORT_PREFIXES) and name not in links
        is_replaced = name in ports or bool(port.interfaces & used)
        if port.is_managed or is_replaced or (is_stale and state.bridges[port.bridge]):
            yield "--if-exists", "del-port", name
    for name, is_managed in sorted(state.bridges.items()):
        if is_managed and name not in bridges:
            yield "del-br", name
