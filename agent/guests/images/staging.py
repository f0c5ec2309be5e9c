"""Receives an image, template or snippet in a hidden file, which is verified and then renamed.

The hidden file is on the destination's file system, so the data is written only once.
"""

from __future__ import annotations

import filecmp
import os
from pathlib import Path
from tempfile import NamedTemporaryFile

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import temporary_path
from agent.core.process import run
from agent.guests.images import snippets, store, transfer
from agent.guests.images.formats import ImageError
from agent.guests.images.model import Checksum, Destination
from agent.guests.templates.catalogue import check_name, find_archive_suffix
from agent.guests.templates.free_space import reserve_space
from agent.guests.templates.store import TemplateStore
from agent.ownership.disk_dependencies import check_unused_by_guests

# What the size of an upload may include besides the file.
MAX_FORM_BYTES = 4096
# The magic number of each kind of archive, and its offset.
ARCHIVE_MAGIC_NUMBERS = {
    ".tar.xz": (0, b"\xfd7zXZ\x00"),
    ".tar.zst": (0, b"\x28\xb5\x2f\xfd"),
    ".tar.gz": (0, b"\x1f\x8b"),
    ".tar": (257, b"ustar"),
}


def check_destination(
    destination: Destination, *, replace: bool, like: Path | int | None = None
) -> Path:
    """Return the path of the new file. Raises SlipwayError if it cannot be stored there.

    With `replace`, a file of that name may exist, unless a guest uses it. Packer repeats
    its uploads, so a guest may use it if it is `like` the new file, or has about that size.
    """
    if destination.kind == "template":
        return _check_template(destination, replace)
    if destination.kind == "snippet":
        path = snippets.locate_snippet(f"{destination.storage}:{destination.name}")
    else:
        path = store.locate_image(destination.storage, destination.name)
    if not replace:
        store.require_unused_name(path)
    elif path.exists() and not _is_like(path, like):
        check_unused_by_guests(path)
    return path


def _is_like(path: Path, new: Path | int | None) -> bool:
    if isinstance(new, Path):
        return filecmp.cmp(path, new, shallow=False)
    return new is not None and 0 <= new - path.stat().st_size < MAX_FORM_BYTES


def _check_template(destination: Destination, replace: bool) -> Path:
    name, suffix = _split_template_name(destination.name)
    if destination.storage != store.DEFAULT_STORAGE or not suffix:
        raise ImageError(f"a template is a tar archive in the storage {store.DEFAULT_STORAGE}")
    check_name(name)
    templates = TemplateStore()
    path = templates.folder / destination.name
    if any(x.name == name and not (replace and x.path == path) for x in templates.entries()):
        raise SlipwayError(
            f"the template {name} already exists",
            hint=f"To delete it, run: slipway template delete {name}",
            code=ErrorCode.CONFLICT,
            field="name",
        )
    return path


def _split_template_name(name: str) -> tuple[str, str]:
    suffix = find_archive_suffix(name)
    return name.removesuffix(suffix), suffix


def create_partial_file(destination: Destination, path: Path, size: int | None) -> Path:
    """Create the hidden file for `path`, with space for `size` bytes. Raises SlipwayError."""
    is_template = destination.kind == "template"
    folder = TemplateStore().prepare_partial_folder() if is_template else path.parent
    folder.mkdir(mode=0o755, exist_ok=True)
    store.delete_abandoned_files(folder)
    partial = temporary_path(folder / "image")
    partial.touch(mode=0o600, exist_ok=False)
    try:
        reserve_space(partial, 0, size)
    except BaseException:
        partial.unlink()
        raise
    return partial


def append_data(partial: Path, offset: int, data: bytes) -> None:
    """Add data to a hidden file that has `offset` bytes. Raises SlipwayError or OSError."""
    reserve_space(partial, offset, None)
    with open(os.open(partial, os.O_WRONLY | os.O_APPEND | os.O_NOFOLLOW), "ab") as file:
        if file.tell() != offset:
            raise SlipwayError("a part of the upload is missing", code=ErrorCode.CONFLICT)
        file.write(data)


def verify_start(destination: Destination, start: bytes) -> None:
    """Like `verify_format`, as far as the first 64 KiB of the file can tell."""
    with NamedTemporaryFile() as file:
        file.write(start)
        file.flush()
        if destination.kind == "image":
            store.verify_image_start(Path(file.name), destination.name, destination.name)
        else:
            verify_format(destination, Path(file.name))


def verify_format(destination: Destination, partial: Path) -> None:
    """Raise ImageError unless the file is what its name says, and names no other file."""
    if destination.kind == "image":
        store.verify_new_image(partial, destination.name, destination.name)
        return
    if destination.kind == "snippet":
        snippets.read_snippet_file(partial, destination.name)
        return
    suffix = find_archive_suffix(destination.name)
    offset, magic = ARCHIVE_MAGIC_NUMBERS[suffix]
    with partial.open("rb") as file:
        if not file.read(offset + len(magic)).startswith(magic, offset):
            raise ImageError(f"the file is not a {suffix} archive", where=destination.name)


def verify_checksum(destination: Destination, partial: Path, checksum: Checksum | None) -> None:
    """Raise ImageError unless the file has the checksum, if one is given."""
    digests = ((checksum.algorithm, checksum.digest),) if checksum else ()
    transfer.verify_checksums(partial, transfer.Origin(destination.name, digests))


def keep_file(
    destination: Destination, partial: Path, checksum: Checksum | None, *, replace: bool
) -> None:
    """Verify a complete file, and give it its name. Raises SlipwayError or OSError."""
    verify_checksum(destination, partial, checksum)
    verify_format(destination, partial)
    # A template's directory is private instead. The container's root must read the open file.
    modes = {"snippet": 0o600, "template": 0o644, "image": store.choose_mode(destination.name)}
    with partial.open("rb") as file:
        os.fchmod(file.fileno(), modes[destination.kind])
        os.fsync(file.fileno())
    path = check_destination(destination, replace=replace, like=partial)
    if destination.kind == "template":
        TemplateStore().keep(*_split_template_name(destination.name), partial)
        return
    if replace and path.exists() and _is_like(path, partial):
        # A running VM may have the old file open.
        return
    update = "--update=all" if replace else "--update=none-fail"
    run(["mv", update, "--no-target-directory", partial, path])
    run(["sync", path.parent])
    run(store.plan_refresh(destination.storage).argv, check=False)
