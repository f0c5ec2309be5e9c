"""Selects the snapshots that retention deletes, and those that a copy lacks. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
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


def select_expired(snapshots: Iterable[Snapshot], settings: Repository) -> list[Snapshot]:
    """Return the remains of failed backups, and the backups that no count keeps.

    Only a snapshot that is known to be complete and is not protected counts, so that no other
    displaces a backup.
    """
    expired, groups = [], defaultdict(list)
    for each in sorted(snapshots, key=lambda each: each.time, reverse=True):
        if each.is_complete and not each.needs_count and not each.protected:
            # Another pool's user can give a new container the name and MAC of a deleted one.
            pool = each.tags.get("pool") if each.group.startswith("container/") else None
            groups[each.group, pool].append(each)
        elif each.has_failed:
            expired.append(each)
    for group in groups.values() if settings.has_retention else ():
        kept = _select_kept(group, settings)
        expired += [each for each in group if each.id not in kept]
    return expired


def _select_kept(newest_first: Sequence[Snapshot], settings: Repository) -> set[str]:
    """Each count covers only periods for which the counts before it have kept nothing."""
    kept = list(newest_first[: settings.keep_last])
    for key, form in PERIODS.items():
        covered = {_format_period(each, form) for each in kept}
        limit = len(kept) + getattr(settings, key)
        for each in newest_first:
            if len(kept) < limit and (period := _format_period(each, form)) not in covered:
                covered.add(period)
                kept.append(each)
    return {each.id for each in kept}


def _format_period(snapshot: Snapshot, form: str) -> str:
    made = datetime.strptime(f"{snapshot.made}+0000", f"{TIME_FORMAT}%z")
    return made.astimezone().strftime(form)


def select_uncopied(
    source: Iterable[Snapshot], copies: Sequence[Snapshot], destination: Repository
) -> list[Snapshot]:
    """Return the backups that the destination lacks, and that its retention would keep."""
    present = {(each.group, each.time) for each in copies if each.is_complete}
    missing = [x for x in source if x.is_complete and (x.group, x.time) not in present]
    expired = {each.id for each in select_expired([*copies, *missing], destination)}
    return [each for each in missing if each.id not in expired]
