"""The snapshots of a repository, and the tags that make one a backup.

restic saves a snapshot even if it could not read some files. The tag `files` therefore states how
many files the snapshot must have, and only a snapshot with that many is a backup.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from pydantic import ValidationError

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import Argument
from agent.core.progress import report_progress, warn
from agent.guests.backup.labels import BackupLabel
from agent.guests.backup.model import (
    KINDS,
    TIME_FORMAT,
    BackupKind,
    is_backup_name,
    make_backup_name,
)
from agent.guests.backup.repository.restic import (
    INCOMPLETE,
    LOCK_WAIT_SECONDS,
    Restic,
    describe_errors,
    parse_messages,
)

# The version of the tags and of a snapshot's layout. Other snapshots are never listed or deleted.
FORMAT_TAG = "slipway=1"
PROTECTED_TAG = "protected"
# `restic repair snapshots` adds it to a snapshot from which it has removed damaged data.
REPAIRED_TAG = "repaired"
# A command line holds this many snapshot IDs with ease.
MAX_IDS = 1000


@dataclass(frozen=True)
class Snapshot:
    """A snapshot that Slipway has made.

    Attributes:
        group: restic's host name: KIND/GUEST/OWNER, or cluster/NODE for a node's settings.
            Retention applies to each group separately.
        time: The backup's name. It is unique in its group, and a copy has the same.
        tags: The value of each tag; "" for a tag without one.
        clock: The time of the node's clock at the backup, in the format of `time`.
    """

    id: str
    group: str
    time: str
    tags: Mapping[str, str]
    is_complete: bool
    clock: str = ""

    @property
    def made(self) -> str:
        """When it was made. After one backup with a clock in the future, all names lie there."""
        return min(self.time, self.clock or self.time)

    @property
    def protected(self) -> bool:
        """Whether retention and `slipway backup delete` must leave it alone."""
        return PROTECTED_TAG in self.tags


@dataclass(frozen=True)
class RepositoryBackup:
    """A complete backup of a guest; see `agent.guests.backup.model.Backup`.

    Attributes:
        id: The snapshot's ID, which changes with its notes or its protection.
        size_bytes: The size of the guest's saved data before deduplication.
    """

    kind: BackupKind
    guest: str
    time: str
    owner: str
    id: str
    label: BackupLabel = BackupLabel()
    protected: bool = False
    size_bytes: int = 0


def format_tag(key: str, value: object) -> str:
    """Return a tag with a value, which may contain any character."""
    return f"{key}={quote(str(value), safe='')}"


def parse_snapshot(entry: Mapping[str, Any]) -> Snapshot | None:
    """Parse an entry of `restic snapshots --json`. Returns None for a foreign snapshot."""
    words, summary = entry.get("tags") or (), entry.get("summary") or {}
    tags = {key: unquote(value) for key, _, value in (word.partition("=") for word in words)}
    if FORMAT_TAG not in words or not is_backup_name(tags.get("time", "")):
        return None
    tags["size"] = str(summary.get("total_bytes_processed", 0))
    has_all_files = tags.get("files") == str(summary.get("total_files_processed"))
    is_complete = has_all_files and REPAIRED_TAG not in tags
    clock = ""
    with suppress(KeyError, ValueError, OverflowError):
        clock = datetime.fromisoformat(entry["time"]).astimezone(UTC).strftime(TIME_FORMAT)
    return Snapshot(entry["id"], entry.get("hostname", ""), tags["time"], tags, is_complete, clock)


def list_snapshots(restic: Restic) -> list[Snapshot]:
    """Return Slipway's snapshots, complete or not, oldest first. Raises SlipwayError."""
    found = filter(None, map(parse_snapshot, restic.query("snapshots") or ()))
    return sorted(found, key=lambda each: (each.time, each.id))


def select_backups(snapshots: Iterable[Snapshot]) -> list[RepositoryBackup]:
    """Return the complete backups of guests, sorted by guest and then oldest first."""
    found = []
    for each in snapshots:
        word, guest, owner = (*each.group.split("/", 2), "", "")[:3]
        kind = next((kind for kind in KINDS if kind == word), None)
        if kind and each.is_complete:
            label, size = _parse_label(each.tags), int(each.tags["size"])
            found.append(
                RepositoryBackup(
                    kind, guest, each.time, owner, each.id, label, each.protected, size
                )
            )
    return sorted(found, key=lambda each: (KINDS.index(each.kind), each.guest, each.time))


def _parse_label(tags: Mapping[str, str]) -> BackupLabel:
    try:
        return BackupLabel.model_validate(tags)
    except ValidationError:
        return BackupLabel()


def list_repository_backups(restic: Restic) -> list[RepositoryBackup]:
    """Return every complete backup of a guest, even during the maintenance. Raises SlipwayError."""
    return select_backups(list_snapshots(restic))


def make_group(kind: BackupKind, guest: str, owner: str) -> str:
    """Return the group of a guest's snapshots; see `Snapshot`."""
    return f"{kind}/{guest}/{owner}"


def make_snapshot_name(restic: Restic, group: str) -> str:
    """Return the name of a backup that starts now. It sorts after all others of the group."""
    before = (each.time for each in list_snapshots(restic) if each.group == group)
    return make_backup_name(datetime.now(UTC), before)


def make_backup_arguments(
    group: str,
    time: str,
    files: int,
    label: BackupLabel = BackupLabel(),
    *,
    protected: bool = False,
) -> tuple[str, ...]:
    """Return the start of restic's arguments for a backup that must have `files` regular files."""
    values = {"time": time, "files": files, **label.model_dump(exclude_defaults=True)}
    tags = [FORMAT_TAG, *(format_tag(key, value) for key, value in values.items())]
    tags += [PROTECTED_TAG] if protected else []
    return "backup", "--json", f"--host={group}", "--group-by=host", f"--tag={','.join(tags)}"


def create_snapshot(
    restic: Restic,
    arguments: Sequence[Argument],
    *,
    cwd: Path | None = None,
    on_bytes: Callable[[int], None] | None = None,
    wait: float = LOCK_WAIT_SECONDS,
) -> dict[str, Any]:
    """Run a backup, and return restic's summary. Raises SlipwayError unless it is complete.

    Args:
        arguments: Those of `make_backup_arguments`, followed by options and the sources.
        on_bytes: Receives the bytes processed so far. By default they are reported as progress.
        wait: The seconds to wait while the repository is locked.
    """
    summary: dict[str, Any] = {}
    errors: list[str] = []

    def receive(line: str) -> None:
        message = next(parse_messages(line), {})
        if message.get("message_type") == "summary":
            summary.update(message)
        elif message.get("message_type") != "status":
            errors[:] = [*errors[-20:], line]
        elif on_bytes:
            on_bytes(message.get("bytes_done", 0))
        else:
            report_progress(f"backing up to {restic.name}", message.get("bytes_done", 0))

    status = restic.run(*arguments, accept=[INCOMPLETE], cwd=cwd, on_line=receive, wait=wait).status
    saved = restic.query("snapshots", summary["snapshot_id"]) if "snapshot_id" in summary else ()
    if not any(each and each.is_complete for each in map(parse_snapshot, saved)):
        raise SlipwayError(
            "the backup is incomplete, because some data could not be read",
            where=f"repository {restic.name}",
            hint=describe_errors("\n".join(errors)) or None,
        )
    if status == INCOMPLETE:
        warn(f"data that the repository {restic.name} had lost was saved again")
    return summary


def delete_snapshots(restic: Restic, ids: Sequence[str], wait: float = LOCK_WAIT_SECONDS) -> None:
    """Delete snapshots; the next prune frees their data. Raises SlipwayError."""
    for start in range(0, len(ids), MAX_IDS):
        restic.run("forget", *ids[start : start + MAX_IDS], wait=wait)
    # restic reports success even if the server has rejected the deletion.
    if ids and {each.id for each in list_snapshots(restic)}.intersection(ids):
        raise SlipwayError(
            "the server has rejected the deletion",
            where=f"repository {restic.name}",
            hint=f"If it is append-only, run: slipway backup repository set {restic.name} "
            "--append-only",
            code=ErrorCode.FORBIDDEN,
        )
