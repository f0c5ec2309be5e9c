"""Mounts a directory of the node for a guest.

The guest sees the directory's owner as one of its own users. All its other users, and above all its
root, write with IDs that no account of the node has. It therefore cannot leave a file that is
setuid root for the node's users.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.progress import warn
from agent.guest_model.lxc.model import FIRST_ID, ID_COUNT
from agent.guest_model.mappings import resolve_name
from agent.guests.images import snippets, store
from agent.node import config
from agent.node.hypervisor import read_directory_pools
from agent.node.storage import MOUNTS, Directory
from agent.storage import registry
from agent.storage.mounts import find_mount, find_unmounted_point, read_mount_sources

SYSTEM_DIRECTORIES = tuple(
    map(Path, "/boot /dev /etc /proc /root /run /sys /usr /var/cache /var/lib /var/spool".split())
)
# What Slipway itself keeps in a storage, besides the files in its top directory.
STORAGE_CONTENTS = (
    store.CLOUD_FOLDER,
    store.ARCHIVE_FOLDER,
    snippets.FOLDER,
    "backup",
    "container",
    ".",
)
# The guest's user for an owner whose own ID the guest cannot have.
FIRST_USER = 1000


def find_directory(name: str) -> Path:
    """Return the directory that a path or a mapping names, if a guest may have it.

    A guest may control the directory above it, so no link is followed. Raises SlipwayError.
    """
    path = Path(resolve_name(name, "directory")[0])
    if not path.is_dir():
        raise _refuse(path, "this node has no such directory", code=ErrorCode.NOT_FOUND)
    if path.resolve() != path:
        raise _refuse(path, "the path has a symbolic link", f"Use {path.resolve()}.")
    storages = _list_storage_folders()
    holders = [each for each in storages if each in path.parents]
    hint = "Use a directory of its own, such as /srv/media."
    if any(each.is_relative_to(path) for each in (*SYSTEM_DIRECTORIES, *storages)) or (
        not holders and any(map(path.is_relative_to, SYSTEM_DIRECTORIES))
    ):
        raise _refuse(path, "the directory has the node's own files, or guests' disks", hint)
    if any(path.relative_to(each).parts[0].startswith(STORAGE_CONTENTS) for each in holders):
        raise _refuse(path, "the directory has a storage's disks, images or backups", hint)
    if point := find_unmounted_point(path):
        # The guest would write to the empty mount point.
        raise _refuse(path, f"{point} is not mounted", code=ErrorCode.UNAVAILABLE)
    return path


def _list_storage_folders() -> list[Path]:
    """libvirt's hook calls this, so libvirt cannot be asked."""
    settings, configured = config.load(), registry.load()
    storages = (settings.storage, *settings.data_pools.values(), *configured.values())
    folders = [each.path for each in storages if isinstance(each, Directory)]
    local = [
        x.resolve() for x in (*folders, *read_directory_pools().values()) if x.parent != MOUNTS
    ]
    return [*local, *(MOUNTS / name for name in configured)]


def warn_unless_writable(
    path: Path, *, read_only: bool, user: int | None = None, group: int | None = None
) -> None:
    """Explain why a guest may be unable to write to a directory, whose owner is never changed."""
    seen = path.stat()
    owners = zip((seen.st_uid, seen.st_gid), (user, group))
    ids = [now or FIRST_ID + (wanted or 0) for now, wanted in owners]
    # A file server decides by its own rules.
    is_remote = find_mount(path)[2].startswith(("nfs", "cifs", "smb"))
    if 0 in (seen.st_uid, seen.st_gid) and not (read_only or is_remote):
        warn(
            f"{path} has root as its owner or group, and guests never write as the node's root. "
            f"To let the guest write to it, run: chown {ids[0]}:{ids[1]} {shlex.quote(str(path))}"
        )


def mount_directory(
    name: str,
    place: Path,
    *,
    first_id: int,
    read_only: bool,
    user: int | None = None,
    group: int | None = None,
) -> None:
    """Mount a directory at a new place. Raises SlipwayError or OSError.

    Args:
        first_id: The node's ID with which the guest's root accesses files.
        user, group: The guest's IDs for the directory's owner; by default, the same numbers.
    """
    path = find_directory(name)
    with ExitStack() as stack:
        opened = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
        stack.callback(os.close, opened)
        source = Path(f"/proc/{os.getpid()}/fd/{opened}")
        if source.readlink() != path:
            raise _refuse(path, "the path has a symbolic link")
        first = place.with_name(f".{place.name}")
        first.mkdir()
        flags = f"nosuid,nodev,{'ro' if read_only else 'rw'}"
        bind = ("mount", "--no-canonicalize", "--bind", "--options", flags, source, first)
        seen = os.fstat(opened)
        maps = [
            *(f"--map-users={x}" for x in plan_id_map(seen.st_uid, user, first_id)),
            *(f"--map-groups={x}" for x in plan_id_map(seen.st_gid, group, first_id)),
        ]
        has_owner = any(map(_is_account, (seen.st_uid, seen.st_gid)))
        # virtiofsd runs as root, and needs no other IDs to read.
        if not ((has_owner if first_id else not read_only) and _try_mapped((*bind, *maps))):
            if not (first_id or read_only or "nosuid" in find_mount(path)[3].split(",")):
                hint = "Share it with :ro, mount it with nosuid, or mount it in the guest."
                reason = "the VM would write to this file system as the node's root"
                raise _refuse(path, reason, hint)
            run(bind)
    _move_privately(first, place)


def _move_privately(first: Path, place: Path) -> None:
    """Otherwise later mounts below the directory would reach the guest without the ID map.

    Other mount namespaces have already copied the first mount, so it cannot simply stay.
    """
    place.mkdir()
    run(["mount", "--make-private", first])
    run(["mount", "--bind", first, place])
    run(["umount", first])


def _try_mapped(argv: tuple[str | Path, ...]) -> bool:
    """NFS and SMB have no ID-mapped mounts."""
    try:
        run(argv)
    except CommandFailed:
        return False
    return True


def _is_account(number: int) -> bool:
    return number != 0 and not FIRST_ID <= number < FIRST_ID + ID_COUNT


def plan_id_map(owner: int, wanted: int | None, first_id: int) -> Iterator[str]:
    """Yield the ranges STORED:SEEN:COUNT of a mount's user or group IDs. Pure."""
    if not _is_account(owner):
        yield f"{FIRST_ID}:{first_id}:{ID_COUNT}"
        return
    own = (owner if owner < ID_COUNT else FIRST_USER) if wanted is None else wanted
    yield f"{owner}:{first_id + own}:1"
    for start, end in ((0, own), (own + 1, ID_COUNT)):
        yield from [f"{FIRST_ID + start}:{first_id + start}:{end - start}"] if start < end else []


def prepare_folder(folder: Path, owner: int = 0) -> None:
    """Mount an empty tmpfs that only `owner` can enter. Unlike /run, it can hold device nodes."""
    release_folder(folder)
    folder.mkdir(parents=True)
    options = f"nosuid,noexec,size=1M,mode=0500,uid={owner}"
    run(["mount", "--types", "tmpfs", "--options", options, "slipway", folder])


def release_folder(folder: Path) -> None:
    """Unmount what `prepare_folder` and `mount_directory` have mounted. It deletes no file."""
    if folder in read_mount_sources():
        run(["umount", "--lazy", folder])
    if folder.exists():
        folder.rmdir()


def _refuse(
    path: Path, reason: str, hint: str | None = None, code: ErrorCode = ErrorCode.INVALID
) -> SlipwayError:
    return SlipwayError(reason, where=str(path), hint=hint, code=code)
