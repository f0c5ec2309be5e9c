"""Released functions of agent.guests.backup."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from uuid import uuid4

from agent.core.cli_progress import printing_messages
from agent.guest_model.vm import Vm
from agent.guests.backup import executor
from agent.guests.backup.definition import make_disk_source, make_restored_definition


def run_backups(
    names: Sequence[str], place: Path, keep: int, *, show: bool, lock: Path = executor.LOCK
) -> tuple[str, ...]:
    """Back up guests or print the commands, and return a message for each failure."""
    with printing_messages():
        if not show:
            return executor.back_up_guests(names, place, keep, lock=lock)
        plan, failed = executor.plan_backups(names, place, keep)
    for line in plan.commands:
        print(line)
    return failed


def restore(
    guest: str, place: Path, time: str | None, name: str, storage: str | None = None, *, show: bool
) -> None:
    """Restore a guest, or print the commands."""
    with printing_messages():
        plan = executor.restore_guest(guest, place, time, name, storage, dry_run=show)
    for line in plan.commands:
        print(line)


def restored(xml: str, name: str, places: Mapping[str, Path]) -> str:
    """Return the definition of a restored VM with its disks at these places."""
    sources = {target: make_disk_source(place) for target, place in places.items()}
    return make_restored_definition(Vm(xml), name, str(uuid4()), sources, {})[0].xml
