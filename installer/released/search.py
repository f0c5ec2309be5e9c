"""The search's environment with the order of arguments that 0.1.0 or 0.2.0 had."""

from __future__ import annotations

from typing import Any

from installer.answers.search import SearchEnvironment


class Surroundings(SearchEnvironment):
    """0.2.0 inserted the path `device` before the function `identity`."""

    def __init__(self, *given: Any, **named: Any) -> None:
        if len(given) > 3 and callable(given[3]):
            given = (*given[:3], SearchEnvironment.device, *given[3:])
        super().__init__(*given, **named)
