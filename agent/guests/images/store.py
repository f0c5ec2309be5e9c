"""The ISOs, cloud images and archives of other systems' guests in this node's storages.

ISOs are in a storage's own directory, where Cockpit and virsh see them as volumes. The others are
in subdirectories, so that they are not mistaken for VM disks. A file gets its name only after it
has been verified.
"""

from __future__ import annotations

import errno
import os
import re
import stat
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.file_calls import rename_without_replacing
from agent.core.files import list_written_files, temporary_path
from agent.core.process import run
from agent.core.progress import warn
from agent.guests.images.formats import ImageError, inspect_image, is_iso, read_format
from agent.node import hypervisor
from agent.ownership.disk_dependencies import DiskUsers
from agent.storage import reachability, registry
from agent.storage.mounts import choose_call, is_unmounted_storage
from agent.storage.sources import DeviceSource

DEFAULT_STORAGE = "local"
CLOUD_FOLDER, ARCHIVE_FOLDER = "cloud-images", "imports"
# The names of an OVA file and of Proxmox VE's backups.
ARCHIVE_NAME = r"(?i)(.*\.(ova|vma)|vzdump-.*\.(tar|tgz))(\.(gz|zst|lzo|xz|bz2))?"
FILE_NAME = r"[A-Za-z0-9][A-Za-z0-9._+~-]{0,199}"
# A partial file that has not grown for this long was left by a power loss.
ABANDONED_SECONDS = 24 * 3600

ImageKind = Literal["iso", "cloud", "archive"]
FOLDERS: dict[ImageKind, str] = {"iso": "", "cloud": CLOUD_FOLDER, "archive": ARCHIVE_FOLDER}


@dataclass(frozen=True)
class StoredImage:
    """An ISO or cloud image in a storage. `size_bytes` is the size of the file."""

    storage: str
    name: str
    kind: ImageKind
    path: Path
    size_bytes: int

    def __str__(self) -> str:
        return f"{self.storage}:{self.name}"


def classify_name(name: str) -> ImageKind:
    """Return the kind of image that a file of this name is."""
    if re.fullmatch(ARCHIVE_NAME, name):
        return "archive"
    return "iso" if name.lower().endswith(".iso") else "cloud"


def make_file_name(text: str) -> str:
    """Turn the name of a source into a valid name for a stored image."""
    return re.sub(r"[^A-Za-z0-9._+~-]+", "-", text)[-150:].lstrip("._+~-") or "image"


def read_storage_folders() -> dict[str, Path]:
    """Return the directory of each active storage that holds files. Raises TransientError."""
    configured = registry.load()
    return {
        pool.name: Path(pool.path)
        for pool in hypervisor.list_pools()
        if pool.active
        and pool.path
        and not is_unmounted_storage(pool.name, configured.get(pool.name))
    }


def list_images(storage: str = "") -> tuple[StoredImage, ...]:
    """Return the images in one storage, or in all. Raises SlipwayError."""
    return tuple(
        StoredImage(name, path.name, kind, path, path.stat().st_size)
        for name, folder in select_folders(storage).items()
        for path, kind in sorted((x, y) for y, z in FOLDERS.items() for x in (folder / z).glob("*"))
        # The folder of cloud images may hold archives too.
        if classify_name(path.name) in (kind, "archive" if kind == "cloud" else kind)
        and not path.name.startswith(".")
        and path.is_file()
    )


def list_importable_files() -> list[Path]:
    """Return the stored archives, and the backups that Proxmox VE has written to the storages."""
    folders = (x / y for x in select_folders("").values() for y in (ARCHIVE_FOLDER, "dump"))
    paths = (path for folder in folders for path in list_written_files(folder))
    return sorted(path for path in paths if classify_name(path.name) == "archive")


def search_image(reference: str) -> StoredImage | None:
    """Return the image NAME or STORAGE:NAME, or None. Raises SlipwayError if it is ambiguous."""
    storage, _, name = reference.rpartition(":")
    found = [image for image in list_images(storage) if image.name == name]
    if len(found) > 1:
        raise SlipwayError(
            f"several storages have an image {name}",
            hint=f"name one of them: {', '.join(map(str, found))}",
            code=ErrorCode.CONFLICT,
        )
    return found[0] if found else None


def find_image(reference: str) -> StoredImage:
    """Return the image NAME or STORAGE:NAME. Raises SlipwayError."""
    if image := search_image(reference):
        return image
    raise SlipwayError(
        f"this node has no image {reference}",
        hint="list the images with: slipway image list",
        code=ErrorCode.NOT_FOUND,
    )


def locate_image(storage: str, name: str) -> Path:
    """Return the path that an image of this name has in a storage. Raises SlipwayError."""
    if not re.fullmatch(FILE_NAME, name):
        raise ImageError(
            f"invalid image name: {name!r}", hint="use letters, digits and the characters ._+~-"
        )
    return _place(select_folders(storage)[storage], name)


def add_image(path: Path, write: Callable[[Path], None], origin: str) -> None:
    """Have `write` create a file, verify it, and give it a path from `locate_image`.

    `origin` names the source in errors. Raises SlipwayError or OSError, and then leaves nothing.
    """
    require_unused_name(path)
    path.parent.mkdir(mode=0o755, exist_ok=True)
    delete_abandoned_files(path.parent)
    partial = temporary_path(path.with_name("image"))
    try:
        write(partial)
        verify_new_image(partial, path.name, origin)
        with partial.open("rb") as file:
            os.fchmod(file.fileno(), choose_mode(path.name))
            os.fsync(file.fileno())
        require_unused_name(path)
        run(choose_call(path.parent, rename_without_replacing(partial, path)))
    finally:
        partial.unlink(missing_ok=True)


def choose_mode(name: str) -> int:
    """Return the permissions of a stored file. QEMU reads an ISO; other images may hold keys."""
    return 0o644 if classify_name(name) == "iso" else 0o600


def close_stored_images() -> None:
    """Give the images that others can read the mode of new ones. Raises SlipwayError or OSError."""
    users = DiskUsers()
    for image in list_images():
        mode, found = choose_mode(image.name), image.path.lstat()
        is_open = stat.S_ISREG(found.st_mode) and found.st_mode & 0o077 & ~mode
        # QEMU may rely on the mode of a VM's disk or backing file.
        if is_open and not users.list_users(DeviceSource(str(image.path))):
            try:
                image.path.chmod(mode)
            except OSError as error:
                # A share may be read-only, or squash root.
                if error.errno not in (errno.EROFS, errno.EPERM, errno.EACCES):
                    raise


def verify_new_image(file: Path, name: str, origin: str) -> None:
    """Raise ImageError unless the file can be stored under this name."""
    verify_image_start(file, name, origin)
    if classify_name(name) == "cloud":
        inspect_image(file, name=origin)


def verify_image_start(file: Path, name: str, origin: str) -> None:
    """Like `verify_new_image`, as far as the first 64 KiB of the file can tell."""
    if classify_name(name) != "iso":
        if is_iso(file):
            raise ImageError(
                "the file is an ISO, so its name must end in .iso", where=origin, field="name"
            )
    elif not is_iso(file):
        raise ImageError("the file is not an ISO", where=origin, field="name")
    elif (found := read_format(file)) != "raw":
        # libvirt probes the files in a storage's directory, and would follow a backing file.
        raise ImageError(f"the file is not an ISO, but a {found} image", where=origin, field="name")


def plan_refresh(storage: str) -> Command:
    """Update libvirt's list of volumes. libvirt refuses while it creates one in the same pool."""
    return Command(("virsh", "pool-refresh", "--pool", storage), may_fail=True)


def require_unused_name(path: Path) -> None:
    """Raise SlipwayError if the storage has a file with this path."""
    if path.exists():
        raise SlipwayError(
            f"the storage already has an image {path.name}",
            hint=f"choose another name with --name, or run: slipway image delete {path.name}",
            code=ErrorCode.CONFLICT,
            field="name",
        )


def select_folders(storage: str) -> dict[str, Path]:
    """Return the directory of one storage, or of all that answer. Raises SlipwayError."""
    folders = read_storage_folders()
    if storage and storage not in folders:
        raise SlipwayError(
            f"this node has no active storage {storage} that holds files",
            hint=f"these storages hold files: {', '.join(folders) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    folders = {storage: folders[storage]} if storage else folders
    dead = list(filter(reachability.is_dead_share, folders))
    for name in dead:
        if storage:
            raise reachability.make_no_server_error(name)
        warn(f"the storage {name} is skipped, because its server does not answer")
    return {name: folder for name, folder in folders.items() if name not in dead}


def _place(folder: Path, name: str) -> Path:
    return folder / FOLDERS[classify_name(name)] / name


def delete_abandoned_files(folder: Path) -> None:
    """Delete the partial files that a power loss has left in a directory."""
    for path in folder.glob(".image.*.new"):
        # Another caller may delete or rename it first.
        with suppress(FileNotFoundError):
            if time.time() - path.stat().st_mtime > ABANDONED_SECONDS:
                path.unlink()
