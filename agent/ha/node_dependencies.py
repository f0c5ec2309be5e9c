"""Describes the parts of a guest that depend on its node and so prevent migration or failover."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from agent.guest_model.disk_locations import is_shared
from agent.guest_model.images import list_devices_with_backing_files
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.node.storage import StorageKind
from agent.storage.sources import DeviceSource

HINT = (
    "move the files to shared storage, or remove these parts with Cockpit or virsh: `virsh "
    "change-media --eject` empties a drive, `virsh blockpull` merges backing files into the disk"
)


def describe_node_dependencies(
    parts: Iterable[DeviceOrSetting], operation: GuestOperation, storages: Mapping[str, StorageKind]
) -> tuple[str, ...]:
    """Return a phrase for each part that the operation refuses. Pure."""
    refused = group_devices_by_action(
        parts, operation, lambda source: is_shared(source, storages)
    ).refused
    return tuple(dict.fromkeys(map(_phrase, refused)))


def _phrase(part: DeviceOrSetting) -> str:
    if part.kind is DeviceKind.MEDIA:
        return f"its drive {part.name} ({part.source}) has a file of this node"
    if part.kind is DeviceKind.UNKNOWN:
        return f"it has the {part}"
    return f"it depends on this node's {part}"


def read_vm_devices_and_settings(definitions: Iterable[str]) -> list[DeviceOrSetting]:
    """Return the parts in the definitions of a local VM, including its images' backing files."""
    return [
        part
        for xml in dict.fromkeys(definitions)
        if xml
        for part in list_devices_with_backing_files(Vm(xml), _locate)
    ]


def _locate(source: DeviceSource) -> str:
    return hypervisor.find_volume_path(source.pool, source.name) if source.pool else source.path
