"""A folder of backups: KIND/GUEST/TIME/, each complete once it has its name."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import MAXYEAR, UTC, datetime, timedelta
from pathlib import Path
from typing import Literal

from agent.core.bounded import read_bounded
from agent.core.errors import SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.vm import Vm

Kind = Literal["vm", "container"]
KINDS: tuple[Kind, ...] = ("vm", "container")
# UTC; sorts by age, and can be a file's name anywhere.
TIME = "%Y%m%dT%H%M%SZ"
COMPLETE = re.compile(r"\d{8}T\d{6}Z", re.ASCII)
PARTIAL = ".partial"
# The definition that a backup has.
DEFINITIONS: dict[Kind, str] = {"vm": "vmconfig.copy.xml", "container": "config"}
# The limit for a definition or a record in a backup.
MAX_TEXT_BYTES = 10 << 20


@dataclass(frozen=True)
class Backup:
    """One backup. path: its folder; owner: a machine's UUID, or a container's network address:
    nodes that share a place may each have a guest of this name.
    """

    kind: Kind
    guest: str
    time: str
    path: Path
    owner: str = ""


def name_of(instant: datetime, before: Iterable[str] = ()) -> str:
    """The name of a backup that was begun then; instant: in UTC.

    before: names of earlier ones. A new one comes after them, whatever the clock says.
    """
    newest = max(before, default="")
    if newest >= instant.strftime(TIME):
        instant = datetime.strptime(newest, TIME).replace(tzinfo=UTC) + timedelta(seconds=1)
    return instant.strftime(TIME)


def folder_of(place: Path, kind: Kind, guest: str) -> Path:
    """Where a place has the backups of a guest."""
    return place / kind / guest


def backups_in(place: Path) -> tuple[Backup, ...]:
    """Every complete backup, by guest, oldest first."""
    return tuple(
        backup
        for kind in KINDS
        for folder in sorted((place / kind).glob("*"))
        for backup in list_backups(place, kind, folder.name)
    )


def list_backups(place: Path, kind: Kind, guest: str) -> tuple[Backup, ...]:
    """The complete backups of one guest, oldest first. Other guests' folders are not read."""
    return tuple(
        Backup(kind, guest, path.name, path, _owner(kind, path))
        for path in sorted(folder_of(place, kind, guest).glob("*"))
        if is_time(path.name)
    )


def is_time(name: str) -> bool:
    """Whether this is the name of a complete backup: a real time that a later one can follow."""
    try:
        instant = datetime.strptime(name, TIME).replace(tzinfo=UTC)
    except ValueError:
        return False
    return COMPLETE.fullmatch(name) is not None and instant.year < MAXYEAR


def _owner(kind: Kind, folder: Path) -> str:
    path = folder / DEFINITIONS[kind]
    if path.is_symlink() or not path.is_file():
        return ""
    try:
        text = read_bounded(path, MAX_TEXT_BYTES).decode(errors="replace")
        return Vm(text).uuid if kind == "vm" else ContainerConfig(text).mac
    except SlipwayError:
        return ""


def choose(backups: Sequence[Backup], guest: str, time: str | None) -> Backup:
    """The backup of the guest from that time, or its newest. Raises SlipwayError."""
    own = [backup for backup in backups if backup.guest == guest]
    fitting = [backup for backup in own if time in (None, backup.time)]
    if not fitting:
        times = ", ".join(backup.time for backup in own)
        raise SlipwayError(
            f"there is no backup of {guest}" + (f" from {time}" if time else ""),
            hint=f"there are: {times or 'none'}",
        )
    if len({backup.kind for backup in fitting}) > 1:
        raise SlipwayError(
            f"both a virtual machine and a container are called {guest}",
            hint="rename the folder of one of them below vm/ or container/",
        )
    newest = {backup.owner: backup.time for backup in fitting}
    if len(newest) > 1:
        times = ", ".join(f"{time} ({owner or 'unknown'})" for owner, time in newest.items())
        raise SlipwayError(
            f"these are backups of {len(newest)} guests called {guest}",
            hint=f"choose one with --time; the newest of each is: {times}",
        )
    return fitting[-1]


def outdated(
    backups: Sequence[Backup], kind: Kind, guest: str, keep: int, owner: str | None = None
) -> tuple[Backup, ...]:
    """Those of a guest that are older than the newest `keep`. owner: of the guest, where others
    may have its name.
    """
    named = [backup for backup in backups if (backup.kind, backup.guest) == (kind, guest)]
    own = sorted((b for b in named if owner in (None, b.owner)), key=lambda each: each.time)
    return tuple(own[: max(len(own) - keep, 0)])
