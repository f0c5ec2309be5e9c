"""The age of each guest's newest backup in the targets of its schedules."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from agent.backup import executor, failures, folder_verification
from agent.backup.folders import resolve_backup_target
from agent.backup.job_model import BackupJob
from agent.backup.model import (
    TIME_FORMAT,
    NamedBackup,
    identify_backup,
    is_backup_of,
    list_all_backups,
)
from agent.backup.repository import access, query, snapshots
from agent.backup.section import list_own_jobs
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.model import Model
from agent.core.process import run
from agent.ownership.identity import GuestId, identify
from agent.ownership.keys import JSON_GUEST_KINDS, JsonGuestKind, make_guest_key

# A guest may miss one run of its schedule.
LATE_INTERVALS = 2
# After this many intervals without a backup, an administrator must act.
VERY_LATE_INTERVALS = 3
# This many runs include the longest interval of a week.
CALENDAR_ITERATIONS = 8
_TIME = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC")


class GuestBackupStatus(Model):
    """The backup status of one guest.

    Attributes:
        schedules: The schedules that back up the guest.
        age: The age of its newest backup in seconds; null if it has none.
        late: A backup is overdue.
        very_late: A backup is long overdue.
        error: Why a backup target could not be read.
        failure: Why the last backup failed.
    """

    guest: str
    kind: JsonGuestKind
    schedules: tuple[str, ...]
    age: int | None
    late: bool
    very_late: bool = False
    error: str = ""
    failure: str = ""


class RepositoryStatus(Model):
    """A repository that this node maintains; see `query.ListedRepository`."""

    name: str
    damage: str
    error: str
    failed_tests: dict[str, str] = {}


class BackupStatus(Model):
    """The output of `slipway backup status`, for the guests that this node owns.

    Attributes:
        damaged: The reason by directory, for each backup that this node has found damaged.
    """

    guests: tuple[GuestBackupStatus, ...]
    repositories: tuple[RepositoryStatus, ...] = ()
    damaged: dict[str, str] = {}


def _list_target(place: str, cluster: ClusterSnapshot) -> Sequence[NamedBackup]:
    if access.is_repository(place, cluster):
        # A backup with a clock in the future must not hide that later ones are missing.
        limit = (datetime.now(UTC) + timedelta(hours=1)).strftime(TIME_FORMAT)
        saved = snapshots.list_snapshots(access.open_repository(place, cluster))
        return snapshots.select_backups(replace(x, time=x.made) for x in saved if x.made < limit)
    return list_all_backups(resolve_backup_target(place))


def read_status_rows(known: Mapping[str, BackupJob]) -> tuple[GuestBackupStatus, ...]:
    """Return the status of this node's guests in the targets of these schedules."""
    own, cluster = executor.list_kinds_to_back_up(), ClusterSnapshot()
    found: dict[str, Sequence[NamedBackup]] = {}
    errors: dict[str, str] = {}
    for place in {each.to for each in known.values()} if own else ():
        try:
            found[place] = _list_target(place, cluster)
        except (SlipwayError, OSError) as error:
            errors[place] = str(error)
    pauses = {name: find_longest_interval(each.on) for name, each in known.items()}
    guests = [identify(make_guest_key(kind, name)) for kind, name in own]
    return build_status_rows(
        guests, known, found, errors, pauses, datetime.now(UTC), failures.load()
    )


def read_backup_status() -> BackupStatus:
    rows = read_status_rows(list_own_jobs())
    repositories = tuple(
        RepositoryStatus(
            name=each.name,
            damage=each.state.damage,
            error=each.failure,
            failed_tests={
                vm: test.error for vm, test in each.scheduled_tests.items() if test.error
            },
        )
        for each in query.list_repositories()
        if each.node == local_node_name()
    )
    damaged = folder_verification.list_damaged_backups()
    return BackupStatus(guests=rows, repositories=repositories, damaged=damaged)


def build_status_rows(
    guests: Iterable[GuestId],
    known: Mapping[str, BackupJob],
    found: Mapping[str, Sequence[NamedBackup]],
    errors: Mapping[str, str],
    pauses: Mapping[str, float],
    now: datetime,
    failed: failures.BackupFailures,
) -> tuple[GuestBackupStatus, ...]:
    """Build the status of each guest. Pure.

    Args:
        known: The schedules by name.
        found: The backups by target.
        errors: The read errors by target.
        pauses: The longest interval of each schedule, in seconds.
    """
    rows = []
    index: defaultdict[tuple[str, str], list[NamedBackup]] = defaultdict(list)
    for place, backups in found.items():
        for backup in backups:
            for word in (backup.guest, identify_backup(backup)):
                index[place, word].append(backup)
    for own in sorted(guests, key=lambda each: (each.name, each.key)):
        guest, kind = own.name, own.kind
        mine = {name: each for name, each in known.items() if guest in (each.guests or (guest,))}
        places = {each.to for each in mine.values()}
        likely = (each for place in places for each in index[place, own.identity or guest])
        made = [each for each in likely if is_backup_of(each, own)]
        age = min((measure_age(each.time, now) for each in made), default=None)
        pause = min((pauses[name] for name in mine), default=0)
        reasons = (failed.get(place, {}).get(guest) for place in sorted(places))
        rows.append(
            GuestBackupStatus(
                guest=guest,
                kind=JSON_GUEST_KINDS[kind],
                schedules=tuple(sorted(mine)),
                age=age,
                late=bool(mine) and (age is None or age > LATE_INTERVALS * pause),
                very_late=bool(mine) and age is not None and age > VERY_LATE_INTERVALS * pause,
                error="; ".join(errors[place] for place in sorted(places) if place in errors),
                failure="; ".join(filter(None, reasons)),
            )
        )
    return tuple(rows)


def measure_age(time: str, now: datetime) -> int:
    """Return the age of a backup with this name, in seconds."""
    made = datetime.strptime(time, TIME_FORMAT).replace(tzinfo=UTC)
    return max(int((now - made).total_seconds()), 0)


def find_longest_interval(calendar: str) -> float:
    """Return the longest interval between two runs of a schedule, in seconds."""
    argv = ["systemd-analyze", "calendar", f"--iterations={CALENDAR_ITERATIONS}", calendar]
    times = [datetime.fromisoformat(each) for each in _TIME.findall(_run_in_utc(argv))]
    return max(_differences(times), default=float("inf"))


def _run_in_utc(argv: Iterable[str]) -> str:
    return run([*argv], env={"TZ": "UTC"}).stdout


def _differences(times: list[datetime]) -> Iterator[float]:
    return ((after - before).total_seconds() for before, after in zip(times, times[1:]))
