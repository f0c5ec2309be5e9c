"""Selects the snapshots that retention deletes, and those that a copy lacks. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime

from agent.backup.model import TIME_FORMAT
from agent.backup.repository.model import Repository
from agent.backup.repository.snapshots import Snapshot

# For each count, in the order in which they apply, the format of a period's name.
PERIODS = {
    "keep_daily": "%Y-%m-%d",
    "keep_weekly": "%G-%V",
    "keep_monthly": "%Y-%m",
    "keep_yearly": "%Y",
}


def select_expired(
    snapshots: Iterable[Snapshot], name: str, settings: Repository, counts: Mapping[str, int | None]
) -> list[Snapshot]:
    """Return the remains of failed backups, and the backups that no count keeps.

    Only a snapshot that is known to be complete and is not protected counts, so that no other
    displaces a backup. Each job's backups are counted separately, as are the manual ones, and those
    that record no job. Manual backups expire only if the newest was made with a count.

    Args:
        name: The repository's name.
        counts: The present count of each job that backs up to it; None if a job has none.
    """
    expired, groups = [], defaultdict(list)
    for each in sorted(snapshots, key=lambda each: each.time, reverse=True):
        if each.is_complete and not each.needs_count and not each.protected:
            # Another pool's user can give a new container the name and MAC of a deleted one.
            pool = each.tags.get("pool") if each.group.startswith("container/") else None
            groups[each.group, pool, each.retention.job].append(each)
        elif each.has_failed:
            expired.append(each)
    for (_, _, job), group in groups.items():
        recorded = group[0].retention
        if job == "" and recorded.keep is None:
            continue
        # The recorded count holds for a deleted job, and for that of another cluster. A raised
        # count holds at once, and a lowered one from the job's next run.
        rules = [recorded.keep if recorded.repository == name else None]
        rules += [counts[job]] if job is not None and job in counts else []
        kept = {each.id for keep in rules for each in _select_kept(group, keep, settings)}
        expired += [each for each in group if each.id not in kept]
    return expired


def _select_kept(
    newest_first: Sequence[Snapshot], keep: int | None, settings: Repository
) -> Sequence[Snapshot]:
    """Each of the repository's counts covers only periods that those before it have not."""
    if keep or not settings.has_retention:
        return newest_first[:keep]
    kept = list(newest_first[: settings.keep_last])
    for key, form in PERIODS.items():
        covered = {_format_period(each, form) for each in kept}
        limit = len(kept) + getattr(settings, key)
        for each in newest_first:
            if len(kept) < limit and (period := _format_period(each, form)) not in covered:
                covered.add(period)
                kept.append(each)
    return kept


def _format_period(snapshot: Snapshot, form: str) -> str:
    made = datetime.strptime(f"{snapshot.made}+0000", f"{TIME_FORMAT}%z")
    return made.astimezone().strftime(form)


def select_uncopied(
    source: Iterable[Snapshot], copies: Sequence[Snapshot], name: str, destination: Repository
) -> list[Snapshot]:
    """Return the backups that the destination lacks, and that its retention would keep."""
    present = {(each.group, each.time) for each in copies if each.is_complete}
    missing = [x for x in source if x.is_complete and (x.group, x.time) not in present]
    expired = {each.id for each in select_expired([*copies, *missing], name, destination, {})}
    return [each for each in missing if each.id not in expired]
