"""Changes the configuration, and applies the result to this node."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Any, TypeVar

from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import node
from agent.configuration.commit import MAX_ATTEMPTS, Update, commit_updates, conflict_error
from agent.configuration.initial import import_initial_file
from agent.configuration.large_sections import read_whole
from agent.configuration.model import Change, Section
from agent.configuration.records import SECTIONS
from agent.configuration.secrets.references import resolve_references
from agent.configuration.store import (
    Snapshot,
    UnreadableSectionError,
    read_local_snapshot,
    read_snapshot,
)
from agent.configuration.take_over import read_with_own_settings, take_over_sections
from agent.configuration.values import dump_value, parse_value
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.hints import request_run
from agent.core.progress import warn

T = TypeVar("T")
Edits = Mapping[Section[Any], Callable[[Any], Any]]


class RefusedChangeError(SlipwayError):
    """A section's `check` has refused a change."""

    code = ErrorCode.INVALID

    def __init__(self, section: str, reasons: Collection[str]) -> None:
        super().__init__("; ".join(reasons))
        self.section = section


def change_section(
    section: Section[T],
    edit: Callable[[T], T],
    *,
    dry_run: bool = False,
    summary: str = "",
    cluster: ClusterSnapshot | None = None,
) -> Change:
    """Validate and commit `edit(current value)`, and apply it to this node before returning.

    If another change is committed first, `edit` is called again with the newer value. It must
    therefore have no side effects, and should raise SlipwayError if its change no longer makes
    sense. The other members apply the change within seconds. What this node could not apply is
    reported as a warning, returned in `problems`, and retried.

    `summary` describes the change in the history, such as "add the storage nas".
    Raises NoQuorumError, other SlipwayErrors, and OSError.
    """
    return change_sections(
        {section: edit}, summary or f"change {section.name}", dry_run=dry_run, cluster=cluster
    )


def change_sections(
    edits: Edits,
    summary: str,
    *,
    dry_run: bool = False,
    base: int | None = None,
    replace: bool = False,
    cluster: ClusterSnapshot | None = None,
) -> Change:
    """Change several sections in one transaction, like `change_section`.

    With `base`, the change is refused unless that is still the current revision. With `replace`,
    the edit of an unreadable section receives the default, so that the section can be repaired.
    """
    cluster = cluster or ClusterSnapshot()
    if dry_run:
        change = _plan_change(edits, _read_base(base, cluster, for_change=False), replace)[0]
        return change.model_copy(update={"commands": tuple(f"# {x}" for x in change.difference)})
    with node.lock_node():
        cluster.refresh()
        # `slipway config status` reports an invalid file.
        with suppress(SlipwayError):
            import_initial_file()
        change = _commit_change(edits, summary, base, replace, cluster)
        copied = _copy_here(edits.keys(), cluster)
    return change.model_copy(update={"problems": _apply_here(edits.keys(), *copied)})


def confirm_section(section: Section[Any], *, dry_run: bool = False) -> bool:
    """Keep a section's unconfirmed change. Returns False if there is none, or it has expired.

    Raises NoQuorumError, other SlipwayErrors, and OSError.
    """
    for _ in range(MAX_ATTEMPTS):
        snapshot = read_snapshot(for_change=True)
        value, stored = snapshot.read(section), SECTIONS[section.name].read(snapshot.texts)
        if not stored or stored.deadline <= time.time():
            return False
        if dry_run:
            return True
        if commit_updates(snapshot, [Update(section, value, value)], f"confirm {section.name}"):
            with node.lock_node():
                copied = _copy_here([section], ClusterSnapshot())
            _apply_here([section], *copied)
            return True
    raise conflict_error()


def _read_base(base: int | None, cluster: ClusterSnapshot, *, for_change: bool) -> Snapshot:
    snapshot = read_snapshot(cluster, for_change=for_change)
    if base not in (None, snapshot.revision):
        raise conflict_error(snapshot.revision)
    return snapshot


def _commit_change(
    edits: Edits, summary: str, base: int | None, replace: bool, cluster: ClusterSnapshot
) -> Change:
    for _ in range(MAX_ATTEMPTS):
        snapshot = _read_base(base, cluster, for_change=True)
        readable = [each for each in edits if not replace or _is_readable(each, snapshot)]
        snapshot = take_over_sections(readable, snapshot)
        change, updates = _plan_change(edits, snapshot, replace)
        if not updates:
            return change
        if revision := commit_updates(snapshot, updates, summary):
            return change.model_copy(update={"revision": revision})
    raise conflict_error()


def _plan_change(edits: Edits, snapshot: Snapshot, replace: bool) -> tuple[Change, list[Update]]:
    unreadable = [each for each in edits if replace and not _is_readable(each, snapshot)]
    updates = _plan_updates(edits, snapshot, unreadable)
    difference = [f"! The unreadable section {each.name} is replaced." for each in unreadable]
    difference += [line for each in updates for line in each.describe()]
    seconds = max((each.confirm_within for each in updates), default=0)
    change = Change(revision=snapshot.revision, difference=(*difference,), confirm_within=seconds)
    return change, updates


def _is_readable(section: Section[Any], snapshot: Snapshot) -> bool:
    with suppress(UnreadableSectionError):
        snapshot.read(section)
        return True
    return False


def _plan_updates(
    edits: Edits, snapshot: Snapshot, unreadable: Collection[Section[Any]]
) -> list[Update]:
    updates = []
    for section, edit in edits.items():
        is_readable = section not in unreadable
        old = read_with_own_settings(section, snapshot) if is_readable else section.default
        # The edit gets a copy, and its result is validated, because `model_copy` does not do that.
        edited = edit(parse_value(section, dump_value(section, old)))
        new = parse_value(section, dump_value(section, edited))
        if dump_value(section, new) == dump_value(section, old) and is_readable:
            continue
        if section.check and (reasons := list(section.check(old, new) or ())):
            raise RefusedChangeError(section.name, reasons)
        is_undo = is_readable and _undoes_unconfirmed_change(section, snapshot, new)
        seconds = section.confirm_within(old, new) if section.confirm_within and not is_undo else 0
        updates.append(Update(section, old, new, seconds))
    _check_references(updates, snapshot)
    return updates


def _check_references(updates: Collection[Update], snapshot: Snapshot) -> None:
    changed = {each.section: each.new for each in updates}

    def read(section: Section[Any]) -> Any:
        return changed[section] if section in changed else read_with_own_settings(section, snapshot)

    for each in updates:
        check = each.section.check_references
        if check and (reasons := list(check(each.old, each.new, read))):
            raise RefusedChangeError(each.section.name, reasons)


def _undoes_unconfirmed_change(section: Section[T], snapshot: Snapshot, new: T) -> bool:
    """Raise SlipwayError for any other change of a section that awaits confirmation."""
    stored = read_whole(section.name, snapshot.texts)
    if not stored or stored.deadline <= time.time():
        return False
    if new == parse_value(section, resolve_references(stored.fallback)):
        return True
    raise SlipwayError(
        f"the last change of the section {section.name} is not confirmed yet",
        hint=f"Run `slipway config confirm`, or wait {stored.deadline - time.time():.0f} seconds "
        "until it is reverted.",
        code=ErrorCode.CONFLICT,
    )


def _copy_here(
    sections: Collection[Section[Any]], cluster: ClusterSnapshot
) -> tuple[list[Section[Any]], tuple[str, ...]]:
    """Return the sections that were copied, and the problems. The caller holds the node's lock.

    The change is committed, so a failure from here on is a problem of this node, and not an error.
    """
    try:
        snapshot = read_snapshot(cluster)
        ready = [each for each in sections if snapshot.is_taken_over(each)]
        for section in ready:
            node.copy_section(section, snapshot)
    except (SlipwayError, OSError) as error:
        return [], (node.describe_error(error),)
    return ready, ()


def _apply_here(
    sections: Collection[Section[Any]], ready: Collection[Section[Any]], problems: tuple[str, ...]
) -> tuple[str, ...]:
    try:
        problems += tuple(problem for each in ready for problem in node.apply_section(each))
        if not (own := read_local_snapshot()).cluster:
            node.save_progress(own.revision, node.read_status().errors)
    except (SlipwayError, OSError) as error:
        problems += (node.describe_error(error),)
    for problem in problems:
        warn(f"not applied on this node yet: {problem}")
    if problems or len(ready) < len(sections):
        request_run("configuration")
    return problems
