"""Changes the configuration, and applies the result to this node."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping
from contextlib import nullcontext, suppress
from typing import Any, TypeVar

from agent.configuration import node, timers
from agent.configuration.commit import MAX_ATTEMPTS, Update, commit_updates, conflict_error
from agent.configuration.model import Change, Section
from agent.configuration.records import SECTIONS
from agent.configuration.secrets.references import resolve_references
from agent.configuration.store import Snapshot, UnreadableSectionError, read_snapshot
from agent.configuration.take_over import read_with_own_settings, take_over_sections
from agent.configuration.values import dump_value, parse_value
from agent.core.errors import ErrorCode, SlipwayError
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
    section: Section[T], edit: Callable[[T], T], *, dry_run: bool = False, summary: str = ""
) -> Change:
    """Validate and commit `edit(current value)`, and apply it to this node before returning.

    If another change is committed first, `edit` is called again with the newer value. It must
    therefore have no side effects, and should raise SlipwayError if its change no longer makes
    sense. The other members apply the change within seconds. What this node could not apply is
    reported as a warning, returned in `problems`, and retried.

    `summary` describes the change in the history, such as "add the storage nas".
    Raises NoQuorumError, other SlipwayErrors, and OSError.
    """
    return change_sections({section: edit}, summary or f"change {section.name}", dry_run=dry_run)


def change_sections(
    edits: Edits,
    summary: str,
    *,
    dry_run: bool = False,
    base: int | None = None,
    replace: bool = False,
) -> Change:
    """Change several sections in one transaction, like `change_section`.

    With `base`, the change is refused unless that is still the current revision. With `replace`,
    the edit of an unreadable section receives the default, so that the section can be repaired.
    """
    with nullcontext() if dry_run else node.lock_node():
        for _ in range(MAX_ATTEMPTS):
            snapshot = read_snapshot(for_change=not dry_run)
            if base not in (None, snapshot.revision):
                raise conflict_error()
            unreadable = [x for x in edits if replace and not _is_readable(x, snapshot)]
            if not dry_run:
                snapshot = take_over_sections(edits.keys() - set(unreadable), snapshot)
            updates = _plan_updates(edits, snapshot, unreadable)
            change = Change(
                revision=snapshot.revision,
                difference=tuple(line for each in updates for line in each.describe()),
                confirm_within=max((each.confirm_within for each in updates), default=0),
            )
            if dry_run:
                return change.model_copy(
                    update={"commands": tuple(f"# {line}" for line in change.difference)}
                )
            revision = commit_updates(snapshot, updates, summary) if updates else snapshot.revision
            if revision is not None:
                problems = _apply_here(edits.keys())
                return change.model_copy(update={"revision": revision, "problems": problems})
    raise conflict_error()


def confirm_section(section: Section[Any], *, dry_run: bool = False) -> bool:
    """Keep a section's unconfirmed change. Returns False if there is none, or it has expired.

    Raises NoQuorumError, other SlipwayErrors, and OSError.
    """
    with node.lock_node():
        for _ in range(MAX_ATTEMPTS):
            snapshot = read_snapshot(for_change=True)
            stored = SECTIONS[section.name].read(snapshot.texts)
            if not stored or stored.deadline <= time.time():
                return False
            value = snapshot.read(section)
            if dry_run:
                return True
            if commit_updates(snapshot, [Update(section, value, value)], f"confirm {section.name}"):
                _apply_here([section])
                return True
    raise conflict_error()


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
        if new == old and is_readable:
            continue
        if section.check and (reasons := list(section.check(old, new) or ())):
            raise RefusedChangeError(section.name, reasons)
        is_undo = is_readable and _undoes_unconfirmed_change(section, snapshot, new)
        seconds = section.confirm_within(old, new) if section.confirm_within and not is_undo else 0
        updates.append(Update(section, old, new, seconds))
    return updates


def _undoes_unconfirmed_change(section: Section[T], snapshot: Snapshot, new: T) -> bool:
    """Raise SlipwayError for any other change of a section that awaits confirmation."""
    stored = SECTIONS[section.name].read(snapshot.texts)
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


def _apply_here(sections: Collection[Section[Any]]) -> tuple[str, ...]:
    """The change is committed, so a failure here is a problem of this node, and not an error."""
    try:
        snapshot = read_snapshot()
        ready = [each for each in sections if snapshot.is_taken_over(each)]
        for section in ready:
            node.copy_section(section, snapshot)
        status = node.apply_sections(ready, node.read_status())
        if not snapshot.cluster:
            status = status.model_copy(update={"revision": snapshot.revision})
        node.save_status(status)
        outcomes = [status.sections[x.name] for x in ready if x.name in status.sections]
        problems = tuple(problem for each in outcomes for problem in each.problems)
    except (SlipwayError, OSError) as error:
        ready, problems = [], (" ".join(str(error).split()),)
    for problem in problems:
        warn(f"not applied on this node yet: {problem}")
    if problems or len(ready) < len(sections):
        timers.set_retrying(True)
    return problems
