"""The operations on mappings, and the list of the devices that a node can give to guests."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator
from functools import partial
from typing import Annotated

from pydantic import ValidationError

from agent.configuration import Change, change_section, read_section
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import NodeName
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Request, operation
from agent.core.process import run
from agent.core.request_fields import Option
from agent.guest_model.container import ContainerConfig
from agent.guest_model.device_names import MappingName
from agent.guest_model.mappings import PARSERS, SECTION, DeviceMapping, MappingKind, Mappings
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.guests.devices import pci, usb
from agent.ownership.identity import read_all_definitions
from agent.ownership.keys import parse_guest_key

# The PCI classes of bridges, which no guest can get.
BRIDGE_CLASS = "0x06"


class MappingRequest(ChangeRequest):
    """Names a mapping."""

    name: MappingName


class SetMappingRequest(MappingRequest):
    """New devices for some nodes; an empty list removes a node. None leaves a value unchanged."""

    nodes: dict[NodeName, tuple[str, ...]] = {}
    description: Annotated[str | None, Option("notes about it", "TEXT")] = None


class CreateMappingRequest(SetMappingRequest):
    """A new mapping."""

    kind: MappingKind


class ListedMapping(LenientModel):
    """A mapping, and the guests that use it."""

    name: str
    kind: MappingKind
    nodes: dict[str, tuple[str, ...]]
    description: str
    guests: tuple[str, ...]


class NodeDevice(LenientModel):
    """A device of a node.

    Attributes:
        name: Its PCI address, or its USB port.
        obstacle: Why a VM cannot get it as a whole; empty if it can.
        mediated_types: How many more mediated devices of each type it can provide.
    """

    kind: MappingKind
    name: str
    ids: str
    description: str
    obstacle: str = ""
    iommu_group: str = ""
    mediated_types: dict[str, int] = {}


def _list_users() -> Iterator[tuple[str, str]]:
    for key, text in read_all_definitions().items():
        kind, name = parse_guest_key(key)
        if "slipway:host-devices" in text or kind == "container":
            parts = (Vm(text) if kind == "vm" else ContainerConfig(text)).parts
            yield from ((x.name, name) for x in parts if x.kind is DeviceKind.MAPPING)


@operation("mapping.list", role=Role.VIEWER, changes=False)
def list_mappings(_request: Request) -> tuple[ListedMapping, ...]:
    """List the mappings."""
    mappings = read_section(SECTION)
    users = sorted(set(_list_users())) if mappings else []
    return tuple(
        ListedMapping(name=name, guests=tuple(y for x, y in users if x == name), **dict(each))
        for name, each in sorted(mappings.items())
    )


@operation("mapping.create", role=Role.ADMINISTRATOR, changes=True)
def create_mapping(request: CreateMappingRequest) -> Change:
    """Create a mapping."""

    def edit(mappings: Mappings) -> Mappings:
        if request.name in mappings:
            raise SlipwayError(
                f"the mapping {request.name} already exists",
                hint=f"To change it, run: slipway mapping set {request.name} NODE=DEVICE",
                code=ErrorCode.CONFLICT,
                field="name",
            )
        return mappings | _change(DeviceMapping(kind=request.kind, nodes={}), request)

    return _commit(edit, request, "create")


@operation("mapping.set", role=Role.ADMINISTRATOR, changes=True)
def change_mapping(request: SetMappingRequest) -> Change:
    """Change a mapping. A running guest keeps its PCI devices and directories until it restarts."""
    return _commit(lambda x: x | _change(_find(x, request.name), request), request, "change")


@operation("mapping.delete", role=Role.ADMINISTRATOR, changes=True)
def delete_mapping(request: MappingRequest) -> Change:
    """Delete a mapping that no guest uses."""
    if users := sorted({guest for name, guest in _list_users() if name == request.name}):
        message = f"these guests use the mapping {request.name}: {', '.join(users)}"
        raise SlipwayError(message, code=ErrorCode.CONFLICT)

    def edit(mappings: Mappings) -> Mappings:
        _find(mappings, request.name)
        return {name: each for name, each in mappings.items() if name != request.name}

    return _commit(edit, request, "delete")


def _commit(edit: Callable[[Mappings], Mappings], request: MappingRequest, verb: str) -> Change:
    summary = f"{verb} the mapping {request.name}"
    return change_section(SECTION, edit, dry_run=request.dry_run, summary=summary)


def _find(mappings: Mappings, name: str) -> DeviceMapping:
    if name not in mappings:
        hint = "To list the mappings, run: slipway mapping list"
        raise SlipwayError(f"there is no mapping {name}", hint=hint, code=ErrorCode.NOT_FOUND)
    return mappings[name]


def _change(old: DeviceMapping, request: SetMappingRequest) -> Mappings:
    description = old.description if request.description is None else request.description
    try:
        given = {node: tuple(map(PARSERS[old.kind], x)) for node, x in request.nodes.items()}
        nodes = {node: names for node, names in sorted((old.nodes | given).items()) if names}
        return {request.name: DeviceMapping(kind=old.kind, nodes=nodes, description=description)}
    except ValueError as error:
        reason = error.errors()[0]["msg"] if isinstance(error, ValidationError) else str(error)
        reason = reason.removeprefix("Value error, ")
        raise SlipwayError(reason, code=ErrorCode.INVALID, field="nodes") from None


@operation("node.devices", role=Role.ADMINISTRATOR, changes=False)
def list_node_devices(_request: Request) -> tuple[NodeDevice, ...]:
    """List this node's PCI and USB devices, with the reason why a VM cannot get each."""
    plugged = (
        NodeDevice(
            kind="usb",
            name=each.port,
            ids=each.ids,
            description=each.description,
            obstacle=_find_obstacle(partial(usb.check_unused_by_node, each)),
        )
        for each in usb.list_usb_devices()
    )
    return *_list_pci_devices(), *plugged


def _list_pci_devices() -> Iterator[NodeDevice]:
    rows = map(shlex.split, run(["lspci", "-D", "-mm"], check=False).stdout.splitlines())
    names = {row[0]: " ".join(row[2:4]) for row in rows}
    for folder in sorted(pci.get_device_folder().glob("*")):
        address, group = folder.name, folder / "iommu_group"
        if not (folder / "class").read_text().startswith(BRIDGE_CLASS):
            functions = pci.resolve_addresses(address.rpartition(".")[0])
            yield NodeDevice(
                kind="pci",
                name=address,
                ids=":".join((folder / x).read_text().strip()[2:] for x in ("vendor", "device")),
                description=names.get(address, ""),
                obstacle=_find_obstacle(partial(pci.check_passthrough, address, functions)),
                iommu_group=group.resolve().name if group.exists() else "",
                mediated_types=pci.list_mediated_types(address),
            )


def _find_obstacle(check: Callable[[], None]) -> str:
    try:
        check()
    except SlipwayError as error:
        return error.message
    return ""
