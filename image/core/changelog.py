"""Read the newest release from CHANGELOG.md."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from agent.core.errors import SlipwayError

HEADING = re.compile(r"^## (\S+) \((\d{4}-\d\d-\d\d)\)\n", re.MULTILINE)


@dataclass(frozen=True)
class ChangelogEntry:
    """A release in the changelog. `changes` is the text below its heading."""

    version: str
    date: datetime
    changes: str


def read_newest_release(changelog: Path) -> ChangelogEntry:
    """Return the first release that has a date. Raises SlipwayError if there is none."""
    _, *parts = HEADING.split(changelog.read_text(), maxsplit=1)
    if not parts:
        raise SlipwayError(
            "no release with a date was found",
            where=str(changelog),
            hint="Add a heading such as: ## 1.2.3 (2026-12-31)",
        )
    version, day, rest = parts
    changes = rest.partition("\n## ")[0].strip()
    return ChangelogEntry(version, datetime.fromisoformat(day).replace(tzinfo=UTC), changes)
