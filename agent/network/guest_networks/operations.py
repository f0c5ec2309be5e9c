"""The operations of `slipway network`."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from ipaddress import IPv4Address
from typing import Annotated, Any

from pydantic import TypeAdapter, ValidationError

from agent.access.scopes import SHARED
from agent.cluster.names import local_node_name
from agent.configuration import change_section, read_local_section, read_section
from agent.core.caller import Role
from agent.core.cli_options import split_unless_empty
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, operation
from agent.core.request_fields import Option
from agent.guest_model.lxc.query import is_vlan_aware, list_bridges
from agent.network.guest_networks.apply import apply_networks
from agent.network.guest_networks.links import read_links
from agent.network.guest_networks.model import (
    GuestNetwork,
    GuestNetworks,
    MacAddress,
    NetworkName,
    Protocol,
)
from agent.network.guest_networks.needs import NodeNetworks
from agent.network.guest_networks.plan import find_obstacle
from agent.network.guest_networks.ports import reattach_ports
from agent.network.guest_networks.section import SECTION, Networks
from agent.node import hypervisor
from agent.node.ovs import query as ovs


class NetworkRequest(ChangeRequest):
    """A guest network."""

    name: NetworkName


class SettingsRequest(NetworkRequest):
    """Values for the fields of GuestNetwork; None leaves one unchanged."""

    vlan: Annotated[int | None, Option("VLAN ID, from 2 to 4094", "ID")] = None
    bridge: Annotated[str | None, Option("the nodes' bridge that carries the VLAN", "BRIDGE")] = (
        None
    )
    nat: Annotated[
        str | None, Option("gateway and subnet, such as 10.10.0.1/24", "ADDRESS/PREFIX")
    ] = None
    dhcp: Annotated[
        bool | None, Option("lease the upper half of the NAT subnet to guests; a new network does")
    ] = None
    nodes: Annotated[
        tuple[str, ...] | None,
        Option("limit the network to these nodes; '' means all", "NODE", parse=split_unless_empty),
    ] = None

    def dump_settings(self) -> dict[str, Any]:
        """Return the values that were given."""
        return self.model_dump(exclude={"name", "dry_run"}, exclude_none=True)


class PortRequest(NetworkRequest):
    """A forwarded port of the nodes."""

    port: int
    protocol: Protocol = "tcp"


class ForwardRequest(PortRequest):
    """A port of the nodes, and the guest's ADDRESS:PORT to which it leads."""

    to: str


class MacRequest(NetworkRequest):
    """The MAC address of a reservation."""

    mac: MacAddress


class ReservationRequest(MacRequest):
    """The address that DHCP gives to a MAC address."""

    address: IPv4Address


class NetworkList(LenientModel):
    """The guest networks by name."""

    networks: dict[str, GuestNetwork]


@operation("network.list", role=Role.VIEWER, changes=False)
def list_networks(_request: Request) -> NetworkList:
    """Return the guest networks of all nodes."""
    return NetworkList(networks=dict(sorted(read_section(SECTION).items())))


@operation("network.available", role=Role.VIEWER, changes=False, scope=SHARED)
def read_node_networks(_request: Request) -> NodeNetworks:
    """Return the bridges and libvirt networks to which guests can connect on this node."""
    bridges = list_bridges()
    return NodeNetworks(
        bridges=frozenset(bridges),
        vlan_aware=frozenset(filter(is_vlan_aware, bridges)),
        open_vswitch=ovs.list_bridges(),
        libvirt=hypervisor.list_active_networks(),
    )


@operation("network.apply", role=Role.ADMINISTRATOR, changes=True)
def apply_local_networks(_request: Request) -> Plan:
    """Create or repair this node's guest networks."""
    problems = apply_networks(lambda: read_local_section(SECTION), local_node_name())
    reattach_ports()
    if problems:
        raise SlipwayError("\n".join(problems), hint="See: slipway network list")
    return Plan()


@operation("network.add", role=Role.ADMINISTRATOR, changes=True)
def add_network(request: SettingsRequest) -> Plan:
    """Add a guest network."""

    def add(old: Networks) -> Networks:
        if request.name in old:
            raise SlipwayError(
                f"the network {request.name} already exists",
                hint=f"To change it, run: slipway network set {request.name}",
                code=ErrorCode.CONFLICT,
                field="name",
            )
        return _check_possible_here(request, _with_network(old, request, request.dump_settings()))

    return _change(request, "add", add)


@operation("network.set", role=Role.ADMINISTRATOR, changes=True)
def change_network(request: SettingsRequest) -> Plan:
    """Change a guest network. Its guests stay connected."""

    def change(old: Networks) -> Networks:
        values = _find(old, request).model_dump() | request.dump_settings()
        return _check_possible_here(request, _with_network(old, request, values))

    return _change(request, "change", change)


@operation("network.remove", role=Role.ADMINISTRATOR, changes=True)
def remove_network(request: NetworkRequest) -> Plan:
    """Remove a guest network that no guest uses."""

    def remove(old: Networks) -> Networks:
        _find(old, request)
        return {name: network for name, network in old.items() if name != request.name}

    return _change(request, "remove", remove)


@operation("network.forward.add", role=Role.ADMINISTRATOR, changes=True)
def add_forward(request: ForwardRequest) -> Plan:
    """Forward a port of the nodes to a guest in a NAT network."""
    new = request.model_dump(include={"protocol", "port", "to"})
    return _edit(request, lambda network: {"forwards": (*network.forwards, new)})


@operation("network.forward.remove", role=Role.ADMINISTRATOR, changes=True)
def remove_forward(request: PortRequest) -> Plan:
    """Stop forwarding a port. Established connections continue."""
    source = f"{request.port}/{request.protocol}"

    def remove(network: GuestNetwork) -> dict[str, Any]:
        if all(each.source != source for each in network.forwards):
            raise _not_found(f"the network {request.name} does not forward port {source}")
        return {"forwards": [each for each in network.forwards if each.source != source]}

    return _edit(request, remove)


@operation("network.reservation.add", role=Role.ADMINISTRATOR, changes=True)
def add_reservation(request: ReservationRequest) -> Plan:
    """Reserve an address for a MAC address, in place of any earlier reservation for it."""
    new = {request.mac: request.address}
    return _edit(request, lambda network: {"reservations": network.reservations | new})


@operation("network.reservation.remove", role=Role.ADMINISTRATOR, changes=True)
def remove_reservation(request: MacRequest) -> Plan:
    """Remove the reservation of a MAC address."""

    def remove(network: GuestNetwork) -> dict[str, Any]:
        kept = dict(network.reservations)
        if kept.pop(request.mac, None) is None:
            raise _not_found(f"the network {request.name} has no reservation for {request.mac}")
        return {"reservations": kept}

    return _edit(request, remove)


def _edit(request: NetworkRequest, edit: Callable[[GuestNetwork], dict[str, Any]]) -> Plan:
    """Give the request's network the values that `edit` returns for it."""

    def change(old: Networks) -> Networks:
        network = _find(old, request)
        return _with_network(old, request, network.model_dump() | edit(network))

    return _change(request, "change", change)


def _change(request: NetworkRequest, verb: str, edit: Callable[[Networks], Networks]) -> Plan:
    summary = f"{verb} the network {request.name}"
    change = change_section(SECTION, edit, dry_run=request.dry_run, summary=summary)
    return Plan(commands=change.commands)


def _find(networks: Networks, request: NetworkRequest) -> GuestNetwork:
    if request.name not in networks:
        raise _not_found(f"there is no guest network {request.name}")
    return networks[request.name]


def _not_found(message: str) -> SlipwayError:
    return SlipwayError(message, hint="See: slipway network list", code=ErrorCode.NOT_FOUND)


def _with_network(old: Networks, request: NetworkRequest, values: Mapping[str, Any]) -> Networks:
    try:
        return TypeAdapter(GuestNetworks).validate_python({**old, request.name: values})
    except ValidationError as error:
        first = error.errors()[0]
        where = " ".join(part for part in first["loc"] if isinstance(part, str))
        field = ".".join(map(str, first["loc"][1:]))
        reason = first["msg"].removeprefix("Value error, ")
        raise SlipwayError(
            reason, where=where or None, code=ErrorCode.INVALID, field=field
        ) from None


def _check_possible_here(request: NetworkRequest, networks: Networks) -> Networks:
    """Reject a mistake at once. The other nodes report theirs in `slipway config status`."""
    network, own = networks[request.name], local_node_name()
    if network.is_on(own) and (obstacle := find_obstacle(request.name, network, read_links())):
        raise SlipwayError(
            f"{own} cannot have the network {request.name}: {obstacle}",
            hint="Choose other settings, or limit the network to other nodes with --nodes.",
            code=ErrorCode.CONFLICT,
        )
    return networks
