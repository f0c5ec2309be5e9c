"""Plans to rename a stopped container and its disks.

Each disk is renamed in one step, but not all at once. A marker with the new name lets the same
command finish the work after a power cut.
"""

from __future__ import annotations

import shlex
from dataclasses import replace
from pathlib import Path

from agent.core.command_plan import Command, command, plan_replace_file
from agent.core.errors import ContainerError, ErrorCode
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import CONFIG_FILE, METADATA_FILE, container_dir
from agent.guest_model.lxc.record import with_disks
from agent.guests.container import plan, rootfs
from agent.guests.container.definition import Container
from agent.guests.vm.definition import plan_publish
from agent.ownership.keys import make_guest_key

MARKER = "renaming"


def read_unfinished_rename(name: str) -> str:
    """Return the new name of a container whose renaming was interrupted, or ""."""
    path = container_dir(name) / MARKER
    return path.read_text().strip() if path.exists() else ""


def check_not_renaming(name: str, new: str = "") -> None:
    """Raise ContainerError if a rename to another name than `new` was interrupted."""
    if (begun := read_unfinished_rename(name)) not in ("", new):
        raise ContainerError(
            f"renaming the container {name} to {begun} was interrupted",
            hint=f"To finish it, run: slipway container rename {name} {begun}",
            code=ErrorCode.CONFLICT,
        )


def plan_rename(container: Container, new: str) -> list[Command]:
    """Plan the renaming. The new name is unused, or that of an interrupted attempt."""
    name, record = container.name, container.seen.record
    old_dir, new_dir = container_dir(name), container_dir(new)
    resumes = bool(read_unfinished_rename(name))
    if (other := query.read_configuration(new)) and ContainerConfig(
        other
    ).mac != container.config.mac:
        query.check_name_unused(new)
    renames: list[Command] = []
    for disk in container.disks:
        renamed = disk.disk.name_for(new)
        if disk.exists or disk.aside:
            renames += disk.plan_clean_up_rollback()
            renames += disk.volume.plan_rename(disk.volumes[renamed], disk.snapshots)
    free = [plan.require_no_disk(x.volumes, new, x.disk.name_for(new)) for x in container.disks]
    preconditions = (*plan.require_stopped(container.seen), *(() if resumes else free))
    config = container.keep_identity(container.config.with_values({"lxc.uts.name": (new,)}))
    volumes, root = container.volumes, record.root.name_for(new)
    return [
        replace(plan_replace_file(old_dir / MARKER, f"{new}\n"), preconditions=preconditions),
        command("install", "--directory", "--mode=0711", new_dir, undo=_remove_if_empty(new_dir)),
        *renames,
        *volumes[root].plan_open(),
        rootfs.plan_write_files({"etc/hostname": f"{new}\n"}, volumes[root].path),
        *volumes[root].plan_close(),
        # With only its metadata, the container would count as an incomplete one.
        replace(
            plan_replace_file(new_dir / CONFIG_FILE, with_disks(config.text, new, record)),
            final=True,
        ),
        plan_replace_file(new_dir / METADATA_FILE, plan.format_metadata(record)),
        plan_delete_own_files(old_dir, MARKER),
        plan_publish([container.key, make_guest_key("container", new)], container.cluster),
    ]


def plan_delete_own_files(folder: Path, *more: str) -> Command:
    """Plan to delete a container's own files, and its directory unless the user has files there."""
    files = (folder / name for name in (CONFIG_FILE, METADATA_FILE, *more))
    script = f'rm --force -- "$@" && {{ {shlex.join(_remove_if_empty(folder))} || true; }}'
    return command("sh", "-c", script, "sh", *files)


def _remove_if_empty(folder: Path) -> tuple[str, ...]:
    return "find", str(folder), "-maxdepth", "1", "-type", "d", "-empty", "-delete"
