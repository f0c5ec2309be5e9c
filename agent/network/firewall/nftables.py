"""Renders the nftables tables of the node and of its guests. Pure.

Only validated addresses, numbers and interface names reach nftables. Comments are left out, and
guests' names are percent-encoded.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from ipaddress import IPv4Network, IPv6Address, IPv6Network, collapse_addresses, ip_network
from itertools import product
from math import prod
from urllib.parse import quote

from agent.cluster.network.firewall import TCP as CLUSTER_PORTS
from agent.core import ports
from agent.core.model import LenientModel
from agent.core.template import render
from agent.network.firewall.model import FirewallConfig, GuestFirewall, Rule
from agent.network.firewall.rules import (
    expand_addresses,
    list_forwarding_rules,
    list_guest_rules,
    list_node_rules,
)
from agent.node.guest_interfaces import GROUP, NAT_INTERFACES

NODE_TABLE, GUEST_TABLE = "inet slipway_node", "bridge slipway_guests"
# Connection state does not migrate, so a VM's open TCP connections are adopted for this long.
ADOPTION_SECONDS = 300
_PROTOCOLS = {
    "icmp": ("1", "58"),
    "gre": ("47",),
    "esp": ("50",),
    "vrrp": ("112",),
    "ospf": ("89",),
}
# Each anonymous set in a table slows down later additions, so short lists become several rules.
MAX_EXPANDED_RULES = 12
# What a packet is compared with, and the values of which one must match.
_Condition = tuple[str, Sequence[str]]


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
        previous_ports=_format_set(ports.RESERVED["tcp", "the previous release"]),
        ceph_mark=ports.CEPH_MARK,
        ntp=ports.NTP,
        networks_group=GROUP,
        nat_interfaces=NAT_INTERFACES,
        forwarding=map(
            _match_original,
            _format_rules(list_forwarding_rules(settings, node), "node", can_reject=True),
        ),
        rules=_format_rules(list_node_rules(settings, node), "node", can_reject=True),
    )


def _match_original(line: str) -> str:
    """Make a rule match the address and port to which a forwarded connection was made."""
    return line.replace("ip daddr", "ct original ip daddr").replace(
        "th dport", "ct original proto-dst"
    )


def render_guest_table(config: FirewallConfig, guest_ports: Iterable[GuestPort]) -> str:
    """Render the table for the ports of filtered guests. Without such ports, it is deleted."""
    chains = render_guest_chains(config, guest_ports)
    sets = {name: _by_family(each.addresses) for name, each in config.address_set.items() if chains}
    return render("agent/firewall/guests.nft", table=GUEST_TABLE, sets=sets, chains=chains)


def render_guest_chains(config: FirewallConfig, guest_ports: Iterable[GuestPort]) -> str:
    """Render the additions to that table for some ports. They replace those ports' chains."""
    guests = config.filtered_guests
    described = [
        _describe_port(config, guests[port.guest], port)
        for port in guest_ports
        if port.guest in guests and port.nic not in guests[port.guest].unfiltered_nics
    ]
    return render("agent/firewall/ports.nft", table=GUEST_TABLE, ports=described)


def _describe_port(
    settings: FirewallConfig, guest: GuestFirewall, port: GuestPort
) -> dict[str, object]:
    rules = list_guest_rules(settings, guest, port.nic, named_sets=True)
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
    common: list[_Condition] = [("iifname", [f'"{rule.interface}"'])] if rule.interface else []
    if rule.protocol:
        common.append(("meta l4proto", _PROTOCOLS.get(rule.protocol, (rule.protocol,))))
    for key, numbers in (("sport", rule.source_ports), ("dport", rule.ports)):
        common += [(f"th {key}", _merge_ranges(numbers))] if numbers else []
    given = (("saddr", rule.source), ("daddr", rule.destination))
    sides = [(key, addresses) for key, addresses in given if addresses]
    if not sides:
        yield from _expand(common)
        return
    for family in ("ip", "ip6"):
        for matches in product(*(_list_alternatives(family, *side) for side in sides)):
            yield from _expand([*matches, *common])


def _expand(conditions: Sequence[_Condition]) -> Iterator[list[str]]:
    if prod(len(values) for _, values in conditions) > MAX_EXPANDED_RULES:
        conditions = [(key, [_format_set(x)] if x[1:] else x) for key, x in conditions]
    return map(list, product(*([f"{key} {x}" for x in values] for key, values in conditions)))


def _list_alternatives(family: str, key: str, words: Sequence[str]) -> list[_Condition]:
    """Return a match for each named set, and one for the other addresses."""
    plain = _collapse(word for word in words if word[0] != "@")[family]
    named = ([f"@{family}_{word[1:]}"] for word in dict.fromkeys(words) if word[0] == "@")
    return [(f"{family} {key}", each) for each in (plain, *named) if each]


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
    return {family: _format_set(each) for family, each in _collapse(addresses).items() if each}


def _collapse(addresses: Iterable[str]) -> dict[str, list[str]]:
    networks = [ip_network(each) for each in addresses]
    return {
        "ip": [*map(str, collapse_addresses(x for x in networks if isinstance(x, IPv4Network)))],
        "ip6": [*map(str, collapse_addresses(x for x in networks if isinstance(x, IPv6Network)))],
    }


def _format_set(elements: Iterable[object]) -> str:
    return f"{{ {', '.join(map(str, elements))} }}"
