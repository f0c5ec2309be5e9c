"""Plans the commands of container operations. Pure."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path

from agent.core.command_plan import (
    Command,
    delete_tree_argv,
    destructive_command,
    plan_create_directory,
    plan_write_file,
)
from agent.core.errors import ErrorCode
from agent.core.preconditions import Precondition, require_absent, require_output
from agent.guest_model.container import ContainerConfig
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guests.containers import lxc, rootfs
from agent.guests.containers.model import (
    CONFIG_FILE,
    ContainerError,
    ContainerMetadata,
    ContainerSpec,
    container_dir,
)
from agent.guests.containers.volumes import VolumeBackend

METADATA_FILE = "slipway.json"
RUNNING, STOPPED = "RUNNING", "STOPPED"
INCOMPLETE = "INCOMPLETE"


@dataclass(frozen=True)
class ContainerState:
    """The current state of a container on this node.

    Attributes:
        configuration: Its LXC configuration; empty if its creation was interrupted.
        state: Its LXC state, or `INCOMPLETE`.
        snapshots: Their names, oldest first.
        has_disk: Whether its disk exists.
        disk: The disk's unique id.
        aside: Whether an interrupted rollback has left a renamed disk.
    """

    name: str
    record: ContainerMetadata
    configuration: str
    state: str
    snapshots: tuple[str, ...] = ()
    has_disk: bool = True
    disk: str = ""
    aside: bool = False


def plan_create(
    container: ContainerSpec, record: ContainerMetadata, volumes: VolumeBackend, template: Path
) -> tuple[Command, ...]:
    """Plan to create a container from a template. LXC lists it only when it is complete."""
    root = volumes.path(container.name)
    return (
        *plan_container_dir(container.name, record, volumes),
        *volumes.create(container.name, record.disk_bytes),
        *rootfs.plan_extract_template(template, root),
        rootfs.plan_write_host_settings(container, root),
        *volumes.limit(container.name, record.disk_bytes),
        *volumes.close(container.name),
        *_configure(container.name, lxc.render_config(container, volumes.rootfs(container.name))),
    )


def plan_clone(
    source: ContainerState, container: ContainerSpec, volumes: VolumeBackend, *, linked: bool
) -> tuple[Command, ...]:
    """Plan to clone a container. Only the name and network of `container` are used.

    Raises ContainerError if the storage or a part of the source does not allow it.
    """
    name, size = container.name, source.record.disk_bytes
    if not linked and source.state == RUNNING and not volumes.copies_live:
        raise ContainerError(
            f"{source.name} is running, and its storage cannot copy a disk that is in use",
            hint=f"run: slipway container stop {source.name}",
            code=ErrorCode.CONFLICT,
        )
    if refused := group_devices_by_action(
        ContainerConfig(source.configuration).parts, GuestOperation.CLONE
    ).refused:
        raise ContainerError(
            f"{source.name} cannot be cloned with these parts: {', '.join(map(str, refused))}",
            hint=f"remove them from {container_dir(source.name) / CONFIG_FILE} first",
        )
    copy = volumes.linked_clone if linked else volumes.full_clone
    text = lxc.make_clone_config(
        source.configuration, name, volumes.rootfs(name), container.network
    )
    return (
        *plan_container_dir(name, source.record, volumes),
        *copy(source.name, name, size),
        *volumes.open(name),
        rootfs.plan_write_host_settings(container, volumes.path(name)),
        *volumes.close(name),
        *_configure(name, text),
    )


def plan_undo_interrupted_rollback(
    seen: ContainerState, volumes: VolumeBackend
) -> tuple[Command, ...]:
    """Plan to restore the old disk if a rollback was interrupted before the new one existed."""
    return volumes.bring_back(seen.name) if seen.aside and not seen.has_disk else ()


def plan_delete(seen: ContainerState, volumes: VolumeBackend) -> tuple[Command, ...]:
    """Plan to delete a container and its disk. Raises ContainerError unless it is stopped."""
    _check_stopped(seen)
    stopped = _require_stopped(seen)
    same = _require_same_disk(seen, volumes)
    has_disk = seen.has_disk or seen.aside
    return (
        *_clean_up_rollback(seen, volumes),
        *(volumes.remove(seen.name, seen.snapshots, (*stopped, same)) if has_disk else ()),
        destructive_command(*delete_tree_argv(container_dir(seen.name)), proofs=stopped),
    )


def plan_snapshot(seen: ContainerState, label: str, volumes: VolumeBackend) -> tuple[Command, ...]:
    """Plan a snapshot. Raises ContainerError if the name is in use."""
    if label in seen.snapshots:
        raise ContainerError(f"{seen.name} already has a snapshot {label}", code=ErrorCode.CONFLICT)
    return (*plan_undo_interrupted_rollback(seen, volumes), *volumes.snapshot(seen.name, label))


def plan_delete_snapshot(
    seen: ContainerState, label: str, volumes: VolumeBackend
) -> tuple[Command, ...]:
    """Plan to delete a snapshot. Raises ContainerError if it does not exist."""
    _check_snapshot(seen, label)
    return volumes.remove_snapshot(seen.name, label)


def plan_rollback(seen: ContainerState, label: str, volumes: VolumeBackend) -> tuple[Command, ...]:
    """Plan a rollback to a snapshot. Raises ContainerError unless the container is stopped."""
    _check_snapshot(seen, label)
    _check_stopped(seen)
    newer = seen.snapshots[seen.snapshots.index(label) + 1 :]
    first, *others = (
        *_clean_up_rollback(seen, volumes),
        *volumes.rollback(seen.name, label, newer, seen.record.disk_bytes),
    )
    same = (_require_same_disk(seen, volumes),) if seen.has_disk else ()
    return (replace(first, proofs=(*_require_stopped(seen), *same, *first.proofs)), *others)


def _clean_up_rollback(seen: ContainerState, volumes: VolumeBackend) -> tuple[Command, ...]:
    """Clean up an interrupted rollback: delete the old disk if the new one exists."""
    return (
        volumes.forget_aside(seen.name)
        if seen.aside and seen.has_disk
        else plan_undo_interrupted_rollback(seen, volumes)
    )


def plan_container_dir(
    name: str, record: ContainerMetadata, volumes: VolumeBackend
) -> tuple[Command, ...]:
    """Plan to create the container's directory and metadata.

    Afterwards, `plan_delete` treats a disk of this name as the container's. So none may exist yet.
    """
    folder = container_dir(name)
    free = require_absent(
        *volumes.question(name), otherwise=f"a disk for container {name} already exists"
    )
    return (
        # A power cut may have left an empty directory.
        Command(("rmdir", str(folder)), may_fail=True, proofs=(free,)),
        plan_create_directory(folder, "0711"),
        plan_write_file(folder / METADATA_FILE, record.model_dump_json(indent=2) + "\n"),
    )


def _configure(name: str, text: str) -> tuple[Command, ...]:
    """Write the configuration, and distribute it to the cluster's members.

    The service is started explicitly, because systemd notices new directories but not their files.
    """
    sync = Command(("systemctl", "--no-block", "start", "slipway-guests.service"), may_fail=True)
    return plan_write_file(container_dir(name) / CONFIG_FILE, text), sync


def _check_stopped(seen: ContainerState) -> None:
    if seen.state not in (STOPPED, INCOMPLETE):
        does = "is running" if seen.state == RUNNING else f"is not stopped but {seen.state}"
        raise ContainerError(
            f"the container {seen.name} {does}",
            hint=f"run: slipway container stop {seen.name}",
            code=ErrorCode.CONFLICT,
        )


def _require_stopped(seen: ContainerState) -> tuple[Precondition, ...]:
    """Require that the container is still stopped. LXC does not know an incomplete one."""
    query = ("lxc-info", "--name", seen.name, "--state", "--no-humanize")
    stopped = require_output(*query, says=STOPPED, otherwise=f"the container {seen.name} is in use")
    return () if seen.state == INCOMPLETE else (stopped,)


def _require_same_disk(seen: ContainerState, volumes: VolumeBackend) -> Precondition:
    """Require that the disk has not been replaced since the plan was made."""
    return require_output(
        *volumes.question(seen.name), says=seen.disk, otherwise="the disk was replaced"
    )


def _check_snapshot(seen: ContainerState, label: str) -> None:
    if label not in seen.snapshots:
        raise ContainerError(
            f"{seen.name} has no snapshot {label}",
            hint=f"available snapshots: {', '.join(seen.snapshots) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
