"""Renders the nftables tables of the node and of its guests. Pure.

Only validated addresses, numbers and interface names reach nftables. Comments are left out, and
guests' names are percent-encoded.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from ipaddress import IPv4Network, IPv6Address, IPv6Network, collapse_addresses, ip_network
from urllib.parse import quote

from agent.cluster.network.firewall import TCP as CLUSTER_PORTS
from agent.core import ports
from agent.core.model import LenientModel
from agent.core.template import render
from agent.network.firewall.model import FirewallConfig, GuestFirewall, Rule
from agent.network.firewall.rules import expand_addresses, list_guest_rules, list_node_rules
from agent.network.guest_networks.links import GROUP

NODE_TABLE, GUEST_TABLE = "inet slipway_node", "bridge slipway_guests"
# Connection state does not migrate, so a VM's open TCP connections are adopted for this long.
ADOPTION_SECONDS = 300
_PROTOCOLS = {"icmp": "{ 1, 58 }", "gre": "47", "esp": "50", "vrrp": "112", "ospf": "89"}


class GuestPort(LenientModel):
    """The node's end of a guest's NIC.

    Attributes:
        index: Its interface index. Unlike a name, an index is not given to the next guest.
        arriving: The VM is migrating to this node, and does not run here yet.
        arrived: When it began to run here after a migration, in seconds since the epoch.
    """

    index: int
    guest: str
    nic: str
    mac: str
    arriving: bool = False
    arrived: int = 0


def render_node_table(settings: FirewallConfig, node: str, members: Sequence[str]) -> str:
    """Render the node's table. `members` has the addresses of all members of its cluster."""
    return render(
        "agent/firewall/node.nft",
        table=NODE_TABLE,
        members=_by_family(members),
        corosync=ports.COROSYNC,
        cluster_ports=_format_set(CLUSTER_PORTS),
        ceph_mark=ports.CEPH_MARK,
        ntp=ports.NTP,
        networks_group=GROUP,
        rules=_format_rules(list_node_rules(settings, node), "node", can_reject=True),
    )


def render_guest_table(config: FirewallConfig, guest_ports: Iterable[GuestPort]) -> str:
    """Render the table for the ports of filtered guests. Without such ports, it is deleted."""
    guests = config.filtered_guests
    described = [
        _describe_port(config, guests[port.guest], port)
        for port in guest_ports
        if port.guest in guests
    ]
    return render("agent/firewall/guests.nft", table=GUEST_TABLE, ports=described)


def _describe_port(
    settings: FirewallConfig, guest: GuestFirewall, port: GuestPort
) -> dict[str, object]:
    rules = list_guest_rules(settings, guest, port.nic)
    label = f"{quote(port.guest, safe='')[:64]} {port.nic}"
    own = (*expand_addresses(settings, guest.addresses), _link_local_address(port.mac))
    return {
        "port": port,
        "guest": guest,
        "label": label,
        "own": _by_family(own),
        "adopt_until": port.arrived + ADOPTION_SECONDS,
        "rules": {
            way: _format_rules([x for x in rules if x.direction == way], f"{label} {way}")
            for way in ("in", "out")
        },
    }


def _link_local_address(mac: str) -> str:
    """Return the IPv6 address that modified EUI-64 derives from a MAC address."""
    octets = bytes.fromhex(mac.replace(":", ""))
    suffix = bytes([octets[0] ^ 2]) + octets[1:3] + b"\xff\xfe" + octets[3:]
    return str(IPv6Address(b"\xfe\x80" + bytes(6) + suffix))


def _format_rules(rules: Iterable[Rule], label: str, *, can_reject: bool = False) -> list[str]:
    """`can_reject` is false in a bridge, which cannot send an error from its last hook."""
    lines = []
    for rule in rules:
        action = "drop" if rule.action == "reject" and not can_reject else str(rule.action)
        for match in _format_matches(rule):
            if rule.log:
                log = f'limit rate 5/second log prefix "slipway {label} {action}: "'
                lines.append(" ".join((*match, log)))
            lines.append(" ".join((*match, "goto refuse" if action == "reject" else action)))
    return lines


def _format_matches(rule: Rule) -> Iterator[list[str]]:
    """Yield the conditions: once, or once for each address family that the rule can match."""
    common = [f'iifname "{rule.interface}"'] if rule.interface else []
    if rule.protocol:
        common.append(f"meta l4proto {_PROTOCOLS.get(rule.protocol, rule.protocol)}")
    for key, numbers in (("sport", rule.source_ports), ("dport", rule.ports)):
        common += [f"th {key} {_format_set(_merge_ranges(numbers))}"] if numbers else []
    given = (("saddr", rule.source), ("daddr", rule.destination))
    sides = {key: _by_family(addresses) for key, addresses in given if addresses}
    if not sides:
        yield common
        return
    for family in ("ip", "ip6"):
        if all(family in found for found in sides.values()):
            yield [*(f"{family} {key} {found[family]}" for key, found in sides.items()), *common]


def _merge_ranges(ranges: Iterable[str]) -> list[str]:
    merged: list[list[int]] = []
    for low, high in sorted((int(x.split("-")[0]), int(x.split("-")[-1])) for x in ranges):
        if merged and low <= merged[-1][1]:
            merged[-1][1] = max(high, merged[-1][1])
        else:
            merged.append([low, high])
    return [str(low) if low == high else f"{low}-{high}" for low, high in merged]


def _by_family(addresses: Iterable[str]) -> dict[str, str]:
    """Return a set in nft's syntax for each family that has addresses."""
    networks = [ip_network(each) for each in addresses]
    found: dict[str, list[object]] = {
        "ip": [*collapse_addresses(x for x in networks if isinstance(x, IPv4Network))],
        "ip6": [*collapse_addresses(x for x in networks if isinstance(x, IPv6Network))],
    }
    return {family: _format_set(each) for family, each in found.items() if each}


def _format_set(elements: Iterable[object]) -> str:
    return f"{{ {', '.join(map(str, elements))} }}"
