"""Plans the commands of container operations. Pure, except that identities are random.

A function's `volumes` are those of the root disk's storage.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from uuid import uuid4

from agent.core.command_plan import (
    Command,
    command,
    delete_tree_argv,
    destructive_command,
    plan_replace_file,
)
from agent.core.errors import ContainerError, ErrorCode
from agent.core.file_calls import create_directory, delete_empty_directory
from agent.core.library_call import convert_to_words
from agent.core.preconditions import Precondition, require_absent, require_output
from agent.guest_model.container import ContainerConfig
from agent.guest_model.identity import with_identity
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import nics
from agent.guest_model.lxc.model import (
    CONFIG_FILE,
    METADATA_FILE,
    NO_NIC,
    ContainerMetadata,
    ContainerSpec,
    ContainerStorage,
    container_dir,
)
from agent.guest_model.lxc.record import with_disks
from agent.guest_model.lxc.state import INCOMPLETE, RUNNING, STOPPED, ContainerState, DiskState
from agent.guest_model.lxc.volumes import ContainerVolumes, guard_transfers
from agent.guest_model.metadata import read_metadata, with_metadata
from agent.guest_model.spellings import has_network_files
from agent.guests.container import rootfs
from agent.guests.container.copying import DiskCopy, plan_copies, plan_while_frozen
from agent.node.storage import LvmThin


def list_new_disks(
    name: str, record: ContainerMetadata, volumes: ContainerVolumes
) -> list[DiskState]:
    """Return the disks that a new container gets, in the order in which they are mounted."""
    return [
        DiskState(x, x.name_for(name), volumes if x == record.root else ContainerVolumes(x.storage))
        for x in record.attached
    ]


def plan_create(
    container: ContainerSpec,
    record: ContainerMetadata,
    volumes: ContainerVolumes,
    template: Path,
    *,
    extract: Callable[[Path, Path], Sequence[Command]] = rootfs.plan_extract_template,
    customize: Sequence[Command] | None = None,
    edit: Callable[[ContainerConfig], ContainerConfig] = lambda config: config,
) -> tuple[Command, ...]:
    """Plan to create a container from a template. LXC lists it only when it is complete.

    Args:
        extract: Plans to extract the archive into the root file system.
        customize: Changes the extracted files; by default, to the container's name and network.
        edit: Changes the new configuration.
    """
    root, *extras = disks = list_new_disks(container.name, record, volumes)
    config = ContainerConfig(lxc.render_config(container, volumes[root.name].lxc_source))
    if container.network == NO_NIC:
        config = nics.without_nic(config, 0)
    for nic in container.networks:
        config = nics.with_nic(config, nic)
    if customize is None:
        customize = (rootfs.plan_write_host_settings(container, root.path),)
    places = [(disk.path, root.path / disk.disk.path[1:]) for disk in extras]
    return (
        *plan_container_dir(container.name, record, volumes),
        *(step for x in disks for step in x.volume.plan_allocate(x.disk.size_bytes)),
        *(step for path, place in places for step in rootfs.plan_bind(path, root.path, place)),
        *guard_transfers(extract(template, root.path), volumes, template),
        *customize,
        *(command("umount", place) for _, place in reversed(places)),
        *(step for disk in disks for step in plan_finish_disk(disk)),
        _configure(container.name, with_disks(edit(config).text, container.name, record)),
    )


def plan_finish_disk(new: DiskState) -> tuple[Command, ...]:
    """Plan to limit and close a new disk after it was filled."""
    return *new.volume.plan_limit(new.disk.size_bytes), *new.volume.plan_close()


def plan_clone(
    source: ContainerState,
    container: ContainerSpec,
    volumes: ContainerVolumes,
    *,
    linked: bool,
    target: tuple[ContainerStorage, ContainerVolumes] | None = None,
) -> tuple[Command, ...]:
    """Plan to clone a container. Only the name and networks of `container` are used.

    `target` is the storage for the clone's disks; by default, each is beside its source. Raises
    ContainerError if the storage or a part of the source does not allow it.
    """
    name, disks = container.name, source.list_attached(volumes)
    can_link = disks[0].volume.can_link
    is_thick = isinstance(source.record.storage, LvmThin) and not can_link
    if not linked and source.state == RUNNING and is_thick and not target:
        raise ContainerError(
            f"{source.name} is running, and its storage cannot copy a disk that is in use",
            hint=f"run: slipway container stop {source.name}",
            code=ErrorCode.CONFLICT,
        )
    if linked and target:
        raise ContainerError("a linked clone stays on the storage of its source")
    copies = [DiskCopy(x, x.disk.name_for(name), target[1] if target else x.volumes) for x in disks]
    if linked:
        copies = [replace(copy, method="linked") for copy in copies]
    elif not target and len(disks) == 1 and (can_link or is_thick):
        copies = [replace(copies[0], method="full")]
    moved = {"storage": target[0]} if target else {}
    record = source.record.with_disks([each.disk.model_copy(update=moved) for each in disks])
    root, writes = copies[0], has_network_files(ContainerConfig(source.configuration))
    return (
        *plan_container_dir(name, record, root.volumes),
        *plan_copies(source.name, copies, running=source.state == RUNNING),
        *root.volume.plan_open(),
        rootfs.plan_write_host_settings(container, root.volume.path, network_files=writes),
        rootfs.plan_renew_host_keys(root.volume.path),
        *root.volume.plan_close(),
        _configure(name, _make_clone_config(source, container, record)),
    )


def _make_clone_config(
    source: ContainerState, new: ContainerSpec, record: ContainerMetadata
) -> str:
    config = ContainerConfig(lxc.make_clone_config(source.configuration, new.name, "", new.network))
    if "lxc.net.0.type" not in config.values:
        config = nics.without_nic(config, 0)
    for nic in (nic for nic in new.networks if nic.bridge):
        config = nics.with_nic(config, nic)
    metadata = read_metadata(config).for_clone()
    return with_disks(with_metadata(config, metadata).text, new.name, record)


def plan_undo_interrupted_rollback(
    seen: ContainerState, volumes: ContainerVolumes
) -> tuple[Command, ...]:
    """Plan to restore the old disks if a rollback was interrupted before the new ones existed."""
    return tuple(step for disk in seen.list_disks(volumes) for step in disk.plan_bring_back())


def plan_delete(seen: ContainerState, volumes: ContainerVolumes) -> tuple[Command, ...]:
    """Plan to delete a container and its disks. Raises ContainerError unless it is stopped."""
    check_stopped(seen)
    stopped = require_stopped(seen)
    return (
        *(step for disk in seen.list_disks(volumes) for step in disk.plan_delete(*stopped)),
        destructive_command(*delete_tree_argv(container_dir(seen.name)), preconditions=stopped),
    )


def plan_snapshot(
    seen: ContainerState, label: str, volumes: ContainerVolumes
) -> tuple[Command, ...]:
    """Plan a snapshot of all attached disks. Raises ContainerError if the name is in use.

    The snapshot exists once the root disk has it, so that comes last.
    """
    if label in seen.snapshots:
        raise ContainerError(
            f"{seen.name} already has a snapshot {label}", code=ErrorCode.CONFLICT, field="snapshot"
        )
    disks = seen.list_attached(volumes)
    root, *extras = (disk.volume.plan_snapshot(label) for disk in disks)
    # The root disk may have its snapshot although that step has failed, so the others are kept.
    taken = [replace(x, undo=()) if x.makes else x for steps in extras for x in steps] + [*root]
    return (
        *plan_undo_interrupted_rollback(seen, volumes),
        *_remove_snapshots(disks, label),
        *(plan_while_frozen(seen.name, taken) if disks[1:] and seen.state == RUNNING else taken),
    )


def plan_delete_snapshot(
    seen: ContainerState, label: str, volumes: ContainerVolumes
) -> tuple[Command, ...]:
    """Plan to delete a snapshot. Raises ContainerError if it does not exist."""
    disks = seen.list_disks(volumes)
    if not any(label in disk.snapshots for disk in disks):
        _check_snapshot(seen, label)
    return tuple(_remove_snapshots(disks, label))


def _remove_snapshots(disks: Sequence[DiskState], label: str) -> Iterator[Command]:
    for disk in disks:
        if label in disk.snapshots:
            yield from disk.volume.plan_delete_snapshot(disk.info, label)


def plan_rollback(
    seen: ContainerState, label: str, volumes: ContainerVolumes
) -> tuple[Command, ...]:
    """Plan to roll back the attached disks that have a snapshot.

    Raises ContainerError unless the container is stopped.
    """
    _check_snapshot(seen, label)
    check_stopped(seen)
    commands: list[Command] = []
    for disk in (each for each in seen.list_attached(volumes) if label in each.snapshots):
        first, *others = (
            *disk.plan_clean_up_rollback(),
            *disk.volume.plan_rollback(disk.info, label),
        )
        same = (disk.require_unchanged(),) if disk.exists else ()
        commands += (
            replace(first, preconditions=(*require_stopped(seen), *same, *first.preconditions)),
            *others,
        )
    return tuple(commands)


def plan_container_dir(
    name: str, record: ContainerMetadata, volumes: ContainerVolumes
) -> tuple[Command, ...]:
    """Plan to create the container's directory and metadata.

    Afterwards, `plan_delete` treats disks of these names as the container's. So none may exist yet.
    """
    folder = container_dir(name)
    free = (
        require_no_disk(volumes, name, record.root.name_for(name)),
        *(
            require_no_disk(ContainerVolumes(x.storage), name, x.name_for(name))
            for x in record.volumes
        ),
    )
    return (
        # A power cut may have left an empty directory.
        Command(delete_empty_directory(folder), may_fail=True, preconditions=free),
        Command(
            create_directory(folder, 0o711), convert_to_words(delete_tree_argv(folder)), makes=True
        ),
        plan_replace_file(folder / METADATA_FILE, format_metadata(record)),
    )


def format_metadata(record: ContainerMetadata) -> str:
    """Return the content of slipway.json."""
    return record.model_dump_json(indent=2) + "\n"


def require_no_disk(volumes: ContainerVolumes, container: str, name: str) -> Precondition:
    """Require that the storage has no disk of this name."""
    return require_absent(
        volumes[name].identity_argv, otherwise=f"a disk for container {container} already exists"
    )


def _configure(name: str, text: str) -> Command:
    """Write the configuration with a new identity."""
    config = with_identity(ContainerConfig(text), str(uuid4()))
    return plan_replace_file(container_dir(name) / CONFIG_FILE, config.text)


def check_stopped(seen: ContainerState) -> None:
    """Raise ContainerError unless the container is stopped."""
    if seen.is_active:
        does = "is running" if seen.state == RUNNING else f"is not stopped but {seen.state}"
        raise ContainerError(
            f"the container {seen.name} {does}",
            hint=f"run: slipway container stop {seen.name}",
            code=ErrorCode.CONFLICT,
        )


def require_stopped(seen: ContainerState) -> tuple[Precondition, ...]:
    """Require that the container is still stopped. LXC does not know an incomplete one."""
    query = lxc.make_state_query(seen.name, seen.copy)
    stopped = require_output(
        *query, contains=STOPPED, otherwise=f"the container {seen.name} is in use"
    )
    return () if seen.state == INCOMPLETE else (stopped,)


def _check_snapshot(seen: ContainerState, label: str) -> None:
    if label not in seen.snapshots:
        raise ContainerError(
            f"{seen.name} has no snapshot {label}",
            hint=f"available snapshots: {', '.join(seen.snapshots) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
