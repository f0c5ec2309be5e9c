"""Keeps the meaning of a renamed command, and of an abbreviation that has become ambiguous.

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
# The released verb of each renamed command. The help and the completion omit it.
OLD_VERBS = {
    "slipway api token delete": "revoke",
    "slipway backup repository create": "add",
    "slipway backup repository delete": "remove",
    "slipway container delete": "remove",
    "slipway firewall delete": "remove",
    "slipway ha group create": "add",
    "slipway ha group delete": "remove",
    "slipway network create": "add",
    "slipway network delete": "remove",
    "slipway replicate create": "add",
    "slipway replicate delete": "remove",
    "slipway sign-in delete": "remove",
    "slipway storage create": "add",
    "slipway storage delete": "remove",
    "slipway template delete": "remove",
    "slipway template download": "fetch",
    "slipway token delete": "revoke",
}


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
    words = re.sub(r"^python3 -m ", "", prog).split()
    old = [OLD_VERBS.get(" ".join(words[:end]), word) for end, word in enumerate(words, 1)]
    spellings = (words[1:], old[1:])
    tables = (x for command, x in read_released_commands() if command.split()[1:] in spellings)
    return next(filter(None, (expand_abbreviation(abbreviation, each) for each in tables)), "")
