"""Reconstructs earlier values from the history, which holds the values before each change."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from agent.configuration.document import format_difference
from agent.configuration.model import Revision
from agent.configuration.records import HEAD, SECTIONS, read_history
from agent.configuration.secrets.references import resolve_references
from agent.core.errors import ErrorCode, SlipwayError


def find_values_at(texts: Mapping[str, str], number: int) -> dict[str, Any]:
    """Return the plain data that each section changed since a revision had in that revision.

    Raises SlipwayError if the history does not reach back that far.
    """
    later = [each for each in read_history(texts) if each.number > number]
    if len(later) != (HEAD.read(texts) or 0) - number:
        raise _not_found_error(number)
    stored = {name: value for each in reversed(later) for name, value in each.before.items()}
    return {name: resolve_references(value) for name, value in stored.items()}


def find_revision(texts: Mapping[str, str], number: int) -> Revision:
    """Return an entry of the history. Raises SlipwayError."""
    for each in read_history(texts):
        if each.number == number:
            return each
    raise _not_found_error(number)


def describe_revision(texts: Mapping[str, str], revision: Revision) -> list[str]:
    """Return the difference that a revision made. Raises SlipwayError."""
    current = {name: resolve_references(x.value) for name, x in SECTIONS.read_all(texts).items()}
    after = current | find_values_at(texts, revision.number)
    return [
        line
        for name, before in revision.before.items()
        for line in format_difference(name, resolve_references(before), after.get(name))
    ]


def _not_found_error(number: int) -> SlipwayError:
    return SlipwayError(
        f"the history has no revision {number}",
        hint="See: slipway config history",
        code=ErrorCode.NOT_FOUND,
    )
