"""Mounts a container's images and volumes before it starts, and releases them after it stops.

LXC reports a container as stopped before it runs the post-stop hook. That hook may therefore run
after the next start, or during an operation, so it releases only what its own start has mounted.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from agent.core.command_plan import Command, plan_call, run_plan
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.model import Model
from agent.core.wait import wait_until
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import (
    MAX_VOLUMES,
    RUNTIME_DIR,
    ContainerDisk,
    ContainerMetadata,
    ImageStorage,
    container_dir,
    mount_lock_path,
)
from agent.guest_model.lxc.state import ContainerState
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guests.container.plan import require_stopped
from agent.node.storage import LvmThin

# At boot, a storage may be mounted later than its containers start.
STORAGE_SECONDS = 60


class _Attachment(Model):
    """The disks that were mounted for a start, and the id of LXC's process for that start."""

    monitor: int
    disks: tuple[ContainerDisk, ...]


def attach_disks(name: str, record: ContainerMetadata, monitor: int) -> None:
    """Mount the disks of a container that is about to start. Raises SlipwayError."""
    disks = tuple(disk for disk in record.disks if disk.is_mounted_by_hook)
    with file_lock(mount_lock_path(name)):
        write_atomically(_marker(name), _Attachment(monitor=monitor, disks=disks).model_dump_json())
        # After a crash, ext4 takes up to a minute to mount each shared disk. In sequence, a few of
        # them would exceed Pacemaker's timeout on every node.
        with ThreadPoolExecutor(MAX_VOLUMES + 1) as pool:
            list(pool.map(partial(_attach_disk, name), disks))


def _attach_disk(name: str, disk: ContainerDisk) -> None:
    if isinstance(disk.storage, ImageStorage):
        is_ready = partial(query.is_available, disk.storage)
        wait_until(is_ready, STORAGE_SECONDS, f"the storage {disk.storage}", pause=1)
    volume = ContainerVolumes(disk.storage)[disk.name_for(name)]
    if not volume.path.is_mount():
        run_plan(volume.plan_open())


def plan_release(seen: ContainerState) -> tuple[ContainerState, tuple[Command, ...]]:
    """Plan to release a stopped container's disks, and return its state after that.

    A plan that reads the disks needs this first, or the post-stop hook could unmount them under it.
    """
    if seen.is_active or not any(disk.is_mounted_by_hook for disk in seen.record.disks):
        return seen, ()
    name, extras = seen.name, tuple(replace(disk, is_open=False) for disk in seen.extras)
    release = plan_call(partial(release_disks, name, seen.record), "container", "release", name)
    proven = replace(release, preconditions=require_stopped(seen))
    return replace(seen, is_open=False, extras=extras), (proven,)


def release_disks(name: str, record: ContainerMetadata | None = None, monitor: int = 0) -> None:
    """Unmount a stopped container's disks. Raises SlipwayError if this node still uses one.

    Args:
        record: Also names the disks that an interrupted operation may have left mounted.
        monitor: Release the disks only if they were mounted for this process.
    """
    disks = [disk for disk in record.disks if disk.is_mounted_by_hook] if record else []
    if not disks and not _marker(name).exists():
        return
    with file_lock(mount_lock_path(name)):
        with suppress(FileNotFoundError):
            attachment = _Attachment.model_validate_json(_marker(name).read_text())
            if monitor and monitor != attachment.monitor:
                return
            disks += [disk for disk in attachment.disks if disk not in disks]
        for disk in disks:
            volume = ContainerVolumes(disk.storage)[disk.name_for(name)]
            if volume.path.is_mount() or not isinstance(disk.storage, LvmThin):
                run_plan(volume.plan_close(), undo=False)
        _marker(name).unlink(missing_ok=True)
        _remove_if_unused(container_dir(name))


def _remove_if_unused(folder: Path) -> None:
    """The mount points of an HA-managed container would keep its name in use on every node."""
    with suppress(OSError):
        paths = list(folder.iterdir())
        for path in (*paths, folder) if all(path.is_dir() for path in paths) else ():
            path.rmdir()


def _marker(name: str) -> Path:
    """usr/lib/slipway/guest-agent looks for this file too."""
    return RUNTIME_DIR / f"{name}.disks"
