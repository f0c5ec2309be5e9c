"""Converts between volume IDs and Slipway's disks, images, templates and backups.

* `local:100/web-vda.qcow2` and `tank:web-vda` name a volume of the storage.
* `local-lvm:web-vda` names the same file, because clients expect only raw volumes there.
* `local:iso/NAME` names an ISO, `local:import/NAME` a cloud image, and `local:snippets/NAME` a
  snippet. Clients also store cloud images as `local:iso/NAME.img`.
* `local:vztmpl/NAME.tar.zst` names the node's container template NAME.
* `nas:backup/vzdump-qemu-100-TIME` names a backup.

Invalid text raises ValueError, which a route reports as an invalid parameter.
"""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass
from typing import Literal

from agent.api.errors import invalid
from agent.api.spellings.texts import read_texts
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.guests.images.store import FILE_NAME, classify_name
from agent.guests.templates.catalogue import ARCHIVE_SUFFIXES, find_archive_suffix, is_template_name
from agent.runtime.dispatch.router import call
from agent.storage.management.operations import list_storage_states
from agent.storage.sources import INDEPENDENT_NAME, is_independent
from agent.storage.volumes.query import DEFAULT_STORAGE

# The default storage of several clients. It is a second name for Slipway's default storage.
LVM_ALIAS = "local-lvm"
STORAGE_NAME = r"[A-Za-z0-9][A-Za-z0-9_.+-]{0,99}"
IMG = ".img"
DISK_FILE_SUFFIXES = (".qcow2", ".raw", ".img", ".vmdk")

# "images" stands for the disks of both VMs and containers.
Content = Literal["images", "iso", "import", "vztmpl", "backup", "snippets"]
_FOLDERS: dict[str, Content] = {
    "iso": "iso",
    "import": "import",
    "vztmpl": "vztmpl",
    "backup": "backup",
    "snippets": "snippets",
}


@dataclass(frozen=True)
class VolumeId:
    """A parsed volume ID.

    Attributes:
        storage: The storage as the client has named it; see `resolve_storage`.
        name: The name of the volume, file or backup, without its folder.
        vmid: The folder of a disk file. It is only a label, and proves no ownership.
    """

    storage: str
    content: Content
    name: str
    vmid: int | None = None

    def __str__(self) -> str:
        folder = self.vmid if self.content == "images" else self.content
        return f"{self.storage}:{folder}/{self.name}" if folder else f"{self.storage}:{self.name}"


def parse_volume_id(text: str) -> VolumeId:
    """Parse a volume ID. A path of the node is never one. Raises ValueError."""
    storage, colon, rest = text.partition(":")
    if not colon or not re.fullmatch(STORAGE_NAME, storage):
        raise ValueError("use a volume ID such as local:iso/NAME.iso; paths are not supported")
    folder, slash, name = rest.partition("/")
    if not slash:
        volume = VolumeId(storage, "images", rest)
    elif re.fullmatch("[1-9][0-9]{0,8}", folder):
        volume = VolumeId(storage, "images", name, int(folder))
    elif folder in _FOLDERS:
        volume = VolumeId(storage, _FOLDERS[folder], name)
    else:
        raise ValueError(f"the content must be a guest's disk or one of: {', '.join(_FOLDERS)}")
    check_volume_name(volume.content, volume.name)
    return volume


def check_volume_name(content: Content, name: str) -> None:
    """Raise ValueError unless this content can have the name."""
    if content == "vztmpl":
        if not find_archive_suffix(name) or not is_template_name(name):
            raise ValueError(
                "a container template's name has letters, digits and ._+~-, and ends in one of: "
                + ", ".join(ARCHIVE_SUFFIXES)
            )
    elif content == "images":
        if not name.isprintable() or not re.fullmatch(r"[^/.-][^/]{0,254}", name):
            raise ValueError("the volume's name is invalid")
    elif not re.fullmatch(FILE_NAME, name):
        raise ValueError("a name has at most 200 letters, digits and the characters ._+~-")
    elif content == "iso" and classify_name(name) != "iso" and not name.endswith(IMG):
        raise ValueError("an ISO's name must end in .iso, and a disk image's in .img")
    elif content == "import" and classify_name(name) == "iso":
        raise ValueError("a file whose name ends in .iso has the content iso")


def resolve_storage(name: str, node: str = "") -> str:
    """Return Slipway's name of a storage on a node. Raises SlipwayError.

    `local-lvm` is the default storage, unless the node has a storage of that name.
    """
    if name != LVM_ALIAS or any(x.name == name for x in call(list_storage_states, Request(), node)):
        return name
    return DEFAULT_STORAGE


def resolve_disk_storage(
    parameter: str, name: str, node: str, content: Literal["images", "rootdir"]
) -> str:
    """Like `resolve_storage`, for new disks. Raises ApiError if its `content` excludes them."""
    allowed = ""
    # Disks can also be created while the cluster is down.
    with suppress(SlipwayError):
        allowed = read_texts("storage").get(name, {}).get("content", "")
    if allowed and content not in allowed.split(","):
        reason = f"the storage {name} holds only {allowed.replace(',', ', ')}, not {content}"
        raise invalid(parameter, reason)
    return resolve_storage(name, node)


def format_disk_id(storage: str, name: str, vmid: int | None) -> str:
    """Return the ID of a guest's volume. As clients expect, only a file has a folder."""
    if independent := re.fullmatch(INDEPENDENT_NAME, name):
        vmid = int(independent["number"])
    has_folder = name.endswith(DISK_FILE_SUFFIXES) and storage != LVM_ALIAS
    return str(VolumeId(storage, "images", name, vmid if has_folder else None))


def hide_format(storage: str, name: str) -> str:
    """Return a volume's name as `local-lvm` has it. Clients take the format from its suffix."""
    return (
        name.removesuffix(".qcow2") if storage == LVM_ALIAS and not is_independent(name) else name
    )


def to_image_reference(
    text: str, content: Literal["iso", "import", "snippets"], node: str = ""
) -> str:
    """Return STORAGE:NAME, as operations name an image or a snippet. Raises ValueError."""
    volume = _parse_content(text, content)
    return f"{resolve_storage(volume.storage, node)}:{volume.name}"


def to_template_name(text: str) -> str:
    """Return Slipway's name of the container template with this ID. Raises ValueError."""
    volume = _parse_content(text, "vztmpl")
    if volume.storage != DEFAULT_STORAGE:
        raise ValueError(f"container templates are kept only in the storage {DEFAULT_STORAGE}")
    return volume.name.removesuffix(find_archive_suffix(volume.name))


def _parse_content(text: str, content: Content) -> VolumeId:
    volume = parse_volume_id(text)
    is_image = content == "import" and volume.content == "iso" and volume.name.endswith(IMG)
    if volume.content != content and not is_image:
        raise ValueError(f"use a volume ID of the form STORAGE:{content}/NAME")
    return volume
