"""The daily work on a repository: verification, the off-site copy, retention and pruning."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from datetime import datetime, timedelta
from functools import partial

from agent.backup.repository import access, retention, sealing, snapshots, verification
from agent.backup.repository.copying import copy_backups
from agent.backup.repository.model import Repository
from agent.backup.repository.restic import Restic
from agent.backup.repository.state import RepositoryState, read_state, update_state
from agent.backup.section import read_jobs
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.core.operation import Plan
from agent.core.progress import report_note, report_output

# A little less than a week, because the maintenance does not start at the same minute every day.
PRUNE_SECONDS = 6.5 * 86400
# This bounds the time for which a prune blocks backups. The next prune continues the work.
MAX_REPACK = "--max-repack-size=100G"


def lock_maintenance(name: str) -> AbstractContextManager[None]:
    """Exclude the other maintenance, verifications and repairs of a repository on this node."""
    return file_lock(
        access.RUNTIME_DIR / f"{name}.lock",
        lambda: report_note(f"the repository {name} is being maintained or verified; waiting"),
    )


def find_window_start(window: str, now: datetime) -> float | None:
    """Return when the window has opened; None unless `now`, a local time, is in it."""
    start, end = (datetime.strptime(each, "%H:%M") for each in window.split("-"))
    opened = datetime.combine(now.date(), start.time())
    if opened > now:
        opened -= timedelta(days=1)
    return opened.timestamp() if now - opened < (end - start) % timedelta(days=1) else None


def is_due(window: str, state: RepositoryState, now: datetime) -> bool:
    """Return whether `now`, a local time, is in the window, and no run has succeeded in it."""
    if (opened := find_window_start(window, now)) is None:
        return False
    return bool(state.error) or not opened <= state.maintained <= now.timestamp()


def maintain(name: str, settings: Repository, *, is_scheduled: bool) -> list[str]:
    """Run every part even if another fails, and return the failures. Raises SlipwayError."""
    started, errors = int(time.time()), []
    parts: dict[str, Callable[[Restic], object]] = {
        "sealing the password": sealing.seal_password,
        "the verification": _verify_next_part,
        "the copy": _copy_backups,
        "retention": partial(_apply_retention, started=started, always_prune=not is_scheduled),
    }
    with lock_maintenance(name):
        try:
            restic = access.connect(name, settings)
            restic.check_access()
        except (SlipwayError, OSError) as error:
            errors.append(_join_lines(error))
        else:
            for title, part in parts.items():
                try:
                    part(restic)
                except (SlipwayError, OSError) as error:
                    errors.append(f"{title} failed: {_join_lines(error)}")
        update_state(name, maintained=started, error="; ".join(errors))
    return errors


def _join_lines(error: Exception) -> str:
    return " ".join(str(error).split())


def _verify_next_part(restic: Restic) -> None:
    state, days = read_state(restic.name), restic.settings.verify_days
    # A failed maintenance is repeated every hour, but a part is read only once a day.
    if not days or state.error and 0 <= time.time() - state.verified < 12 * 3600:
        return
    part = state.parts % days + 1
    damage = verification.find_damage(restic, f"--read-data-subset={part}/{days}")
    found = damage.description if damage else state.damage
    update_state(restic.name, verified=int(time.time()), parts=state.parts + 1, damage=found)
    report_output(f"{restic.name}: verified part {part} of {days}: {found or 'no damage'}")


def _copy_backups(source: Restic) -> None:
    if not source.settings.copy_to:
        return
    target = access.open_repository(source.settings.copy_to)
    count = copy_backups(source, target)
    update_state(source.name, copied=int(time.time()))
    report_output(f"{source.name}: copied {count} backups to {target.name}")


def _has_retention_now(restic: Restic) -> bool:
    """In a damaged repository, an older backup may be the only intact one."""
    settings = restic.settings
    return not (settings.append_only or settings.read_only or read_state(restic.name).damage)


def _list_expired(restic: Restic) -> list[snapshots.Snapshot]:
    saved, jobs = snapshots.list_counted_snapshots(restic), read_jobs().items()
    counts = {x: job.find_keep(in_repository=True) for x, job in jobs if job.to == restic.name}
    return retention.select_expired(saved, restic.name, restic.settings, counts)


def plan_retention(restic: Restic) -> Plan:
    """Return the deletions of a maintenance whose other parts succeed. Raises SlipwayError."""
    expired = _list_expired(restic) if _has_retention_now(restic) else []
    return Plan(commands=tuple(f"# delete the backup {each.subject}" for each in expired))


def _apply_retention(restic: Restic, *, started: int, always_prune: bool) -> None:
    if not _has_retention_now(restic):
        return
    restic.check_writable()
    state, expired = read_state(restic.name), _list_expired(restic)
    if restic.settings.copy_to and state.copied < started:
        report_note(f"{restic.name}: no backup expires until the off-site copy succeeds")
        expired = [each for each in expired if not each.is_complete]
    snapshots.delete_snapshots(restic, [each.id for each in expired])
    for each in expired:
        reason = "expired" if each.is_complete else "incomplete"
        report_output(f"{restic.name}: deleted the {reason} backup {each.subject}")
    report_output(f"{restic.name}: deleted {len(expired)} expired or incomplete backups")
    if always_prune or abs(time.time() - state.pruned) > PRUNE_SECONDS:
        report_note(f"pruning {restic.name}")
        # restic repacks before it deletes anything, so it could never free a full disk in one run.
        restic.run("prune", "--max-repack-size=0")
        restic.run("prune", MAX_REPACK)
        update_state(restic.name, pruned=int(time.time()))
