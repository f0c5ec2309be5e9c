"""Describes the parts of a guest that depend on its node and so prevent migration or failover."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from agent.guest_model.images import all_parts
from agent.guest_model.parts import Kind, Part, Source
from agent.guest_model.policy import Operation, judge
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.node.storage import StorageKind
from agent.storages.disks import is_shared

HINT = (
    "move the files to shared storage, or remove these parts with Cockpit or virsh: `virsh "
    "change-media --eject` empties a drive, `virsh blockpull` merges backing files into the disk"
)


def name_ties(
    parts: Iterable[Part], operation: Operation, storages: Mapping[str, StorageKind]
) -> tuple[str, ...]:
    """Return a phrase for each part that the operation refuses. Pure."""
    refused = judge(parts, operation, lambda source: is_shared(source, storages)).refused
    return tuple(dict.fromkeys(map(_phrase, refused)))


def _phrase(part: Part) -> str:
    if part.kind is Kind.MEDIA:
        return f"its drive {part.name} ({part.source}) has a file of this node"
    if part.kind is Kind.UNKNOWN:
        return f"it has the {part}"
    return f"it depends on this node's {part}"


def parts_here(definitions: Iterable[str]) -> list[Part]:
    """Return the parts in the definitions of a local VM, including its images' backing files."""
    return [
        part for xml in dict.fromkeys(definitions) if xml for part in all_parts(Vm(xml), _locate)
    ]


def _locate(source: Source) -> str:
    return hypervisor.path_of(source.pool, source.name) if source.pool else source.path
