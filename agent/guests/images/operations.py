"""The operations on the ISOs, cloud images and snippets in a node's storages."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from pathlib import Path
from typing import Annotated

from pydantic import AfterValidator, Field

from agent.access.scopes import SHARED
from agent.core.caller import Role, current_caller
from agent.core.command_plan import Command, destructive_command, plan_call, plan_described_call
from agent.core.errors import SlipwayError
from agent.core.field_types import check_absolute
from agent.core.file_calls import delete_files, query_status
from agent.core.files import write_atomically
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, Secret, apply_plan, operation
from agent.core.preconditions import require_output
from agent.core.progress import report_output
from agent.core.request_fields import Open, Option
from agent.core.urls import mask_secrets
from agent.guest_model.volume_record import read_volume_record
from agent.guests.images import snippets, store, transfer
from agent.guests.images.compression import remove_suffix
from agent.guests.images.formats import require_regular_file
from agent.guests.templates.operations import AvailableList, AvailableTemplate
from agent.guests.vm.model import DriveChange, SetRequest, VmQuery
from agent.guests.vm.operations import change_vm_settings, read_vm_configuration
from agent.ownership.disk_dependencies import list_dependent_guests
from agent.ownership.keys import format_guest_key
from agent.ownership.vm_search import read_vms
from agent.runtime.dispatch.router import call
from agent.storage.mounts import choose_call


class ImageList(LenientModel):
    """The images in a node's storages, sorted by storage."""

    images: tuple[store.StoredImage, ...]


class ListRequest(Request):
    """Names the only storage to list; by default, all are listed."""

    storage: Open[str] = ""


class AddRequest(ChangeRequest):
    """Where a new image is stored. By default, its name is that of its source."""

    storage: Annotated[str, Option("the storage that gets it", "STORAGE")] = Field(
        store.DEFAULT_STORAGE, min_length=1
    )
    name: Annotated[str, Option("name in the storage; an ISO's ends in .iso", "NAME")] = ""
    checksum: Annotated[str, Option("sha256:DIGEST or sha512:DIGEST", "CHECKSUM")] = ""


class DownloadRequest(AddRequest):
    """`source` is a name in the template sources, or a URL, which may contain a password."""

    source: Secret


class UploadRequest(AddRequest):
    """`file` is on the node that runs the operation."""

    file: Annotated[Path, AfterValidator(check_absolute)]


class DeleteRequest(ChangeRequest):
    """Names an image as NAME or STORAGE:NAME."""

    image: str
    eject: Annotated[bool, Option("first remove an ISO from the drives of stopped VMs")] = False


class SnippetRequest(ChangeRequest):
    """Names a snippet as STORAGE:NAME."""

    snippet: str


class WriteSnippetRequest(SnippetRequest):
    """A snippet's new content."""

    text: Secret


@operation("image.list", role=Role.VIEWER, changes=False, scope=SHARED)
def list_images(request: ListRequest) -> ImageList:
    """List the ISOs and cloud images in this node's storages."""
    images, is_limited = store.list_images(request.storage), current_caller().is_limited
    return ImageList(images=tuple(x for x in images if x.kind != "archive" or not is_limited))


@operation("image.list-available", role=Role.VIEWER, changes=False, scope=SHARED)
def list_available_images(_request: Request) -> AvailableList:
    """List the cloud images that this node's template sources offer."""
    offers = {source.name: offer for source, offer in transfer.read_offers().items()}
    return AvailableList(
        templates=tuple(
            AvailableTemplate(source=source, version=image.version, names=image.names)
            for source, offer in offers.items()
            if not isinstance(offer, SlipwayError)
            for image in sorted(offer, key=lambda image: image.names[0])
        ),
        errors={name: str(x) for name, x in offers.items() if isinstance(x, SlipwayError)},
    )


@operation("image.download", role=Role.ADMINISTRATOR, changes=True, task=True)
def download_image(request: DownloadRequest) -> Plan:
    """Download an ISO or cloud image into a storage."""
    source = request.source.get_secret_value()
    if "://" in source:
        name, origin = transfer.describe_url(source, request.checksum)
    else:
        name, origin = transfer.name_source_image(source), transfer.search_sources(source)
        digests = (*origin.digests, *transfer.parse_checksum(request.checksum))
        origin = replace(origin, digests=digests)
    return _add_image(request, name, origin, "download", mask_secrets(source))


@operation("image.upload", role=Role.ADMINISTRATOR, changes=True, task=True)
def upload_image(request: UploadRequest) -> Plan:
    """Copy an ISO or cloud image from a file into a storage."""
    require_regular_file(request.file)
    origin = transfer.Origin(str(request.file), transfer.parse_checksum(request.checksum))
    name = store.make_file_name(request.file.name)
    return _add_image(request, name, origin, "upload", origin.location)


@operation("image.delete", role=Role.ADMINISTRATOR, changes=True)
def delete_image(request: DeleteRequest) -> Plan:
    """Delete an ISO or cloud image that no guest uses."""
    image = store.find_image(request.image)
    users = list_dependent_guests(image.path)
    ejections = _plan_ejections(image.path, users) if request.eject else []
    if len(ejections) < len(users):
        raise SlipwayError(
            f"it is in use by these guests: {', '.join(users)}",
            where=str(image.path),
            hint="Eject it with `slipway vm set NAME --iso none`, and delete the snapshots that "
            "were taken while it was inserted.",
        )
    for each in ejections:
        call(change_vm_settings, each.model_copy(update={"dry_run": request.dry_run}))
    commands = (_plan_deletion(image.path), store.plan_refresh(image.storage))
    return apply_plan(commands, dry_run=request.dry_run)


def _plan_ejections(path: Path, users: Collection[str]) -> list[SetRequest]:
    """Return a change for each stopped VM that has a file only as the medium of its drives."""
    # A snapshot could not be restored as it was.
    pinned = {
        key
        for key, vm in read_vms(str(path))
        if any(x.path == str(path) for y in read_volume_record(vm).snapshots for x in y.media)
    }
    changes = []
    for key, name in {key: vm.name for key, vm in read_vms(str(path))}.items():
        if format_guest_key(key) in users and key not in pinned:
            vm = call(read_vm_configuration, VmQuery(name=name))
            drives = [x for x in vm.next.drives.values() if x.source and x.source.path == str(path)]
            if not vm.running and {each.kind for each in drives} == {"cdrom"}:
                empty = {each.slot: DriveChange(iso="") for each in drives}
                changes.append(SetRequest(name=name, drives=empty))
    return changes


@operation("snippet.list", role=Role.VIEWER, changes=False)
def list_snippets(request: ListRequest) -> tuple[snippets.Snippet, ...]:
    """List the snippets in this node's storages."""
    return snippets.list_snippets(request.storage)


@operation("snippet.write", role=Role.ADMINISTRATOR, changes=True)
def write_snippet(request: WriteSnippetRequest) -> Plan:
    """Create or replace a snippet. VMs keep their copies of its previous content."""
    path, text = snippets.locate_snippet(request.snippet), request.text.get_secret_value()
    snippets.check_size(len(text.encode()), request.snippet)
    write = plan_described_call(lambda: write_atomically(path, text), f"write {path}")
    return apply_plan([write], dry_run=request.dry_run)


@operation("snippet.delete", role=Role.ADMINISTRATOR, changes=True)
def delete_snippet(request: SnippetRequest) -> Plan:
    """Delete a snippet. VMs keep their copies of it."""
    path = snippets.find_snippet(request.snippet)
    return apply_plan([_plan_deletion(path)], dry_run=request.dry_run)


def _plan_deletion(path: Path) -> Command:
    query = choose_call(path.parent, query_status(path, "inode %i."))
    same = require_output(query, contains=f"inode {path.lstat().st_ino}.")
    return destructive_command(
        choose_call(path.parent, delete_files(path, missing_ok=False)), preconditions=[same]
    )


def _add_image(request: AddRequest, name: str, origin: transfer.Origin, *words: str) -> Plan:
    name = name if store.classify_name(name) == "archive" else remove_suffix(name)
    path = store.locate_image(request.storage, request.name or name)
    store.require_unused_name(path)
    options = ("--storage", request.storage, "--name", path.name)
    add = plan_call(lambda: transfer.transfer_image(origin, path), "image", *words, *options)
    plan = apply_plan((add, store.plan_refresh(request.storage)), dry_run=request.dry_run)
    if not request.dry_run:
        report_output(f"Stored {request.storage}:{path.name}.")
    return plan
