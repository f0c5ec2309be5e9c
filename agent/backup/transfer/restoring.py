"""Plans the restore of a VM from a mounted backup, to volumes on any storage."""

from __future__ import annotations

from functools import partial

from agent.backup import definition, files, vms
from agent.backup.model import Backup
from agent.backup.transfer.disks import SavedDisk, read_saved_disks
from agent.core.command_plan import Command, plan_described_call
from agent.core.errors import SlipwayError
from agent.storage.volumes.model import Volume


def read_repository_disks(backup: Backup, _name: str) -> dict[str, vms.Fill]:
    """Check the disks of a mounted backup, and return their plans. Raises SlipwayError."""
    saved = read_saved_disks(backup.path)
    targets = definition.list_saved_disks(*files.read_definitions(backup.path))
    if missing := [target for target in targets if target not in saved]:
        raise SlipwayError(f"the backup lacks the disk {missing[0]}")
    return {x: partial(_plan_fill, backup.guest, x, saved[x]) for x in targets}


def _plan_fill(guest: str, target: str, saved: SavedDisk, volume: Volume) -> tuple[Command, ...]:
    copy = partial(saved.copy_to, volume.image, f"restoring {guest}: {target}")
    step = plan_described_call(copy, f"restore {target} to {volume}")
    guarded = volume.destination.guard(step, saved.layout.data_bytes, saved.estimate_data)
    return *volume.plan_allocate(saved.layout.size), guarded
