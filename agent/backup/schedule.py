"""Scheduled backups: one systemd service and timer per schedule.

In a cluster, a schedule is a record in the CIB, and every member has its units. Each member backs
up the guests that it owns at the time, so a schedule follows its guests.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.core.command_plan import Command, command, plan_write_file, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.lock import file_lock
from agent.core.process import run
from agent.core.template import render
from agent.definitions.keys import check_name

log = logging.getLogger(__name__)

UNIT_DIR = Path("/etc/systemd/system")
# A command and the reconciler would otherwise cancel each other's systemd jobs.
LOCK = Path("/run/slipway/backup-schedules.lock")
NAME_PATTERN = re.compile(r"[a-z0-9][a-z0-9-]{0,40}")
# systemd expands "%" and "$" in units, and splits words at spaces.
SAFE_TARGET_PATTERN = re.compile(r"[A-Za-z0-9_./:+-]+")


_WORDS = re.compile(r"backup run (.*) --to (\S+) --keep (\d+)")
_RECORD = re.compile(r"([0-9]{1,9})\|([^|]*)\|([^|]*)\|(.*)")
_CALENDAR = re.compile(r"^OnCalendar=(.*)$", re.MULTILINE)
# The option that marks the units of a cluster schedule.
CLUSTER_SCHEDULE_OPTION = "--here"


@dataclass(frozen=True)
class BackupSchedule:
    """A backup schedule.

    Attributes:
        keep: The retention: how many backups of each guest to keep.
        place: The backup target.
        guests: The guests to back up; empty for all.
        calendar: A systemd calendar expression.
    """

    keep: int
    place: str
    guests: tuple[str, ...]
    calendar: str

    def __str__(self) -> str:
        return f"{self.keep}|{self.place}|{','.join(self.guests)}|{self.calendar}"


def _parse_schedule(text: str) -> BackupSchedule | None:
    if not (match := _RECORD.fullmatch(text)):
        return None
    keep, place, guests, calendar = match.groups()
    return BackupSchedule(int(keep), place, tuple(filter(None, guests.split(","))), calendar)


SCHEDULES = registry.BACKUP_SCHEDULES.with_codec(_parse_schedule)


def parse_schedules(texts: Mapping[str, str]) -> dict[str, BackupSchedule]:
    """Return the schedules among the CIB records `texts` by name, skipping malformed ones."""
    return SCHEDULES.read_all(texts)


def check_calendar(calendar: str) -> None:
    """Raise SlipwayError unless the calendar expression is valid and occurs in the future."""
    hint = 'write "daily" or "Mon..Fri 22:30"'
    if not calendar.isprintable():
        raise SlipwayError(
            f"invalid calendar expression: {calendar!r}",
            hint=hint,
            code=ErrorCode.INVALID,
            field="calendar",
        )
    result = run(["systemd-analyze", "calendar", "--", calendar], check=False)
    if result.status != 0:
        raise SlipwayError(
            f"invalid calendar expression: {calendar!r}",
            hint=hint,
            code=ErrorCode.INVALID,
            field="calendar",
        )
    if "Next elapse: never" in result.stdout:
        raise SlipwayError(
            f"the schedule would never run: {calendar!r} is in the past",
            hint=hint,
            code=ErrorCode.INVALID,
            field="calendar",
        )


def find_next_run(calendar: str) -> int:
    """Return the next time of a calendar expression, or 0 if it has none."""
    answer = run(["systemd-analyze", "calendar", "--", calendar], check=False).stdout
    found = re.search(
        r"^ *(?:Next elapse|\(in UTC\)): \w+ ([0-9: -]{19}) UTC$", answer, re.MULTILINE
    )
    return int(datetime.fromisoformat(f"{found[1]}Z").timestamp()) if found else 0


def plan_add_schedule(
    name: str, guests: Sequence[str], place: str, keep: int, calendar: str
) -> tuple[Command, ...]:
    """Plan to add or change a schedule of this node. Empty `guests` means all guests.

    Raises SlipwayError.
    """
    return plan_install_units(name, BackupSchedule(keep, place, tuple(guests), calendar))


def plan_install_units(
    name: str, made: BackupSchedule, *, shared: bool = False
) -> tuple[Command, ...]:
    """Plan to install a schedule's units on this node. `shared` marks a cluster schedule.

    Raises SlipwayError.
    """
    unit = unit_name(name)
    return (
        *(
            plan_write_file(UNIT_DIR / path, text, "0644")
            for path, text in render_units(name, made, shared=shared).items()
        ),
        command("systemctl", "daemon-reload"),
        command("systemctl", "enable", f"{unit}.timer"),
        # An active timer keeps its old time until it is restarted.
        command("systemctl", "restart", f"{unit}.timer"),
    )


def render_units(name: str, made: BackupSchedule, *, shared: bool) -> dict[str, str]:
    """Return the contents of a schedule's units by file name. Raises SlipwayError."""
    place = made.place
    if not SAFE_TARGET_PATTERN.fullmatch(place):
        raise SlipwayError(
            "a schedule's target may contain only letters, digits and . _ / : + -",
            where=place,
            code=ErrorCode.INVALID,
        )
    words = [*(check_name(guest) for guest in made.guests)] or ["--all"]
    words += [CLUSTER_SCHEDULE_OPTION] if shared else []
    arguments = " ".join([*words, "--to", place, "--keep", str(made.keep)])
    service = render("agent/etc/systemd/system/backup.service", name=name, arguments=arguments)
    timer = render("agent/etc/systemd/system/backup.timer", name=name, calendar=made.calendar)
    unit = unit_name(name)
    return {f"{unit}.service": service, f"{unit}.timer": timer}


def publish_schedule(
    name: str, made: BackupSchedule, *, show: bool, shared: RecordStore = Cib()
) -> None:
    """Store a schedule in the CIB. Raises SlipwayError for an invalid one, before any write."""
    render_units(name, made, shared=True)
    if not show:
        SCHEDULES[name].write(shared, made)


def delete_cluster_schedule(name: str, *, show: bool, shared: RecordStore = Cib()) -> None:
    """Delete a schedule from the CIB, if there is a cluster. Raises CommandFailed."""
    if local_daemons.is_cluster_configured() and not show:
        SCHEDULES[name].delete(shared)


def is_cluster_schedule(name: str, shared: RecordStore = Cib()) -> bool:
    """Return whether the CIB has this schedule, valid or not. Raises CommandFailed."""
    return local_daemons.is_cluster_configured() and SCHEDULES[name].exists(shared.texts())


def reconcile_units(told: Mapping[str, str]) -> None:
    """Update this node's units to match the schedules in the CIB records `told`.

    An invalid record is logged and skipped; units from its last valid version stay.
    """
    with file_lock(LOCK):
        _update_units(told)


def _update_units(told: Mapping[str, str]) -> None:
    wanted = SCHEDULES.list_keys(told)
    parsed = parse_schedules(told)
    for name in wanted:
        try:
            commands = _plan_update(name, parsed.get(name))
        except SlipwayError as error:
            fix = f"define it again, or run: slipway backup job delete {name}"
            log.warning("the backup schedule %s is invalid (%s); %s", name, error.message, fix)
        else:
            run_plan(commands, undo=False)
    for name, path in _services().items():
        if name not in wanted and f" {CLUSTER_SCHEDULE_OPTION} " in path.read_text():
            run_plan(plan_remove_schedule(name), undo=False)


def _plan_update(name: str, made: BackupSchedule | None) -> tuple[Command, ...]:
    """Return no commands if the units are current. Raises SlipwayError for a bad schedule."""
    if made is None:
        raise SlipwayError("its record is malformed")
    if all(_read(path) == text for path, text in render_units(name, made, shared=True).items()):
        return ()
    check_calendar(made.calendar)
    return plan_install_units(name, made, shared=True)


def list_local_schedules() -> dict[str, BackupSchedule]:
    """Return the schedules that this node has units for, by name."""
    found = {}
    for name, path in _services().items():
        words, timer = _WORDS.search(path.read_text()), path.with_suffix(".timer")
        calendar = _CALENDAR.search(timer.read_text()) if timer.exists() else None
        if words and calendar:
            guests = tuple(word for word in words[1].split() if not word.startswith("--"))
            found[name] = BackupSchedule(int(words[3]), words[2], guests, calendar[1])
    return found


def _services() -> dict[str, Path]:
    """Return the service file of each of this node's schedules, by the schedule's name."""
    paths = sorted(UNIT_DIR.glob("slipway-backup-*.service"))
    return {path.stem.removeprefix("slipway-backup-"): path for path in paths}


def _read(path: str) -> str:
    return (UNIT_DIR / path).read_text() if (UNIT_DIR / path).exists() else ""


def has_units(name: str) -> bool:
    """Return whether this node has the schedule's timer. Raises SlipwayError for a bad name."""
    return (UNIT_DIR / f"{unit_name(name)}.timer").exists()


def plan_remove_schedule(name: str) -> tuple[Command, ...]:
    """Plan to remove a schedule and stop its running backup.

    Raises SlipwayError if the schedule does not exist.
    """
    unit = unit_name(name)
    if not has_units(name):
        raise SlipwayError(
            f"there is no schedule {name}",
            hint="see: systemctl list-timers",
            code=ErrorCode.NOT_FOUND,
        )
    return (
        command("systemctl", "disable", "--now", f"{unit}.timer"),
        # Without its unit file, a running service would be killed and could not clean up.
        command("systemctl", "stop", f"{unit}.service"),
        command("rm", UNIT_DIR / f"{unit}.timer", UNIT_DIR / f"{unit}.service"),
        command("systemctl", "daemon-reload"),
    )


def unit_name(name: str) -> str:
    """Return the name of the schedule's units, without a suffix. Raises SlipwayError."""
    if not NAME_PATTERN.fullmatch(name):
        raise SlipwayError(
            f"invalid schedule name: {name!r}", hint="use a-z, 0-9 and -", code=ErrorCode.INVALID
        )
    return f"slipway-backup-{name}"
