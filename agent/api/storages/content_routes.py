"""Lists, describes, creates and deletes the contents of a storage."""

from __future__ import annotations

import re
from typing import Literal

from pydantic import Field

from agent.api.errors import invalid
from agent.api.guest_config import blaming
from agent.api.guests import GUEST_TYPES
from agent.api.parameters import Flag, NodeName, Vmid, Words
from agent.api.routing import route
from agent.api.sizes import parse_size
from agent.api.steps import Step
from agent.api.storages.catalogue import ListedStorage, StorageParameters, find_storage
from agent.api.storages.contents import CONTENTS, ListedVolume, find_volume, list_volumes
from agent.api.tasks import start_task
from agent.api.volume_ids import format_disk_id, parse_volume_id, to_template_name
from agent.backup import operations as backups
from agent.backup.repository.operations import ChangeBackupRequest, change_backup
from agent.core.caller import Role
from agent.guests import volumes
from agent.guests.container import disks as container_disks
from agent.guests.images import operations as images
from agent.guests.templates import operations as templates
from agent.guests.vm.disks import operations as vm_disks
from agent.guests.vm.disks.model import VolumeRequest
from agent.ownership.keys import parse_guest_key
from agent.runtime.dispatch.router import call

CONTENT = "/nodes/{node}/storage/{storage}/content"
CONTENT_NAMES = ", ".join(dict.fromkeys(CONTENTS.values()))


class ListParameters(StorageParameters):
    """The conditions that a listed item meets."""

    content: Words = Field((), description=f"Any of {CONTENT_NAMES}.")
    vmid: Vmid | None = None


class VolumeParameters(StorageParameters):
    """An item of a storage."""

    volume: str = Field(description="A volume ID, with or without its storage.")


class UpdateParameters(VolumeParameters):
    """New attributes of a backup."""

    notes: str | None = Field(None, max_length=1024)
    protected: Flag | None = None


class AllocationParameters(StorageParameters):
    """A new independent volume."""

    vmid: Vmid
    filename: str = Field(description="Such as vm-9999-pvc-NAME.raw.")
    size: str = Field(pattern="^[0-9]{1,15}[MG]?$", description="KiB, or with a suffix MiB or GiB.")
    format: Literal["raw", "qcow2"] | None = Field(None, description="It follows from the name.")


class CopyParameters(VolumeParameters):
    """The copy of an independent volume."""

    target: str = Field(description="Its name in the same storage.")
    target_node: NodeName | None = Field(None, description="Only the volume's own node.")


@route("POST", CONTENT, Role.ADMINISTRATOR)
def create_volume(params: AllocationParameters) -> str:
    """Create a volume that belongs to no guest, and return its ID."""
    storage, name = find_storage(params.storage, params.node), params.filename
    storage.require_content("images", "storage")
    if not name.startswith(f"vm-{params.vmid}-"):
        raise invalid(
            "filename", f"it must begin with vm-{params.vmid}-pvc- or vm-{params.vmid}-volume-"
        )
    if params.format not in (None, "qcow2" if name.endswith(".qcow2") else "raw"):
        raise invalid("format", "a volume is raw unless its name ends in .qcow2")
    size = parse_size("size", params.size + "K" * params.size.isdigit())
    with blaming("filename"):
        request = volumes.CreateRequest(
            storage=storage.name, name=name, size_bytes=max(size, 1 << 20)
        )
    call(volumes.create_volume, request, params.node)
    return format_disk_id(storage.id, name, params.vmid)


@route("POST", CONTENT + "/{volume:path}", Role.ADMINISTRATOR)
def copy_volume(params: CopyParameters) -> str:
    """Copy a volume that belongs to no guest."""
    storage, volume = _find(params)
    if volume.item.kind != "volume":
        raise invalid("volume", "only a volume that belongs to no guest can be copied")
    if params.target_node not in (None, params.node) and not storage.shared:
        raise invalid("target_node", "a volume is copied only on its own node")
    if ":" in params.target and params.target.partition(":")[0] not in (storage.id, storage.name):
        raise invalid("target", "a volume is copied only within its storage")
    with blaming("target"):
        new = re.split("[:/]", params.target)[-1]
        request = volumes.CopyRequest(storage=storage.name, name=volume.item.name, new=new)
    return start_task("imgcopy", "", params.node, [(volumes.copy_volume, request)])


@route("GET", CONTENT)
def list_content(params: ListParameters) -> list[dict[str, object]]:
    """List the disks, images, templates and backups in a storage."""
    if set(params.content) - set(CONTENTS.values()):
        raise invalid("content", f"use one of {CONTENT_NAMES}")
    storage = find_storage(params.storage, params.node)
    contents = set(storage.content) & set(params.content or storage.content)
    return list(map(_describe, list_volumes(storage, params.node, contents, params.vmid)))


@route("GET", CONTENT + "/{volume:path}")
def read_volume(params: VolumeParameters) -> dict[str, object]:
    """Describe an item of a storage."""
    _, volume = _find(params)
    return _describe(volume) | {"path": volume.item.path}


@route("PUT", CONTENT + "/{volume:path}", Role.ADMINISTRATOR)
def change_volume(params: UpdateParameters) -> None:
    """Change the notes or the protection of a backup in a repository."""
    storage, volume = _find(params)
    if not storage.is_repository:
        raise invalid("volume", "only a backup in a repository can be changed")
    kind, guest = parse_guest_key(volume.item.guest)
    request = ChangeBackupRequest(
        target=storage.name,
        kind=kind,
        guest=guest,
        time=volume.item.name,
        notes=params.notes,
        protected=params.protected,
    )
    call(change_backup, request, params.node)


@route("DELETE", CONTENT + "/{volume:path}", Role.ADMINISTRATOR)
def delete_volume(params: VolumeParameters) -> str:
    """Delete an item other than an attached disk. An ISO is ejected from stopped VMs."""
    storage, volume = _find(params)
    subject = f"{volume.vmid}@{storage.id}" if volume.vmid else storage.id
    return start_task("imgdel", subject, params.node, [_plan_deletion(storage.name, volume)])


def _find(params: VolumeParameters) -> tuple[ListedStorage, ListedVolume]:
    has_storage = ":" in params.volume.partition("/")[0]
    try:
        volume = parse_volume_id(("" if has_storage else f"{params.storage}:") + params.volume)
    except ValueError as error:
        raise invalid("volume", str(error)) from None
    if volume.storage != params.storage:
        raise invalid("volume", f"it is not in the storage {params.storage}")
    storage = find_storage(params.storage, params.node)
    return storage, find_volume(storage, params.node, volume)


def _plan_deletion(storage: str, volume: ListedVolume) -> Step:
    item = volume.item
    kind, guest = parse_guest_key(item.guest)
    match item.kind:
        case "iso" | "cloud":
            return images.delete_image, images.DeleteRequest(
                image=f"{storage}:{item.name}", eject=True
            )
        case "snippet":
            return images.delete_snippet, images.SnippetRequest(snippet=f"{storage}:{item.name}")
        case "volume":
            return volumes.delete_volume, volumes.VolumeRequest(storage=storage, name=item.name)
        case "template":
            template = templates.TemplateRequest(name=to_template_name(volume.volid))
            return templates.remove_template, template
        case "backup":
            backup = backups.DeleteRequest(target=storage, kind=kind, guest=guest, time=item.name)
            return backups.delete_backup, backup
        case "vm-disk":
            return vm_disks.delete_disk, VolumeRequest(name=guest, volume=f"{storage}/{item.name}")
    return container_disks.delete_disk, container_disks.DiskRequest(name=guest, disk=item.disk)


def _describe(volume: ListedVolume) -> dict[str, object]:
    item = volume.item
    values: dict[str, object] = {
        "volid": volume.volid,
        "content": CONTENTS[item.kind],
        "format": item.format,
        "size": item.size_bytes,
    }
    if item.created:
        values["ctime"] = item.created
    if volume.vmid:
        values["vmid"] = volume.vmid
    if item.kind == "backup":
        kind, guest = parse_guest_key(item.guest)
        values |= {"subtype": GUEST_TYPES[kind], "notes": item.label.notes or guest}
    if item.protected:
        values["protected"] = 1
    return values
