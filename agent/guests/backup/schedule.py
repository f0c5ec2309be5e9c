"""Scheduled backups: one systemd service and timer per schedule.

In a cluster, a schedule is a record in the CIB, and every member has its units. Each member backs
up the guests that it owns at the time, so a schedule follows its guests.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.cluster import local
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.core.command import run
from agent.core.commands import Command, command, perform, write_file
from agent.core.errors import SlipwayError
from agent.core.template import render
from agent.guests.definitions.model import check_name

log = logging.getLogger(__name__)

UNITS = Path("/etc/systemd/system")
NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,40}")
# systemd expands "%" and "$" in units, and splits words at spaces.
PLAIN = re.compile(r"[A-Za-z0-9_./:+-]+")


_WORDS = re.compile(r"backup run (.*) --to (\S+) --keep (\d+)")
_RECORD = re.compile(r"([0-9]{1,9})\|([^|]*)\|([^|]*)\|(.*)")
_CALENDAR = re.compile(r"^OnCalendar=(.*)$", re.MULTILINE)
# The prefix of the CIB records, and the option that marks the units of a cluster schedule.
TEXT, SHARED = "schedule-", "--here"


@dataclass(frozen=True)
class Schedule:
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


def schedules(texts: Mapping[str, str]) -> dict[str, Schedule]:
    """Return the schedules among the CIB records `texts` by name, skipping malformed ones."""
    found = {}
    for name, text in texts.items():
        if name.startswith(TEXT) and (record := _RECORD.fullmatch(text)):
            keep, place, guests, calendar = record.groups()
            words = tuple(filter(None, guests.split(",")))
            found[name.removeprefix(TEXT)] = Schedule(int(keep), place, words, calendar)
    return found


def check_calendar(calendar: str) -> None:
    """Raise SlipwayError unless the calendar expression is valid and occurs in the future."""
    hint = 'write "daily" or "Mon..Fri 22:30"'
    if not calendar.isprintable():
        raise SlipwayError(f"invalid calendar expression: {calendar!r}", hint=hint)
    result = run(["systemd-analyze", "calendar", "--", calendar], check=False)
    if result.status != 0:
        raise SlipwayError(f"invalid calendar expression: {calendar!r}", hint=hint)
    if "Next elapse: never" in result.stdout:
        raise SlipwayError(f"the schedule would never run: {calendar!r} is in the past", hint=hint)


def add(
    name: str, guests: Sequence[str], place: str, keep: int, calendar: str
) -> tuple[Command, ...]:
    """Plan to add or change a schedule of this node. Empty `guests` means all guests.

    Raises SlipwayError.
    """
    return units(name, Schedule(keep, place, tuple(guests), calendar))


def units(name: str, made: Schedule, *, shared: bool = False) -> tuple[Command, ...]:
    """Plan to install a schedule's units on this node. `shared` marks a cluster schedule.

    Raises SlipwayError.
    """
    unit = unit_of(name)
    return (
        *(
            write_file(UNITS / path, text, "0644")
            for path, text in texts(name, made, shared=shared).items()
        ),
        command("systemctl", "daemon-reload"),
        command("systemctl", "enable", f"{unit}.timer"),
        # An active timer keeps its old time until it is restarted.
        command("systemctl", "restart", f"{unit}.timer"),
    )


def texts(name: str, made: Schedule, *, shared: bool) -> dict[str, str]:
    """Return the contents of a schedule's units by file name. Raises SlipwayError."""
    place = made.place
    if not PLAIN.fullmatch(place):
        raise SlipwayError(
            "a schedule's target may contain only letters, digits and . _ / : + -", where=place
        )
    words = [*(check_name(guest) for guest in made.guests)] or ["--all"]
    words += [SHARED] if shared else []
    arguments = " ".join([*words, "--to", place, "--keep", str(made.keep)])
    service = render("agent/etc/systemd/system/backup.service", name=name, arguments=arguments)
    timer = render("agent/etc/systemd/system/backup.timer", name=name, calendar=made.calendar)
    unit = unit_of(name)
    return {f"{unit}.service": service, f"{unit}.timer": timer}


def tell(name: str, made: Schedule, *, show: bool, shared: Texts = Cib()) -> None:
    """Store a schedule in the CIB. Raises SlipwayError for an invalid one, before any write."""
    texts(name, made, shared=True)
    if not show:
        shared.replace(TEXT + name, str(made))


def forget(name: str, *, show: bool, shared: Texts = Cib()) -> None:
    """Delete a schedule from the CIB, if there is a cluster. Raises CommandFailed."""
    if local.configured() and not show:
        shared.delete(TEXT + name)


def is_shared(name: str, shared: Texts = Cib()) -> bool:
    """Return whether the CIB has this schedule, valid or not. Raises CommandFailed."""
    return local.configured() and TEXT + name in shared.texts()


def refresh(told: Mapping[str, str]) -> None:
    """Update this node's units to match the schedules in the CIB records `told`.

    An invalid record is logged and skipped; units from its last valid version stay.
    """
    wanted = [name.removeprefix(TEXT) for name in told if name.startswith(TEXT)]
    parsed = schedules(told)
    for name in wanted:
        try:
            commands = _plan_update(name, parsed.get(name))
        except SlipwayError as error:
            fix = f"define it again, or run: slipway backup schedule {name} --remove"
            log.warning("the backup schedule %s is invalid (%s); %s", name, error.message, fix)
        else:
            perform(commands, undo=False)
    for name, path in _services().items():
        if name not in wanted and f" {SHARED} " in path.read_text():
            perform(remove(name), undo=False)


def _plan_update(name: str, made: Schedule | None) -> tuple[Command, ...]:
    """Return no commands if the units are current. Raises SlipwayError for a bad schedule."""
    if made is None:
        raise SlipwayError("its record is malformed")
    if all(_read(path) == text for path, text in texts(name, made, shared=True).items()):
        return ()
    check_calendar(made.calendar)
    return units(name, made, shared=True)


def of_node() -> dict[str, Schedule]:
    """Return the schedules that this node has units for, by name."""
    found = {}
    for name, path in _services().items():
        words, timer = _WORDS.search(path.read_text()), path.with_suffix(".timer")
        calendar = _CALENDAR.search(timer.read_text()) if timer.exists() else None
        if words and calendar:
            guests = tuple(word for word in words[1].split() if not word.startswith("--"))
            found[name] = Schedule(int(words[3]), words[2], guests, calendar[1])
    return found


def _services() -> dict[str, Path]:
    """Return the service file of each of this node's schedules, by the schedule's name."""
    paths = sorted(UNITS.glob("slipway-backup-*.service"))
    return {path.stem.removeprefix("slipway-backup-"): path for path in paths}


def _read(path: str) -> str:
    return (UNITS / path).read_text() if (UNITS / path).exists() else ""


def has_units(name: str) -> bool:
    """Return whether this node has the schedule's timer. Raises SlipwayError for a bad name."""
    return (UNITS / f"{unit_of(name)}.timer").exists()


def remove(name: str) -> tuple[Command, ...]:
    """Plan to remove a schedule and stop its running backup.

    Raises SlipwayError if the schedule does not exist.
    """
    unit = unit_of(name)
    if not has_units(name):
        raise SlipwayError(f"there is no schedule {name}", hint="see: systemctl list-timers")
    return (
        command("systemctl", "disable", "--now", f"{unit}.timer"),
        # Without its unit file, a running service would be killed and could not clean up.
        command("systemctl", "stop", f"{unit}.service"),
        command("rm", UNITS / f"{unit}.timer", UNITS / f"{unit}.service"),
        command("systemctl", "daemon-reload"),
    )


def unit_of(name: str) -> str:
    """Return the name of the schedule's units, without a suffix. Raises SlipwayError."""
    if not NAME.fullmatch(name):
        raise SlipwayError(f"invalid schedule name: {name!r}", hint="use a-z, 0-9 and -")
    return f"slipway-backup-{name}"
