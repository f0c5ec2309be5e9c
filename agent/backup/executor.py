"""Backs up guests: reads the node's state, plans, and runs the plan."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from agent.backup import containers, files, labels, local_guests, permissions, vms
from agent.backup.checksums import with_checksums
from agent.backup.model import (
    KINDS,
    TEST_COPY_PATTERN,
    Backup,
    BackupKind,
    Retention,
    guest_backup_dir,
    list_backups,
    make_backup_name,
    select_backup,
)
from agent.backup.retention import delete_expired, plan_delete_expired
from agent.core.command_plan import Command, run_plan
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.core.operation import Plan, apply_plan
from agent.core.progress import report_note
from agent.node.guest_lock import lock_guest
from agent.ownership.keys import check_name, make_guest_key

UNKNOWN_GUEST = "there is no guest"
LOCK = Path("/run/slipway-backup.lock")


def list_guests_to_back_up() -> dict[str, BackupKind]:
    """Return the kind of every guest that this node backs up, by name."""
    return {name: kind for kind, name in list_kinds_to_back_up()}


def list_kinds_to_back_up() -> list[tuple[BackupKind, str]]:
    """Return the kind and name of every guest that this node backs up. Two may share a name."""
    return [x for x in local_guests.list_owned_kinds() if not TEST_COPY_PATTERN.fullmatch(x[1])]


def report_busy() -> None:
    """Report the wait for `LOCK`. Two schedules may come due at once."""
    report_note("another backup is running; waiting for it to finish")


def back_up_guests(
    names: Sequence[str],
    place: Path,
    retention: Retention,
    *,
    lock: Path = LOCK,
    notes: Mapping[str, str] | None = None,
) -> tuple[str, ...]:
    """Back up the guests one after the other, and return a message for each failure.

    Expired backups are deleted after the new one is complete.
    """

    def back_up(name: str, kind: BackupKind) -> None:
        with lock_guest(name, "backup"):
            label = labels.make_label(
                make_guest_key(kind, name), (notes or {}).get(name, ""), retention
            )
            run_plan(labels.with_label(with_checksums(_plan(name, kind, place)), label))
        delete_expired(name, kind, place, retention)

    with file_lock(lock, report_busy):
        return try_each_guest(names, back_up)


def plan_backups(
    names: Sequence[str], place: Path, retention: Retention
) -> tuple[Plan, tuple[str, ...]]:
    """Return the dry run of `back_up_guests`, and a message for each guest that would fail."""
    commands: list[Command] = []

    def add(name: str, kind: BackupKind) -> None:
        commands.extend(with_checksums(_plan(name, kind, place)))
        commands.extend(plan_delete_expired(name, kind, place, retention))

    failed = try_each_guest(names, add)
    return apply_plan(commands, dry_run=True), failed


def try_each_guest(
    names: Sequence[str], action: Callable[[str, BackupKind], None]
) -> tuple[str, ...]:
    """Call the action with each guest's name and kind, and return a message for each failure."""
    known, failed = set(list_kinds_to_back_up()), list[str]()
    for name in names:
        kinds = [kind for kind in KINDS if (kind, name) in known]
        with _collecting(failed, name):
            if check_name(name) and not kinds:
                raise SlipwayError(f"{UNKNOWN_GUEST} {name}")
            for kind in kinds:
                with _collecting(failed, name):
                    action(name, kind)
    return tuple(failed)


@contextmanager
def _collecting(failed: list[str], name: str) -> Iterator[None]:
    try:
        yield
    except (SlipwayError, OSError) as error:
        failed.append(f"{name}: {error}")


def _plan(name: str, kind: BackupKind, place: Path) -> tuple[Command, ...]:
    files.check_inside_target(guest_backup_dir(place, kind, name), place)
    time = make_backup_name(
        datetime.now(UTC), [each.time for each in list_backups(place, kind, name)]
    )
    if kind == "vm":
        return vms.plan_backup(name, place, time)
    source = containers.read_backup_source(name)
    backup = containers.plan_container_backup(
        place, source.seen, source.volumes, time, staging=source.staging
    )
    return *source.preparation, *backup


def find_backup(
    guest: str, place: Path, time: str | None, kind: BackupKind | None = None
) -> Backup:
    """Return one of the caller's backups, by default the newest. Raises SlipwayError."""
    kinds = (kind,) if kind else KINDS
    found = [each for one in kinds for each in list_backups(place, one, check_name(guest))]
    backup = select_backup(permissions.select_own_backups(found), guest, time)
    files.check_inside_target(backup.path, place)
    return backup
