"""The layout of a backup target: KIND/GUEST/TIME/. Only complete backups have such a name."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import MAXYEAR, UTC, datetime, timedelta
from pathlib import Path
from typing import Literal, Protocol, TypeVar

from pydantic import PositiveInt

from agent.core.bounded import read_bounded
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.guest_model.identity import abbreviate, qualify
from agent.ownership.identity import GuestId, parse_identity

BackupKind = Literal["vm", "container"]
KINDS: tuple[BackupKind, ...] = ("vm", "container")
# In UTC. It sorts by age and is a valid file name on every file system.
TIME_FORMAT = "%Y%m%dT%H%M%SZ"
BACKUP_NAME_PATTERN = re.compile(r"\d{8}T\d{6}Z", re.ASCII)
PARTIAL_SUFFIX = ".partial"
DEFAULT_RETENTION = 7
# A count that keeps all backups.
KEEP_ALL = 10**9 - 1
# The name of the temporary VM of a restore test.
TEST_COPY_PATTERN = re.compile(r"restore-test-[0-9a-f]{8}")
# The file with the guest's definition in a backup.
DEFINITION_FILES: dict[BackupKind, str] = {"vm": "vmconfig.copy.xml", "container": "config"}
# The limit for a definition or a record in a backup.
MAX_TEXT_BYTES = 10 << 20
T = TypeVar("T")


class Retention(LenientModel):
    """What a backup was made for. It displaces only earlier backups with the same `job`.

    Attributes:
        job: The job's name; empty for a manual backup, and None if the backup does not record it.
        keep: How many of these backups are kept of its guest; None if it has no count.
        repository: The repository to which `keep` applies. A copy in another ignores it.
    """

    job: str | None = None
    keep: PositiveInt | None = None
    repository: str = ""

    def select_expired(self, oldest_first: Sequence[T], added: int = 0) -> Sequence[T]:
        """Return those of its backups that the count does not keep once more are `added`."""
        if self.job is None or self.keep is None:
            return ()
        return oldest_first[: max(len(oldest_first) + added - self.keep, 0)]


@dataclass(frozen=True)
class Backup:
    """One complete backup.

    Attributes:
        path: The backup's directory.
        owner: The guest's identity; see `identify_backup`. Several guests may have had this name.
        restored_as: The identity of the guest that is restored from it. Another one than the saved
            makes that guest a copy. If it is empty, a guest with another name is a copy.
    """

    kind: BackupKind
    guest: str
    time: str
    path: Path
    owner: str = ""
    restored_as: str = ""

    def is_copy(self, name: str) -> bool:
        """Return whether the guest that is restored under a name is another one than the saved."""
        return self.restored_as != identify_backup(self) if self.restored_as else name != self.guest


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
        """The guest's identity."""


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
        return abbreviate(parse_identity(kind, text), folder.parent.name)
    except SlipwayError:
        return ""


def identify_backup(backup: NamedBackup) -> str:
    """Return the identity of a backup's guest; empty if it is not known."""
    return qualify(backup.owner, backup.guest)


def is_backup_of(backup: NamedBackup, guest: GuestId) -> bool:
    """Return whether a backup is the guest's, under any name. Without an identity, names count."""
    is_same = (
        identify_backup(backup) == guest.identity if guest.identity else backup.guest == guest.name
    )
    return is_same and backup.kind == guest.kind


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
    if len(kinds := {backup.kind: backup.time for backup in matching}) > 1:
        times = ", ".join(f"{time} ({kind})" for kind, time in kinds.items())
        raise SlipwayError(
            f"both a VM and a container are named {guest}",
            hint=(
                f"choose one with --time; the newest of each is: {times}"
                if len(set(kinds.values())) > 1
                else "rename the directory of one of them in vm/ or container/"
            ),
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
