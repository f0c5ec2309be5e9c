"""Plans the interfaces, rules and DHCP servers of a node's guest networks. Pure.

A network is a bridge of its name, which is changed in place so that its guests stay connected. A
VLAN reaches the node's bridge through three more interfaces:

    node's bridge -- PORT ==veth== PEER -- TAGGER (VLAN device) -- network's bridge

Unlike a VLAN device on the node's bridge, a port lets that bridge learn the guests' MAC addresses.
It also works alike for plain, VLAN-aware and Open vSwitch bridges.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from agent.core.command_plan import Command, command
from agent.core.template import render
from agent.network.guest_networks.links import Link
from agent.network.guest_networks.model import GuestNetwork
from agent.node.guest_interfaces import GROUP

OVS_KIND, OVS_MASTER = "openvswitch", "ovs-system"
DHCP_DIR = Path("/run/slipway/networks")


def find_obstacle(name: str, network: GuestNetwork, links: Mapping[str, Link]) -> str:
    """Return why a node with these interfaces cannot have a network, or ""."""
    others = {key: link for key, link in links.items() if not link.is_owned}
    if name in others:
        return f"the node has another interface named {name}"
    if network.bridge and others.get(network.bridge, Link()).kind not in ("bridge", OVS_KIND):
        return f"the node has no bridge {network.bridge}"
    for key, link in others.items():
        for address in link.addresses:
            if network.nat and network.nat.network.overlaps(address.network):
                return f"its subnet overlaps the address {address} of {key}"
    return ""


def name_uplink(name: str, network: GuestNetwork) -> tuple[str, str, str]:
    """Return the names of a VLAN's port, peer and tagger. No network can have such a name."""
    stem = f"sn_{_digest(f'{name} {network.bridge} {network.vlan}')[:5].hex()}"
    return f"{stem}p", f"{stem}q", f"{stem}t"


def plan_cleanup(networks: Mapping[str, GuestNetwork], links: Mapping[str, Link]) -> list[Command]:
    """Plan to remove what these networks do not need. A bridge with guests is only emptied."""
    ports = {name_uplink(name, x)[0] for name, x in networks.items() if x.vlan}
    busy, commands = list_busy_bridges(links), list[Command]()
    for name, link in links.items():
        if not link.is_owned:
            continue
        if link.kind == "veth" and name.endswith("p") and name not in ports:
            commands += _plan_delete_uplink(name, link)
        elif link.kind == "bridge" and name not in networks and name not in busy:
            commands.append(command("ip", "link", "delete", "dev", name))
        elif link.kind == "bridge":
            wanted = networks[name].nat if name in networks else None
            commands += [
                command("ip", "address", "delete", str(address), "dev", name)
                for address in link.addresses
                if address != wanted
            ]
    return commands


def list_busy_bridges(links: Mapping[str, Link]) -> frozenset[str]:
    """Return the networks' bridges that have guests as ports."""
    masters = {link.master for link in links.values() if not link.is_owned}
    return frozenset(name for name, link in links.items() if link.is_owned and name in masters)


def plan_network(name: str, network: GuestNetwork, links: Mapping[str, Link]) -> Iterator[Command]:
    """Plan the missing interfaces and addresses of a network that has no obstacle."""
    bridge = links.get(name)
    if bridge is None:
        # The gateway has the same MAC address on all nodes, so a migrated VM still reaches it.
        # With multicast snooping, all nodes would send IGMP reports from that address.
        mac = f"02:{_digest(name)[:5].hex(':')}"
        yield command(
            *("ip", "link", "add", "name", name, "address", mac, "group", str(GROUP)),
            *("type", "bridge", "mcast_snooping", "0"),
        )
    if bridge is None or not bridge.is_up:
        yield _plan_disable_ipv6(name)
    # The node must not answer for its own addresses in a VLAN.
    yield command("ip", "link", "set", "dev", name, "arp", "on" if network.nat else "off", "up")
    if network.nat and (bridge is None or network.nat not in bridge.addresses):
        yield command("ip", "address", "add", str(network.nat), "broadcast", "+", "dev", name)
    if network.nat:
        yield command("sysctl", "--quiet", "--write", "net.ipv4.ip_forward=1")
    if network.bridge:
        yield from _plan_uplink(name, network, network.bridge, links)


def has_uplink(name: str, network: GuestNetwork, links: Mapping[str, Link]) -> bool:
    """Return whether a VLAN network is connected to its bridge, which must exist."""
    port, _, tagger = (links.get(each, Link()) for each in name_uplink(name, network))
    parent = links[str(network.bridge)]
    master = OVS_MASTER if parent.kind == OVS_KIND else network.bridge
    # The port is brought up last, so it is up only in a complete uplink.
    return (port.master, port.mtu, port.is_up, tagger.master) == (master, parent.mtu, True, name)


def _plan_uplink(
    name: str, network: GuestNetwork, parent: str, links: Mapping[str, Link]
) -> Iterator[Command]:
    port, peer, tagger = name_uplink(name, network)
    is_ovs, mtu, vlan = links[parent].kind == OVS_KIND, links[parent].mtu, str(network.vlan)
    if has_uplink(name, network, links):
        return
    if found := links.get(port):
        yield from _plan_delete_uplink(port, found)
    common = ("group", str(GROUP), "mtu", str(mtu))
    # A bridge without a fixed MAC address takes the lowest of its ports.
    mac = f"fe:{_digest(port)[:5].hex(':')}"
    yield command(
        *("ip", "link", "add", "name", port, "address", mac, *common),
        *("type", "veth", "peer", "name", peer, *common),
    )
    yield command(
        *("ip", "link", "add", "link", peer, "name", tagger, *common, "type", "vlan", "id", vlan)
    )
    yield _plan_disable_ipv6(port, peer, tagger)
    yield command("ip", "link", "set", "dev", peer, "arp", "off", "up")
    yield command("ip", "link", "set", "dev", tagger, "master", name, "up")
    if is_ovs:
        # Open vSwitch remembers the port across a reboot.
        yield command(
            *("ovs-vsctl", "--timeout=30", "--if-exists", "del-port", port),
            *("--", "add-port", parent, port, f"trunks={vlan}"),
        )
    else:
        yield command("ip", "link", "set", "dev", port, "master", parent)
        # A bridge that is not VLAN-aware ignores these two settings.
        yield replace(command("bridge", "vlan", "delete", "dev", port, "vid", "1"), may_fail=True)
        yield command("bridge", "vlan", "add", "dev", port, "vid", vlan)
    yield command("ip", "link", "set", "dev", port, "up")


def _plan_delete_uplink(port: str, link: Link) -> Iterator[Command]:
    """The kernel deletes the peer and the tagger with the port."""
    if link.master == OVS_MASTER:
        yield command("ovs-vsctl", "--timeout=30", "--if-exists", "del-port", port)
    yield command("ip", "link", "delete", "dev", port)


def _plan_disable_ipv6(*names: str) -> Command:
    """Guests must not reach the node at a link-local address, or advertise routes to it."""
    settings = (f"net.ipv6.conf.{name}.disable_ipv6=1" for name in names)
    return command("sysctl", "--quiet", "--ignore", "--write", *settings)


def _digest(text: str) -> bytes:
    return hashlib.sha256(text.encode()).digest()


def render_rules(networks: Mapping[str, GuestNetwork]) -> str:
    """Return the script that replaces the networks' table."""
    nats = {name: network for name, network in networks.items() if network.nat}
    return render("agent/networks/rules.nft", names=list(networks), nats=nats, group=GROUP)


def render_dhcp_configuration(name: str, network: GuestNetwork) -> str:
    """Return dnsmasq's configuration for a NAT network. It leases the subnet's upper half."""
    assert network.nat
    subnet = network.nat.network
    first, last = subnet[subnet.num_addresses // 2], subnet[-2]
    return render("agent/networks/dnsmasq.conf", name=name, network=network, first=first, last=last)
