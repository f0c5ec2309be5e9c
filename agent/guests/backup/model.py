"""The layout of a backup target: KIND/GUEST/TIME/. Only complete backups have such a name."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import MAXYEAR, UTC, datetime, timedelta
from pathlib import Path
from typing import Literal, Protocol, TypeVar

from agent.core.bounded import read_bounded
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.vm import Vm

BackupKind = Literal["vm", "container"]
KINDS: tuple[BackupKind, ...] = ("vm", "container")
# In UTC. It sorts by age and is a valid file name on every file system.
TIME_FORMAT = "%Y%m%dT%H%M%SZ"
BACKUP_NAME_PATTERN = re.compile(r"\d{8}T\d{6}Z", re.ASCII)
PARTIAL_SUFFIX = ".partial"
DEFAULT_RETENTION = 7
# The largest retention that a schedule's record can hold.
KEEP_ALL = 10**9 - 1
# The name of the temporary VM of a restore test.
TEST_COPY_PATTERN = re.compile(r"restore-test-[0-9a-f]{8}")
# The file with the guest's definition in a backup.
DEFINITION_FILES: dict[BackupKind, str] = {"vm": "vmconfig.copy.xml", "container": "config"}
# The limit for a definition or a record in a backup.
MAX_TEXT_BYTES = 10 << 20


@dataclass(frozen=True)
class Backup:
    """One complete backup.

    Attributes:
        path: The backup's directory.
        owner: The VM's UUID or the container's MAC address. Nodes that share a target may each have
            a guest of this name.
    """

    kind: BackupKind
    guest: str
    time: str
    path: Path
    owner: str = ""


class NamedBackup(Protocol):
    """What identifies a backup in a directory or a repository; see `Backup`."""

    @property
    def kind(self) -> BackupKind:
        """The guest's kind."""

    @property
    def guest(self) -> str:
        """The guest's name."""

    @property
    def time(self) -> str:
        """The backup's name."""

    @property
    def owner(self) -> str:
        """The VM's UUID or the container's MAC address."""


BackupT = TypeVar("BackupT", bound=NamedBackup)


def make_backup_name(instant: datetime, before: Iterable[str] = ()) -> str:
    """Return the name of a backup that starts at `instant` (UTC).

    The name sorts after all names in `before`, even if the clock was set back.
    """
    newest = max(before, default="")
    if newest >= instant.strftime(TIME_FORMAT):
        instant = datetime.strptime(newest, TIME_FORMAT).replace(tzinfo=UTC) + timedelta(seconds=1)
    return instant.strftime(TIME_FORMAT)


def guest_backup_dir(place: Path, kind: BackupKind, guest: str) -> Path:
    """Return the directory of a guest's backups in the backup target `place`."""
    return place / kind / guest


def list_all_backups(place: Path) -> tuple[Backup, ...]:
    """Return every complete backup in a target, sorted by guest and then oldest first."""
    return tuple(
        backup
        for kind in KINDS
        for folder in sorted((place / kind).glob("*"))
        for backup in list_backups(place, kind, folder.name)
    )


def list_backups(place: Path, kind: BackupKind, guest: str) -> tuple[Backup, ...]:
    """Return the complete backups of one guest, oldest first, without reading other guests'."""
    return tuple(
        Backup(kind, guest, path.name, path, _owner(kind, path))
        for path in sorted(guest_backup_dir(place, kind, guest).glob("*"))
        if is_backup_name(path.name)
    )


def is_backup_name(name: str) -> bool:
    """Return whether a complete backup can have this name: a valid time with a successor."""
    try:
        instant = datetime.strptime(name, TIME_FORMAT).replace(tzinfo=UTC)
    except ValueError:
        return False
    return BACKUP_NAME_PATTERN.fullmatch(name) is not None and instant.year < MAXYEAR


def _owner(kind: BackupKind, folder: Path) -> str:
    path = folder / DEFINITION_FILES[kind]
    if path.is_symlink() or not path.is_file():
        return ""
    try:
        text = read_bounded(path, MAX_TEXT_BYTES).decode(errors="replace")
        return Vm(text).uuid if kind == "vm" else ContainerConfig(text).mac
    except SlipwayError:
        return ""


def select_backup(backups: Sequence[BackupT], guest: str, time: str | None) -> BackupT:
    """Return the guest's backup from `time`, or else its newest. Raises SlipwayError."""
    own = [backup for backup in backups if backup.guest == guest]
    matching = [backup for backup in own if time in (None, backup.time)]
    if not matching:
        times = ", ".join(backup.time for backup in own)
        raise SlipwayError(
            f"there is no backup of {guest}" + (f" from {time}" if time else ""),
            hint=f"available backups: {times or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    if len({backup.kind for backup in matching}) > 1:
        raise SlipwayError(
            f"both a VM and a container are named {guest}",
            hint="rename the directory of one of them in vm/ or container/",
            code=ErrorCode.CONFLICT,
        )
    newest = {backup.owner: backup.time for backup in matching}
    if len(newest) > 1:
        times = ", ".join(f"{time} ({owner or 'unknown'})" for owner, time in newest.items())
        raise SlipwayError(
            f"these are backups of {len(newest)} guests named {guest}",
            hint=f"choose one with --time; the newest of each is: {times}",
        )
    return matching[-1]


def select_expired_backups(
    backups: Sequence[Backup], kind: BackupKind, guest: str, keep: int, owner: str | None = None
) -> tuple[Backup, ...]:
    """Apply retention: return the guest's backups other than the newest `keep`.

    `owner` tells the guest from others of the same name, see `Backup`.
    """
    named = [backup for backup in backups if (backup.kind, backup.guest) == (kind, guest)]
    own = sorted((b for b in named if owner in (None, b.owner)), key=lambda each: each.time)
    return tuple(own[: max(len(own) - keep, 0)])
