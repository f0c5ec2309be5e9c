"""The routes below /cluster/mapping. An entry's spelling is its text, under its node's name."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from http import HTTPStatus
from typing import Annotated, Literal

from pydantic import BeforeValidator, Field

from agent.api.errors import ApiError, invalid
from agent.api.guest_config import blaming
from agent.api.notices import NoEffect, report_no_effect
from agent.api.parameters import Flag, NodeName, Parameters, Words
from agent.api.properties import format_properties, parse_properties
from agent.api.routing import route
from agent.api.spellings.texts import check_deletable, read_texts, write_texts
from agent.core.caller import Role
from agent.core.operation import Request
from agent.guest_model.device_names import USB_IDS, MappingName
from agent.guest_model.mappings import PARSERS, MappingKind
from agent.guests.devices import operations
from agent.guests.devices.operations import ListedMapping
from agent.runtime.dispatch.router import call

PATH = "/cluster/mapping/{type:pci|usb|dir}"
KINDS: dict[str, MappingKind] = {"pci": "pci", "usb": "usb", "dir": "directory"}
# Only `node`, `path`, and the `id` of a USB device without a path select a device.
CHECKS = ("id", "iommugroup", "subsystem-id")
ENTRY_KEYS = ("node", "path", "description", *CHECKS)
# The spelling of the flag mdev. No node has this name.
MDEV = "_mdev"
Entries = Annotated[
    tuple[Annotated[str, Field(max_length=1024)], ...],
    BeforeValidator(lambda value: [value] if isinstance(value, str) else value),
    Field(max_length=31, description="For each node: node=NAME,path=DEVICE."),
]


class TypeParameters(Parameters):
    """A kind of mapping."""

    type: Literal["pci", "usb", "dir"]


class ListParameters(TypeParameters):
    """The mappings to list."""

    check_node: NodeName | None = Field(
        None, alias="check-node", description="Report if it has none."
    )


class MappingParameters(TypeParameters):
    """Names a mapping."""

    id: MappingName


class ChangeParameters(MappingParameters):
    """The settings of a mapping."""

    map: Entries | None = None
    description: str | None = None
    mdev: Annotated[Flag | None, NoEffect("each VM chooses with its own option mdev", ("0",))] = (
        None
    )
    delete: Words = ()


def _parse_entry(kind: MappingKind, text: str) -> tuple[str, tuple[str, ...]]:
    values = parse_properties("map", text, allowed=ENTRY_KEYS)
    device = values.get("path") or (values.get("id", "") if kind == "usb" else "")
    return values.get("node", ""), tuple(map(PARSERS[kind], device.split(";")))


def _format_entry(found: ListedMapping, node: str, spelled: str) -> str:
    names = found.nodes[node]
    with suppress(ApiError, ValueError):
        if _parse_entry(found.kind, spelled) == (node, names):
            return spelled
    key = "id" if found.kind == "usb" and re.fullmatch(USB_IDS, names[0]) else "path"
    return format_properties({"node": node, key: ";".join(names)})


def _describe(found: ListedMapping, spellings: Mapping[str, str]) -> dict[str, object]:
    nodes = dict.fromkeys((*(node for node in spellings if node in found.nodes), *found.nodes))
    values = {
        "id": found.name,
        "type": next(word for word, kind in KINDS.items() if kind == found.kind),
        "description": found.description,
        "mdev": int(MDEV in spellings),
    }
    entries = [_format_entry(found, node, spellings.get(node, "")) for node in nodes]
    return {"map": entries, **{key: value for key, value in values.items() if value}}


def _list(params: TypeParameters) -> list[ListedMapping]:
    return [x for x in call(operations.list_mappings, Request()) if x.kind == KINDS[params.type]]


def _find(params: MappingParameters) -> ListedMapping:
    if found := next((each for each in _list(params) if each.name == params.id), None):
        return found
    raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"mapping '{params.id}' does not exist")


@route("GET", PATH)
def list_mappings(params: ListParameters) -> list[dict[str, object]]:
    """List the mappings of a kind."""
    spellings, rows = read_texts("mapping"), []
    for each in _list(params):
        rows.append(_describe(each, spellings.get(each.name.lower(), {})))
        if params.check_node and params.check_node not in each.nodes:
            message = f"It has no device on {params.check_node}."
            rows[-1]["checks"] = [{"severity": "warning", "message": message}]
    return rows


@route("GET", PATH + "/{id}")
def read_mapping(params: MappingParameters) -> dict[str, object]:
    """Return a mapping."""
    return _describe(_find(params), read_texts("mapping").get(params.id.lower(), {}))


@route("POST", PATH, Role.ADMINISTRATOR)
def create_mapping(params: ChangeParameters) -> None:
    """Create a mapping."""
    if params.delete:
        report_no_effect("delete", "a new mapping has only the given options")
    nodes, spellings = _parse_entries(params)
    with blaming("map"):
        request = operations.CreateMappingRequest(
            name=params.id, kind=KINDS[params.type], nodes=nodes, description=params.description
        )
    call(operations.create_mapping, request)
    write_texts("mapping", params.id.lower(), spellings | ({MDEV: "1"} if params.mdev else {}))


@route("PUT", PATH + "/{id}", Role.ADMINISTRATOR)
def change_mapping(params: ChangeParameters) -> None:
    """Change a mapping. `map` replaces the entries of all nodes."""
    check_deletable(params.delete, "description", "mdev")
    found, old = _find(params), read_texts("mapping").get(params.id.lower(), {})
    nodes, spellings = _parse_entries(params)
    if params.map is None:
        spellings = {key: text for key, text in old.items() if key != MDEV}
    else:
        nodes = dict.fromkeys(found.nodes, ()) | nodes
    description = "" if "description" in params.delete else params.description
    with blaming("map"):
        request = operations.SetMappingRequest(name=params.id, nodes=nodes, description=description)
    call(operations.change_mapping, request)
    has_mdev = MDEV in old and "mdev" not in params.delete if params.mdev is None else params.mdev
    write_texts("mapping", params.id.lower(), spellings | ({MDEV: "1"} if has_mdev else {}))


@route("DELETE", PATH + "/{id}", Role.ADMINISTRATOR)
def delete_mapping(params: MappingParameters) -> None:
    """Delete a mapping that no guest uses."""
    call(operations.delete_mapping, operations.MappingRequest(name=_find(params).name))
    write_texts("mapping", params.id.lower(), {})


def _parse_entries(params: ChangeParameters) -> tuple[dict[str, tuple[str, ...]], dict[str, str]]:
    """Return the devices and the spellings by node."""
    nodes, spellings = {}, {}
    for text in params.map or ():
        with blaming("map"):
            node, names = _parse_entry(KINDS[params.type], text)
        if node in nodes:
            raise invalid("map", f"a mapping has one entry for each node, and {node} has two")
        nodes[node], spellings[node] = names, text
        values = parse_properties("map", text)
        for key in sorted(values.keys() & CHECKS) if values.get("path") else ():
            report_no_effect(f"{key} of map", "the path alone selects the device")
    return nodes, spellings
