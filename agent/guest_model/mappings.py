"""The section [mappings]: which device or directory a name stands for on each node."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import Field, model_validator

from agent.cluster.names import local_node_name
from agent.configuration import Section, read_local_section, read_section
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import NodeName
from agent.core.files import write_if_changed
from agent.core.model import Model
from agent.guest_model import device_names
from agent.guest_model.device_names import PCI_ADDRESS, MappingName, is_mapping
from agent.guest_model.parts import DeviceKind, DeviceOrSetting

MappingKind = Literal["pci", "usb", "directory"]
PARSERS = {
    "pci": device_names.parse_pci,
    "usb": device_names.parse_usb,
    "directory": device_names.parse_directory,
}
# Exists once the section has been used, and changes with this node's devices.
IN_USE = Path("/run/slipway/mappings")


class DeviceMapping(Model):
    """A name for one device or directory on each node."""

    kind: MappingKind = Field(description="What it stands for.")
    nodes: dict[NodeName, Annotated[tuple[str, ...], Field(min_length=1, max_length=8)]] = Field(
        description="For each node, the PCI addresses, the USB IDs or port, or the path."
    )
    description: str = Field("", max_length=1024, description="Notes about it.")

    @model_validator(mode="after")
    def _check(self) -> Self:
        for node, names in self.nodes.items():
            if len(names) > 1 and self.kind != "pci":
                raise ValueError(f"only a PCI mapping can have several devices on {node}")
            for name in map(PARSERS[self.kind], names):
                if is_mapping(name) or (self.kind == "pci" and not re.fullmatch(PCI_ADDRESS, name)):
                    raise ValueError(f"{name} on {node} is not the address or path of a device")
        return self


Mappings = dict[MappingName, DeviceMapping]


def _apply(mappings: Mappings, node: str) -> None:
    write_if_changed(IN_USE, repr({name: x.nodes.get(node) for name, x in mappings.items()}))


def _take_over(mappings: Mappings, node: str) -> Mappings:
    """A node that joins keeps the mappings that its guests use."""
    merged = dict(mappings)
    for name, own in read_local_section(SECTION).items():
        known = merged.get(name, own.model_copy(update={"nodes": {}}))
        if node in own.nodes and known.kind == own.kind:
            nodes = {node: own.nodes[node]} | known.nodes
            merged[name] = known.model_copy(update={"nodes": nodes})
    return merged


SECTION: Section[dict[str, DeviceMapping]] = Section(
    name="mappings", type=Mappings, default={}, apply=_apply, take_over=_take_over
)


def resolve_name(name: str, kind: MappingKind) -> tuple[str, ...]:
    """Return what a mapping stands for on this node, or else the name. Raises SlipwayError."""
    if not is_mapping(name):
        return (name,)
    node, found = local_node_name(), read_local_section(SECTION).get(name)
    if found is None or node not in found.nodes:
        # The node's copy may be seconds behind.
        found = read_section(SECTION).get(name)
    if found is None or found.kind != kind:
        raise SlipwayError(
            f"there is no {kind} mapping {name}",
            hint="To list the mappings, run: slipway mapping list",
            code=ErrorCode.NOT_FOUND,
        )
    if node not in found.nodes:
        raise _missing_error(name, node)
    return tuple(map(PARSERS[kind], found.nodes[node]))


def list_used_mappings(parts: Iterable[DeviceOrSetting]) -> dict[str, frozenset[str]]:
    """Return the nodes of each mapping that a guest uses."""
    names = sorted({part.name for part in parts if part.kind is DeviceKind.MAPPING})
    known = read_section(SECTION) if names else {}
    return {name: frozenset(known[name].nodes if name in known else ()) for name in names}


def check_mapped_on(node: str, used: Mapping[str, frozenset[str]]) -> None:
    """Raise SlipwayError unless a node has all of `list_used_mappings`. Pure."""
    for name in (name for name, nodes in used.items() if node not in nodes):
        raise _missing_error(name, node)


def _missing_error(name: str, node: str) -> SlipwayError:
    return SlipwayError(
        f"the mapping {name} has no device on {node}",
        hint=f"To add one, run: slipway mapping set {name} {node}=DEVICE",
        code=ErrorCode.CONFLICT,
    )
