"""Renders the baseline's nftables tables. Pure.

The rules are the same for all guests, and recognize their ports by the names that libvirt and LXC
give them. Only a port that needs more is known individually, as an element of some sets.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from agent.core import ports
from agent.core.model import LenientModel
from agent.core.template import render
from agent.guest_model.port_policy import ANY, PortPolicy, format_vlan_range, list_vlan_ranges
from agent.node.guest_interfaces import NAT_INTERFACES, PORT_PREFIXES

TABLE = "slipway_baseline"
# Docker and Podman enable forwarding too, and have their own rules.
_CONTAINER_BRIDGES = ("docker*", "br-*", "podman*")


class Port(LenientModel):
    """The node's end of a guest's NIC.

    Attributes:
        index: Its interface index. Unlike a name, an index is not given to the next guest.
        vlan: The VLAN of its untagged frames, or 0.
    """

    index: int
    name: str
    is_on_ovs: bool = False
    vlan: int = 0
    policy: PortPolicy = PortPolicy()

    @property
    def is_ordinary(self) -> bool:
        """Whether the common rules are all that it needs."""
        is_known = self.name.startswith(PORT_PREFIXES) and not self.is_on_ovs
        return is_known and self.policy == PortPolicy()


@dataclass(frozen=True)
class Site:
    """What the rules protect.

    Attributes:
        addresses, macs: Those of the members, and the virtual IP.
        further_ports: The TCP ports that members have open besides the usual ones.
        isolated_bridges: They connect only guests, which may therefore use any address.
        routed_bridges: Those of the libvirt networks that ask for forwarding.
        routed_families: The administrator has made the node a router for these: "ipv4", "ipv6".
    """

    addresses: Collection[str] = ()
    macs: Collection[str] = ()
    has_ceph: bool = False
    isolated_bridges: Collection[str] = ()
    routed_bridges: Collection[str] = ()
    routed_families: Collection[str] = ()
    further_ports: Collection[int | str] = ()


def render_tables(site: Site, known: Sequence[Port] = ()) -> str:
    """Render the script that replaces all tables."""
    # Without Ceph, other programs may use its large range.
    purposes = ("cluster", "DRBD", *(("Ceph",) if site.has_ceph else ()))
    bridges = (*_CONTAINER_BRIDGES, *site.routed_bridges)
    return render(
        "agent/firewall/baseline.nft",
        table=TABLE,
        site=site,
        addresses={
            "ip": sorted(x for x in site.addresses if ":" not in x),
            "ip6": sorted(x for x in site.addresses if ":" in x),
        },
        tcp=[*(x for each in purposes for x in ports.RESERVED["tcp", each]), *site.further_ports],
        udp=ports.RESERVED["udp", "cluster"],
        prefixes=PORT_PREFIXES,
        nat_interfaces=NAT_INTERFACES,
        routed=(*NAT_INTERFACES, *(f'name "{name}"' for name in bridges)),
    ) + render_ports(known)


def render_ports(new: Sequence[Port]) -> str:
    """Render the additions to the tables for ports that they do not have yet."""
    lines = []
    for port in new:
        family, policy = "netdev" if port.is_on_ovs else "bridge", port.policy
        vlans = map(format_vlan_range, list_vlan_ranges(policy.trunks))
        elements: dict[str, Sequence[object]] = {
            "guests": [port.index],
            "any_vlan": [port.index] * (policy.trunks == ANY),
            "vlans": [f"{port.index} . {each}" for each in vlans],
            "routers": [port.index] * (policy.guard == "router"),
            "unguarded": [port.index] * (policy.guard == "off"),
        }
        for name, values in elements.items():
            listed = ", ".join(map(str, values))
            lines += [f"add element {family} {TABLE} {name} {{ {listed} }}"] if listed else []
        # The hooks of bridges do not see the frames of Open vSwitch.
        for hook in ("ingress", "egress") if port.is_on_ovs else ():
            chain = f"netdev {TABLE} {hook}_{port.index}"
            base = f'type filter hook {hook} device "{port.name}" priority filter'
            lines += [f"add chain {chain} {{ {base}; }}", f"add rule {chain} goto {hook}_guest"]
    return "".join(f"{line}\n" for line in lines)
