"""The snapshots of a repository, and the tags that make one a backup.

restic saves a snapshot even if it could not read some files. The tag `files` therefore states how
many files the snapshot must have, and only a snapshot with that many is a backup. restic's summary
states how many it has. Old versions of restic drop the summary, and `restic repair snapshots` keeps
it although it removes data, so the contents of a snapshot that restic has saved again are counted.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from time import monotonic
from typing import Any
from urllib.parse import quote, unquote

from pydantic import ValidationError

from agent.backup.labels import BackupLabel
from agent.backup.model import (
    KINDS,
    TIME_FORMAT,
    BackupKind,
    Retention,
    is_backup_name,
    make_backup_name,
)
from agent.backup.repository import counting
from agent.backup.repository.counting import Contents
from agent.backup.repository.restic import (
    INCOMPLETE,
    LOCK_WAIT_SECONDS,
    Restic,
    ResticError,
    describe_errors,
    parse_messages,
)
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import Argument
from agent.core.progress import report_note, report_progress, warn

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
            Retention applies separately to each job's snapshots in a group.
        time: The backup's name. It is unique in its group, and a copy has the same.
        tags: The value of each tag; "" for a tag without one.
        clock: The time of the node's clock at the backup, in the format of `time`.
        is_complete: It has all data, as far as is known. See `needs_count`.
        is_cut: It was a backup, but data has been removed from it.
        is_damaged: It is cut, or `restic repair snapshots` has found it to lack data.
        needs_count: restic has saved it again, and its contents have not been counted yet.
        tree: The ID of its contents.
    """

    id: str
    group: str
    time: str
    tags: Mapping[str, str]
    is_complete: bool
    clock: str = ""
    is_cut: bool = False
    is_damaged: bool = False
    needs_count: bool = False
    tree: str = ""

    @property
    def has_failed(self) -> bool:
        """Whether it is proven to be the remains of a failed backup, and may be deleted."""
        is_kept = self.is_damaged or self.protected or REPAIRED_TAG in self.tags
        return not (self.is_complete or is_kept)

    @property
    def made(self) -> str:
        """When it was made. After one backup with a clock in the future, all names lie there."""
        return min(self.time, self.clock or self.time)

    @property
    def subject(self) -> str:
        """Its kind, its guest or node, and its time."""
        return " ".join([*self.group.split("/")[:2], self.time])

    @property
    def retention(self) -> Retention:
        """The job that has made it, and that job's count at the time."""
        return _parse_label(self.tags)

    @property
    def protected(self) -> bool:
        """Whether retention and `slipway backup delete` must leave it alone."""
        return PROTECTED_TAG in self.tags


@dataclass(frozen=True)
class RepositoryBackup:
    """A backup of a guest; see `agent.backup.model.Backup`.

    Attributes:
        id: The snapshot's ID, which changes with its notes or its protection.
        size_bytes: The size of the guest's saved data before deduplication.
        is_damaged, is_cut, needs_count: See `Snapshot`.
    """

    kind: BackupKind
    guest: str
    time: str
    owner: str
    id: str
    label: BackupLabel = BackupLabel()
    protected: bool = False
    size_bytes: int = 0
    is_damaged: bool = False
    is_cut: bool = False
    needs_count: bool = False


def format_tag(key: str, value: object) -> str:
    """Return a tag with a value, which may contain any character."""
    return f"{key}={quote(str(value), safe='')}"


def parse_snapshot(entry: Mapping[str, Any], counted: Contents | None = None) -> Snapshot | None:
    """Parse an entry of `restic snapshots --json`. Returns None for a foreign snapshot."""
    words, summary = entry.get("tags") or (), entry.get("summary") or {}
    tags = {key: unquote(value) for key, _, value in (word.partition("=") for word in words)}
    if FORMAT_TAG not in words or not is_backup_name(tags.get("time", "")):
        return None
    size = summary.get("total_bytes_processed", counted.size_bytes if counted else 0)
    tags["size"] = str(size)
    has_failed = bool(summary) and tags.get("files") != str(summary.get("total_files_processed"))
    is_short = counted and (tags.get("files"), size) != (str(counted.files), counted.size_bytes)
    is_cut = REPAIRED_TAG in tags or (bool(is_short) and not has_failed)
    is_complete = not (has_failed or is_cut)
    clock = ""
    with suppress(KeyError, ValueError, OverflowError):
        clock = datetime.fromisoformat(entry["time"]).astimezone(UTC).strftime(TIME_FORMAT)
    return Snapshot(
        *(entry["id"], entry.get("hostname", ""), tags["time"], tags, is_complete, clock),
        is_cut=is_cut,
        is_damaged=is_cut or (has_failed and PROTECTED_TAG in tags),
        needs_count=is_complete and not counted and ("original" in entry or not summary),
        tree=entry.get("tree", ""),
    )


def list_snapshots(restic: Restic) -> list[Snapshot]:
    """Return Slipway's snapshots, complete or not, oldest first. Raises SlipwayError."""
    entries = restic.query("snapshots") or ()
    parsed = (parse_snapshot(each, counting.recall(each.get("tree", ""))) for each in entries)
    found = sorted(filter(None, parsed), key=lambda each: (each.time, each.id))
    # Without --forget, a repair keeps the damaged snapshot beside the one that it has cut.
    repaired = {(each.group, each.time) for each in found if REPAIRED_TAG in each.tags}
    return [
        replace(x, is_complete=False, is_damaged=True) if (x.group, x.time) in repaired else x
        for x in found
    ]


def list_counted_snapshots(
    restic: Restic,
    is_wanted: Callable[[Snapshot], bool] = lambda _snapshot: True,
    seconds: float = math.inf,
) -> list[Snapshot]:
    """Like `list_snapshots`, but first count the wanted snapshots that need it, newest first.

    No count begins after `seconds`. A snapshot that cannot be read keeps `needs_count`.
    """
    deadline, found = monotonic() + seconds, list_snapshots(restic)
    trees = {x.tree: x.id for x in reversed(found) if x.needs_count and is_wanted(x)}
    if len(trees) > 1:
        report_note(f"checking {len(trees)} backups in {restic.name} that restic has saved again")
    for tree, snapshot in trees.items():
        if monotonic() < deadline:
            with suppress(ResticError):
                counting.remember(tree, counting.count_contents(restic, snapshot))
    return list_snapshots(restic) if trees else found


def select_backups(
    snapshots: Iterable[Snapshot], *, with_damaged: bool = False
) -> list[RepositoryBackup]:
    """Return the complete backups of guests, sorted by guest and then oldest first."""
    found = {}
    # Of two snapshots of one backup, the better one comes last.
    for each in sorted(snapshots, key=lambda each: (each.is_complete, not each.is_cut)):
        word, guest, owner = (*each.group.split("/", 2), "", "")[:3]
        kind = next((kind for kind in KINDS if kind == word), None)
        if kind and (each.is_complete or with_damaged and each.is_damaged):
            found[each.group, each.time] = RepositoryBackup(
                *(kind, guest, each.time, owner, each.id, _parse_label(each.tags), each.protected),
                size_bytes=int(each.tags["size"]),
                is_damaged=each.is_damaged,
                is_cut=each.is_cut,
                needs_count=each.needs_count,
            )
    return sorted(found.values(), key=lambda each: (KINDS.index(each.kind), each.guest, each.time))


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
    label: Retention = Retention(),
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
    made = next(filter(None, map(parse_snapshot, saved)), None)
    if not (made and made.is_complete):
        raise SlipwayError(
            "the backup is incomplete, because some data could not be read",
            where=f"repository {restic.name}",
            hint=describe_errors("\n".join(errors)) or None,
        )
    # Its copies have the same tree.
    counting.remember(made.tree, Contents(int(made.tags["files"]), int(made.tags["size"])))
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
