"""The cluster's virtual IP, which Pacemaker assigns to one member at a time.

Like every Pacemaker resource it requires fencing. Otherwise an isolated member would keep the
address while another member takes it over.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address, ip_interface
from xml.etree import ElementTree

from agent.cluster.network.links import Addresses, Interface
from agent.cluster.pacemaker import crm_mon
from agent.cluster.pacemaker.cib import parse_nvpairs
from agent.cluster.pacemaker.guard import plan_pcs_cib_write
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.status import ClusterState
from agent.core.command_plan import Command
from agent.core.errors import SlipwayError

RESOURCE = "slipway-address"
MONITOR_SECONDS = 10


@dataclass(frozen=True)
class VirtualIp:
    """The configured virtual IP, such as "192.0.2.9/24"."""

    address: str
    prefix: str

    def __str__(self) -> str:
        return f"{self.address}/{self.prefix}"


def parse_virtual_ip(text: str) -> Interface:
    """Parse an IP address with its prefix length. Raises SlipwayError."""
    with suppress(ValueError):
        if "/" in text:
            return ip_interface(text)
    raise SlipwayError(
        f"{text} is not an IP address with a prefix length",
        hint="for example 192.0.2.9/24",
        field="address",
    )


def check_virtual_ip(wanted: Interface, state: ClusterState, own: Addresses) -> None:
    """Raise SlipwayError if the cluster cannot use this virtual IP.

    `own` holds this node's addresses by interface.
    """
    if not state.ha:
        raise SlipwayError(
            "a virtual IP requires fencing, or two nodes could hold it at once",
            where=str(wanted),
            hint=state.why_off,
        )
    for member in state.members:
        if wanted.ip in map(ip_address, member.addresses):
            raise SlipwayError(
                f"it is an address of {member.name}", where=str(wanted), field="address"
            )
    networks = {one.network for link in own.values() for one in link}
    if wanted.network not in networks:
        known = ", ".join(sorted(str(each) for each in networks if not each.is_loopback))
        raise SlipwayError(
            "this node has no interface in that network",
            where=str(wanted),
            hint=f"its networks are: {known}",
            field="address",
        )


def plan_set(wanted: Interface, current: VirtualIp | None) -> tuple[Command, ...]:
    """Plan to create the virtual IP, or to change the existing one."""
    words = [f"ip={wanted.ip}", f"cidr_netmask={wanted.network.prefixlen}"]
    if wanted.version == 6:
        # Otherwise the node's own connections come from it, and hang when it moves.
        words.append("preferred_lft=0")
    if current is not None:
        return (plan_pcs_cib_write("resource", "update", RESOURCE, *words),)
    monitor_options = ("op", "monitor", f"interval={MONITOR_SECONDS}s")
    kind = "ocf:heartbeat:IPaddr2"
    return (plan_pcs_cib_write("resource", "create", RESOURCE, kind, *words, *monitor_options),)


def plan_remove(current: VirtualIp | None) -> tuple[Command, ...]:
    """Plan to delete the virtual IP. Raises SlipwayError if there is none."""
    if current is None:
        raise SlipwayError("the cluster has no virtual IP")
    return (plan_pcs_cib_write("resource", "delete", RESOURCE),)


def read_virtual_ip(cluster: ClusterSnapshot) -> VirtualIp | None:
    """Return the configured virtual IP, if any. Raises CommandFailed if Pacemaker is down."""
    return _find_in(cluster.get_section("resources"))


def find_virtual_ip(xml: str) -> VirtualIp | None:
    """Find the virtual IP in the XML of the CIB's resources."""
    return _find_in(ElementTree.fromstring(xml))


def _find_in(resources: ElementTree.Element) -> VirtualIp | None:
    for primitive in resources.iter("primitive"):
        if primitive.get("id") == RESOURCE:
            attributes = parse_nvpairs(primitive, "instance_attributes")
            return VirtualIp(attributes.get("ip", ""), attributes.get("cidr_netmask", ""))
    return None


def find_holder(status: ElementTree.Element) -> str:
    """Find the member that holds the virtual IP in crm_mon's XML."""
    seen = crm_mon.parse_resources(status)
    return next((each.node for each in seen if each.id == RESOURCE and each.active), "")
