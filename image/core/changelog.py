"""The newest release, as CHANGELOG.md tells it."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from agent.core.errors import SlipwayError

HEADING = re.compile(r"^## (\S+) \((\d{4}-\d\d-\d\d)\)\n", re.MULTILINE)


@dataclass(frozen=True)
class Release:
    """One release. changes: what stands below its heading."""

    version: str
    date: datetime
    changes: str


def newest_release(changelog: Path) -> Release:
    """The first release with a date. Raises SlipwayError when there is none."""
    _, *found = HEADING.split(changelog.read_text(), maxsplit=1)
    if not found:
        raise SlipwayError(
            "no release with a date was found", where=str(changelog), hint="## 1.2.3 (2026-12-31)"
        )
    version, day, rest = found
    changes = rest.partition("\n## ")[0].strip()
    return Release(version, datetime.fromisoformat(day).replace(tzinfo=UTC), changes)
