"""Reconstructs earlier values from the history, which holds the values before each change."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from agent.configuration.document import format_difference
from agent.configuration.large_sections import apply_patch, compute_digest, read_whole
from agent.configuration.model import Revision
from agent.configuration.records import HEAD, read_history
from agent.configuration.secrets.references import resolve_references
from agent.configuration.store import open_local_store
from agent.core.errors import ErrorCode, SlipwayError


def find_values_at(texts: Mapping[str, str], number: int) -> dict[str, Any]:
    """Return the plain data that each section changed since a revision had in that revision.

    Raises SlipwayError if the history does not reach back that far.
    """
    later = [each for each in read_history(texts) if each.number > number]
    if len(later) != (HEAD.read(texts) or 0) - number:
        raise _not_found_error(number)
    stored: dict[str, Any] = {}
    for each in reversed(later):
        for name, before in each.before.items():
            if name in each.digests:
                before = apply_patch(
                    stored[name] if name in stored else _read_value(name, texts), before
                )
                # The section was damaged in between.
                if compute_digest(before) != each.digests[name]:
                    raise _not_found_error(number)
            stored[name] = before
    return {name: resolve_references(value) for name, value in stored.items()}


def _read_value(name: str, texts: Mapping[str, str]) -> Any:
    """This node's copy stands in for a damaged section. The revisions' digests verify it."""
    stored = read_whole(name, texts) or read_whole(name, open_local_store().texts())
    return stored.value if stored else None


def find_revision(texts: Mapping[str, str], number: int) -> Revision:
    """Return an entry of the history. Raises SlipwayError."""
    for each in read_history(texts):
        if each.number == number:
            return each
    raise _not_found_error(number)


def describe_revision(texts: Mapping[str, str], revision: Revision) -> list[str]:
    """Return the difference that a revision made. Raises SlipwayError."""
    current = {name: resolve_references(_read_value(name, texts)) for name in revision.before}
    before, after = (current | find_values_at(texts, revision.number - x) for x in (1, 0))
    return [x for name in current for x in format_difference(name, before[name], after[name])]


def _not_found_error(number: int) -> SlipwayError:
    return SlipwayError(
        f"the history has no revision {number}",
        hint="See: slipway config history",
        code=ErrorCode.NOT_FOUND,
    )
