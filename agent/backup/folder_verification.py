"""Verifies the checksums of the backups in a directory, and remembers the result for alerts."""

from __future__ import annotations

import time
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from agent.backup import checksums, files, local_guests
from agent.backup.folders import resolve_backup_target
from agent.backup.model import list_all_backups
from agent.backup.repository.access import is_repository
from agent.backup.section import list_own_jobs
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.model import LenientModel
from agent.core.progress import report_output

PATH = Path("/var/lib/slipway/verified-backups.json")
INTERVAL_SECONDS = 30 * 86400


class FolderResult(LenientModel):
    """The last verification of a target. `damaged` has the reason by the backup's directory."""

    schema_version: int = 1
    verified: int
    damaged: dict[str, str] = {}


_RESULTS = TypeAdapter(dict[str, FolderResult])


def _read_results() -> dict[str, FolderResult]:
    try:
        return _RESULTS.validate_json(PATH.read_bytes())
    except (OSError, ValidationError):
        return {}


def list_due_targets() -> tuple[str, ...]:
    """Return the directories and storages of this node's schedules that it must verify again."""
    targets = {each.to for each in list_own_jobs().values()}
    results, now = _read_results(), time.time()
    recent = {name for name, x in results.items() if abs(now - x.verified) < INTERVAL_SECONDS}
    return tuple(sorted(each for each in targets - recent if not is_repository(each)))


def list_damaged_backups() -> dict[str, str]:
    """Return the reason by directory for each backup that was found damaged and still exists."""
    found = (each for result in _read_results().values() for each in result.damaged.items())
    return {path: reason for path, reason in found if Path(path).exists()}


def verify_target(target: str, *, own_only: bool) -> None:
    """Verify all backups, or those of this node's guests. Raises SlipwayError after damage."""
    place, damaged, checked = resolve_backup_target(target), {}, set()
    own = local_guests.list_owned_guests() if own_only else None
    for backup in list_all_backups(place):
        if own is not None and backup.guest not in own:
            continue
        checked.add(str(backup.path))
        verdict = "intact" if (backup.path / checksums.CHECKSUM_FILE).exists() else "no checksums"
        try:
            files.check_regular_files(backup.path, place)
            checksums.verify_checksums(backup.path)
        except (SlipwayError, OSError) as error:
            # Retention may have deleted it meanwhile.
            if not backup.path.exists():
                continue
            verdict = damaged[str(backup.path)] = str(error).splitlines()[0]
        report_output(f"{backup.kind} {backup.guest} {backup.time}: {verdict}")
    with file_lock(PATH.with_suffix(".lock")):
        results = _read_results()
        before = results[target].damaged if target in results else {}
        unchecked = {x: before[x] for x in before.keys() - checked if Path(x).exists()}
        results[target] = FolderResult(verified=int(time.time()), damaged=unchecked | damaged)
        write_atomically(PATH, _RESULTS.dump_json(results))
    if damaged:
        raise SlipwayError(
            f"{len(damaged)} of {len(checked)} backups are damaged",
            where=target,
            hint="Back up their guests again, and remove them with: slipway backup delete",
        )
