"""The address of the cluster's page: Pacemaker gives it to one member after the other.

It needs fencing, as everything that Pacemaker runs: without, a member that is only cut off would
keep the address while another takes it.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address, ip_interface
from xml.etree import ElementTree

from agent.cluster.network.links import Addresses, Interface
from agent.cluster.pacemaker import monitor
from agent.cluster.pacemaker.cib import section, values
from agent.cluster.pacemaker.guard import pcs_change
from agent.cluster.status import ClusterState
from agent.core.commands import Command
from agent.core.errors import SlipwayError

RESOURCE = "slipway-address"
# Seconds between two looks whether the address is still there.
MONITOR_SECONDS = 10


@dataclass(frozen=True)
class Address:
    """The cluster's address as it is set: "192.0.2.9/24"."""

    address: str
    prefix: str

    def __str__(self) -> str:
        return f"{self.address}/{self.prefix}"


def parse(text: str) -> Interface:
    """An address with its prefix. Raises SlipwayError."""
    with suppress(ValueError):
        if "/" in text:
            return ip_interface(text)
    raise SlipwayError(f"{text} is no address with its prefix", hint="such as 192.0.2.9/24")


def check(wanted: Interface, state: ClusterState, own: Addresses) -> None:
    """Raises SlipwayError that says why the cluster cannot have this address.

    state: of the cluster; own: addresses of this node, by interface.
    """
    if not state.ha:
        raise SlipwayError(
            "the address needs fencing, or two nodes could have it at once",
            where=str(wanted),
            hint=state.why_off,
        )
    for member in state.members:
        if wanted.ip in map(ip_address, member.addresses):
            raise SlipwayError(f"it is an address of {member.name}", where=str(wanted))
    networks = {one.network for link in own.values() for one in link}
    if wanted.network not in networks:
        known = ", ".join(sorted(str(each) for each in networks if not each.is_loopback))
        raise SlipwayError(
            "this node is in no such network", where=str(wanted), hint=f"it is in: {known}"
        )


def plan_set(wanted: Interface, current: Address | None) -> tuple[Command, ...]:
    """What gives the cluster this address, or another instead of the one it has."""
    words = (f"ip={wanted.ip}", f"cidr_netmask={wanted.network.prefixlen}")
    if current is not None:
        return (pcs_change("resource", "update", RESOURCE, *words),)
    looks = ("op", "monitor", f"interval={MONITOR_SECONDS}s")
    kind = "ocf:heartbeat:IPaddr2"
    return (pcs_change("resource", "create", RESOURCE, kind, *words, *looks),)


def plan_remove(current: Address | None) -> tuple[Command, ...]:
    """What takes the address away. Raises SlipwayError when there is none."""
    if current is None:
        raise SlipwayError("the cluster has no address of its own")
    return (pcs_change("resource", "delete", RESOURCE),)


def read() -> Address | None:
    """The address that is set, if any. Raises CommandFailed where the cluster does not run."""
    return _among(section("resources"))


def find(xml: str) -> Address | None:
    """The address in the CIB's resources."""
    return _among(ElementTree.fromstring(xml))


def _among(resources: ElementTree.Element) -> Address | None:
    for primitive in resources.iter("primitive"):
        if primitive.get("id") == RESOURCE:
            said = values(primitive, "instance_attributes")
            return Address(said.get("ip", ""), said.get("cidr_netmask", ""))
    return None


def holder() -> str:
    """The member that has the address now, empty when none has. Raises CommandFailed."""
    return find_holder(monitor.query())


def find_holder(xml: str) -> str:
    """The same from crm_mon's XML."""
    seen = monitor.resources(ElementTree.fromstring(xml))
    return next((each.node for each in seen if each.id == RESOURCE and each.active), "")
