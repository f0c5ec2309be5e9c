"""Prepares the disks and the configuration of a restored container."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from uuid import uuid4

from agent.backup import container_sizes, containers, files
from agent.backup.model import Backup
from agent.backup.restore.model import RestoreChanges
from agent.backup.restore.storages import find_container_storage
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.operation import Plan
from agent.core.progress import report_note, warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.identity import with_identity
from agent.guest_model.lxc import query
from agent.guest_model.lxc.grants import with_grants
from agent.guest_model.lxc.model import (
    CONFIG_FILE,
    ContainerDisk,
    ContainerMetadata,
    ContainerStorage,
)
from agent.guests.container.grants import select_restorable_grants
from agent.guests.networking import disconnect_container_copy
from agent.node import config

# Restores a container with these disks and this configuration.
Attempt = Callable[[ContainerMetadata, ContainerConfig], Plan]


def restore_container(
    backup: Backup,
    name: str,
    changes: RestoreChanges,
    attempt: Attempt,
    present: Mapping[str, ContainerStorage] | None = None,
) -> Plan:
    """Make an attempt, and a second one with larger disks if the files do not fit.

    `present` has the storages of the disks that are replaced, by their paths. Raises SlipwayError.
    """

    def place(disk: ContainerDisk) -> ContainerDisk:
        if changes.storage:
            storage = query.choose_storage(config.load(), changes.storage)
        elif present and disk.path in present:
            storage = present[disk.path]
        else:
            storage = find_container_storage(disk, is_copy=backup.is_copy(name))
        return disk.model_copy(update={"storage": storage})

    record = query.read_metadata(backup.path)
    record = record.with_disks([place(disk) for disk in record.disks if disk.path and disk.backup])
    configuration, size = _make_config(backup, name, record, changes), changes.root_bytes
    message = f"the files of {backup.guest} do not fit on its disks"
    can_grow = not size or len(record.disks) > 1
    for has_failed in (False, True) if can_grow else (False,):
        if has_failed:
            report_note(f"{message}; trying larger ones")
        sized = container_sizes.choose_sizes(record, backup.path, size, has_failed=has_failed)
        try:
            return attempt(sized, configuration)
        except CommandFailed as error:
            if not container_sizes.is_disk_full(error):
                raise
    hint = "Choose a larger root disk with --size."
    hint += " Without it, the size is chosen automatically." if size else ""
    raise SlipwayError(message, hint=hint, code=ErrorCode.CONFLICT)


def _make_config(
    backup: Backup, name: str, record: ContainerMetadata, changes: RestoreChanges
) -> ContainerConfig:
    saved = ContainerConfig(files.read_text(backup.path / CONFIG_FILE))
    text, left = containers.restore_config(saved.text, name, record)
    new = with_grants(ContainerConfig(text), name, select_restorable_grants(saved, name))
    if left:
        warn("these configuration lines were not restored; review them:")
        for line in left:
            warn(f"  {line}")
    if backup.is_copy(name):
        new = ContainerConfig(containers.make_copy_config(new.text, query.generate_mac))
    new = changes.edit_container(new)
    if backup.is_copy(name) and not changes.connect:
        new = disconnect_container_copy(name, new)
    return with_identity(new, backup.restored_as or str(uuid4()))
