"""Find the LUKS containers on this host's disks, and open and add those of the node."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import run
from agent.node.disk.devices import wait_for_devices
from agent.node.disk.wipe import zero_ends
from agent.node.encryption import luks
from agent.node.encryption.keyring import Keyring, is_encrypted, lock_keyring
from agent.node.encryption.names import HEADER_KIB, LUKS, format_mapping_name, format_mapping_path

# Guests' disks are below devices of other types, or are themselves of the type "disk".
HOST_DEVICE_TYPES = ("part", "raid1")


@dataclass(frozen=True)
class Container:
    """A LUKS container. `mapping` is its decrypted device, or "" while it is locked."""

    device: str
    uuid: str
    label: str
    mapping: str = ""


def list_containers() -> list[Container]:
    """Return the containers on partitions and md mirrors. Raises CommandFailed."""
    columns = "NAME,TYPE,FSTYPE,UUID,LABEL"
    listed = run(["lsblk", "--json", "--tree", "--paths", "--output", columns]).stdout
    return parse_containers(json.loads(listed)["blockdevices"])


def parse_containers(disks: Iterable[Mapping[str, Any]]) -> list[Container]:
    """Return each container in lsblk's tree once."""

    def visit(node: Mapping[str, Any]) -> Iterator[Container]:
        for child in node.get("children", ()):
            if child["type"] not in HOST_DEVICE_TYPES:
                continue
            if child["fstype"] == LUKS:
                mapping = next((each["name"] for each in child.get("children", ())), "")
                yield Container(child["name"], child["uuid"], child["label"] or "", mapping)
            yield from visit(child)

    # The partitions of a zvol or an RBD image belong to a guest.
    own = (disk for disk in disks if not disk["name"].startswith(("/dev/zd", "/dev/rbd")))
    return list(dict.fromkeys(each for disk in own for each in visit(disk)))


def list_node_containers(keys: Keyring) -> list[Container]:
    """Return the node's containers that are present. Raises CommandFailed."""
    return [each for each in list_containers() if each.label.startswith(keys.label)]


def open_luks_devices() -> tuple[list[str], dict[str, str]]:
    """Open the node's containers. Return the new mappings, and by device why others stay locked."""
    opened, failures = [], {}
    with lock_keyring() as keys:
        for container in list_node_containers(keys):
            try:
                if not container.mapping:
                    _open(container.device, container.uuid, keys)
                    opened.append(format_mapping_path(container.uuid))
            except SlipwayError as error:
                is_tool = isinstance(error, CommandFailed)
                failures[container.device] = (is_tool and error.hint) or error.message
    return opened, failures


def format_luks_device(
    device: str, uuid: str, label: str, sector_bytes: int, keys: Keyring
) -> None:
    """Erase a device, create a container on it, and open that. Raises SlipwayError."""
    luks.create_container(device, uuid, label, sector_bytes, keys)
    _open(device, uuid, keys)


def close_containers(devices: Collection[str]) -> None:
    """Close the node's containers on these devices. Raises CommandFailed if one is in use."""
    for container in list_containers() if is_encrypted() else ():
        if container.device in devices and container.mapping:
            luks.close_container(container.mapping)


def erase_container(device: str, uuid: str) -> None:
    """Close a container that is no longer in use, and zero its header. Raises SlipwayError.

    Its data is then unreadable, and the initrd no longer counts it as a member.
    """
    with lock_keyring():
        if not any((each.device, each.uuid) == (device, uuid) for each in list_containers()):
            raise SlipwayError("the planned container is gone; nothing was erased", where=device)
        close_containers([device])
        zero_ends(device, 0, HEADER_KIB * 1024)
        run(["udevadm", "trigger", "--settle", device])


def _open(device: str, uuid: str, keys: Keyring) -> None:
    mapping = format_mapping_path(uuid)
    if Path(mapping).exists():
        # The mapping of a disk that was unplugged remains, and refers to the device that is gone.
        luks.close_container(format_mapping_name(uuid))
    if not luks.open_container(device, uuid, keys.node_keys):
        raise SlipwayError("no key of this node opens the container", where=device)
    wait_for_devices([mapping])
