"""A node's network interfaces. As in Proxmox VE, changes are pending until a reload."""

from __future__ import annotations

import hashlib
from contextlib import suppress
from http import HTTPStatus
from typing import Literal

from pydantic import Field
from pydantic_core import to_json

from agent.api.errors import ApiError, invalid
from agent.api.inventory import rows
from agent.api.inventory.rows import Row
from agent.api.network_options import KINDS, InterfaceOptions, format_settings, translate_options
from agent.api.parameters import NodeParameters
from agent.api.routing import Document, client_address, route
from agent.api.spellings.texts import merge_texts, read_texts, write_texts
from agent.api.tasks import start_task
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.monitoring.inventory.node.operations import list_interfaces
from agent.network.node import operations
from agent.network.node.description import NIC
from agent.network.node.model import Interface
from agent.runtime.dispatch.router import call

NETWORK = "/nodes/{node}/network"
BRIDGES = ("bridge", "OVSBridge")
# Marks an interface to which a client gave no MTU. Terraform refuses a reply that has one.
NO_MTU = "no-mtu"


class NetworkParameters(NodeParameters):
    """Selects a node's interfaces."""

    type: (
        Literal["any_bridge", "any_local_bridge", "bridge", "bond", "eth", "vlan"]
        | Literal["OVSBridge", "OVSBond", "OVSPort", "OVSIntPort"]
        | None
    ) = Field(None, description="List only interfaces of this type.")


class InterfaceParameters(NodeParameters):
    """Names an interface."""

    iface: str = Field(max_length=15, description="The interface's name.")


class ChangeParameters(InterfaceParameters, InterfaceOptions):
    """An interface and its options."""


@route("GET", NETWORK)
def list_node_interfaces(params: NetworkParameters) -> list[Row] | Document:
    """List a node's network interfaces, with their pending changes."""
    wanted = BRIDGES if params.type in ("any_bridge", "any_local_bridge") else (params.type,)
    found, changes = _read_rows(params.node)
    found = [x for x in found if not params.type or x["type"] in wanted]
    # Ansible applies or reverts nothing unless this key is present.
    return Document(to_json({"data": found, "changes": changes})) if changes else found


@route("GET", NETWORK + "/{iface}")
def read_node_interface(params: InterfaceParameters) -> Row:
    """Return one network interface."""
    for row in _read_rows(params.node)[0]:
        if row["iface"] == params.iface:
            return row
    raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"interface {params.iface} does not exist")


@route("POST", NETWORK, Role.ADMINISTRATOR)
def create_interface(params: ChangeParameters) -> None:
    """Create a bridge, bond or VLAN at the next reload."""
    if KINDS[params.type] == "nic":
        return change_interface(params)
    _check_switch(params)
    values = translate_options(params, Interface(kind=KINDS[params.type]))
    request = operations.CreateRequest(name=params.iface, kind=KINDS[params.type], **values)
    call(operations.create_interface, request, params.node)
    _finish(params, {NO_MTU: "1"})


@route("PUT", NETWORK + "/{iface}", Role.ADMINISTRATOR)
def change_interface(params: ChangeParameters) -> None:
    """Change an interface at the next reload."""
    old = _read_settings(params.node).get(params.iface)
    if old and old.kind != KINDS[params.type]:
        raise invalid("type", "the type of an interface cannot change")
    _check_switch(params)
    request = operations.SetRequest(name=params.iface, **translate_options(params, old or NIC))
    call(operations.set_interface, request, params.node)
    _finish(params, read_texts("interface").get(_make_key(params.node, params.iface), {}))


@route("DELETE", NETWORK + "/{iface}", Role.ADMINISTRATOR)
def delete_interface(params: InterfaceParameters) -> None:
    """Delete an interface at the next reload."""
    call(operations.delete_interface, operations.InterfaceRequest(name=params.iface), params.node)
    _move_to_switch(params, "")
    write_texts("interface", _make_key(params.node, params.iface), {})


@route("PUT", NETWORK, Role.ADMINISTRATOR)
def reload_network(params: NodeParameters) -> str:
    """Apply the pending changes, and revert them if they cut the node off."""
    request = operations.ApplyRequest(unattended=True, client=client_address.get() or None)
    return start_task("srvreload", "networking", params.node, [(operations.apply_changes, request)])


@route("DELETE", NETWORK, Role.ADMINISTRATOR)
def revert_network(params: NodeParameters) -> None:
    """Discard the pending changes."""
    call(operations.revert_changes, Request(), params.node)


def _read_settings(node: str) -> dict[str, Interface]:
    return call(operations.read_network, Request(), node).interfaces


def _read_rows(node: str) -> tuple[list[Row], str]:
    """Return the interfaces, and the pending changes as text."""
    changes = ""
    found = {x.name: rows.format_interface(x) for x in call(list_interfaces, Request(), node)}
    # An adopted host reports only its state.
    with suppress(SlipwayError):
        network = call(operations.read_network, Request(), node)
        found = {
            x: y for x, y in found.items() if x in network.interfaces or x not in network.changed
        }
        changes, texts = "\n".join(network.difference), read_texts("interface")
        for name, each in network.interfaces.items():
            is_changed = name in network.changed
            row = format_settings(name, network.interfaces, found.get(name, {}), is_changed)
            found[name] = row | texts.get(_make_key(node, name), {})
            if found[name].pop(NO_MTU, "") and not each.mtu:
                del found[name]["mtu"]
    return [found[name] for name in sorted(found)], changes


def _check_switch(params: ChangeParameters) -> None:
    name = params.ovs_bridge
    if name and _read_settings(params.node).get(name, NIC).kind != "ovs-bridge":
        raise invalid("ovs_bridge", "the node has no such Open vSwitch bridge")


def _finish(params: ChangeParameters, texts: dict[str, str]) -> None:
    if params.ovs_bridge and params.type != "OVSIntPort":
        _move_to_switch(params, params.ovs_bridge)
    texts = merge_texts(texts, {"comments": params.comments}, params.delete)
    if params.mtu or "mtu" in params.delete:
        texts = {x: y for x, y in texts.items() if x != NO_MTU} | (
            {} if params.mtu else {NO_MTU: "1"}
        )
    write_texts("interface", _make_key(params.node, params.iface), texts)


def _move_to_switch(params: InterfaceParameters, bridge: str) -> None:
    """In Proxmox VE, a port of Open vSwitch names its bridge."""
    for name, each in _read_settings(params.node).items():
        if each.kind == "ovs-bridge" and (params.iface in each.lower) != (name == bridge):
            ports = [x for x in each.lower if x != params.iface] + [params.iface] * (name == bridge)
            call(
                operations.set_interface, operations.SetRequest(name=name, ports=ports), params.node
            )


def _make_key(node: str, name: str) -> str:
    return hashlib.sha256(f"{node}/{name}".encode()).hexdigest()[:16]
