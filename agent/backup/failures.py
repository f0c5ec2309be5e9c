"""Stores why each guest's last backup failed, because scheduled backups run unattended."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from agent.core.files import write_atomically

PATH = Path("/var/lib/slipway/failed-backups.json")
# The error message by backup target and guest.
BackupFailures = dict[str, dict[str, str]]
_FAILURES = TypeAdapter(BackupFailures)


def load() -> BackupFailures:
    """Return the failures that no successful backup has followed."""
    try:
        return _FAILURES.validate_json(PATH.read_bytes())
    except (OSError, ValidationError):
        return {}


def record_results(place: str, tried: Iterable[str], failed: Mapping[str, str]) -> None:
    """Record the results of backups to one target. `failed` has the reason by guest.

    Raises OSError.
    """
    stored = load()
    before = stored.get(place, {})
    after = {name: before[name] for name in before.keys() - tried} | dict(failed)
    if after != before:
        write_atomically(PATH, _FAILURES.dump_json(stored | {place: after}))
