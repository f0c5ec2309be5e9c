"""Keeps the meaning of an abbreviation that a newer option has made ambiguous.

agent/released/commands-VERSION.json has the arguments of each command of a release. The value of an
option is "!" if it is required, then "=" if it takes a value, then its choices. That of a
positional argument is argparse's `nargs`.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator
from pathlib import Path

RELEASED = Path(__file__).parents[1] / "released"


def read_released_commands() -> Iterator[tuple[str, dict[str, str]]]:
    """Yield each command with its arguments, beginning with the newest release."""
    paths = RELEASED.glob("commands-*.json")
    for path in sorted(paths, key=lambda x: [*map(int, re.findall(r"\d+", x.name))], reverse=True):
        yield from json.loads(path.read_text()).items()


def expand_abbreviation(abbreviation: str, options: Collection[str]) -> str:
    """Return the option that an abbreviation stands for, or "" unless there is exactly one."""
    matches = [each for each in (*options, "--help") if each.startswith(abbreviation)]
    return abbreviation if abbreviation in matches else matches[0] if len(matches) == 1 else ""


def find_released_meaning(prog: str, abbreviation: str) -> str:
    """Return the option that an abbreviation last stood for in a parser's command, or ""."""
    words = re.sub(r"^python3 -m ", "", prog).split()[1:]
    tables = (x for command, x in read_released_commands() if command.split()[1:] == words)
    return next(filter(None, (expand_abbreviation(abbreviation, each) for each in tables)), "")
