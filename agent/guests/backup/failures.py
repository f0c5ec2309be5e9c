"""Why the last backup of a guest has failed: nobody sits beside a schedule to read it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from agent.core.files import write_atomically

PATH = Path("/var/lib/slipway/failed-backups.json")
# By place and guest.
Failures = dict[str, dict[str, str]]
_FAILURES = TypeAdapter(Failures)


def load() -> Failures:
    """All that no later backup has made good."""
    try:
        return _FAILURES.validate_json(PATH.read_bytes())
    except (OSError, ValidationError):
        return {}


def note(place: str, tried: Iterable[str], failed: Mapping[str, str]) -> None:
    """Remember how backups to a place have ended. failed: why, by guest. Raises OSError."""
    known = load()
    before = known.get(place, {})
    after = {name: before[name] for name in before.keys() - tried} | dict(failed)
    if after != before:
        write_atomically(PATH, _FAILURES.dump_json(known | {place: after}))
