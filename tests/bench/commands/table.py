"""Prints each figure beside its goal, as soon as it is known."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

GROWTH_GOAL = 1.3


def format_ratio(ratio: float, goal: float) -> str:
    return f"{ratio:7.2f}{goal:6g}  {'met' if ratio <= goal else 'missed':6}"


@dataclass
class Table:
    """Remembers the first figure of each row, which is that of the fewest guests."""

    has_failures: bool = False
    _beside: str = ""
    _first: dict[tuple[str, str], float] = field(default_factory=dict)

    def print_heading(self, title: str, beside: str) -> None:
        self._beside = beside
        print(f"\n{title:36}{'Slipway':>8}{beside:>8}{'ratio':>7}{'goal':>6}", flush=True)

    def print_row(
        self, name: str, own: float, beside: float, goal: float, *, may_grow: bool = True
    ) -> None:
        row = f"{name:36}{own:8.3f}{beside:8.3f}{format_ratio(own / beside, goal)}"
        if (key := (name, self._beside)) in self._first:
            growth = own / self._first[key]
            row += " growth" + (f"{growth:7.2f}" if may_grow else format_ratio(growth, GROWTH_GOAL))
        self._first.setdefault(key, own)
        print(row.rstrip(), flush=True)

    def print_failure(self, name: str, error: Exception) -> None:
        self.has_failures = True
        print(f"{name:36}  FAILED: {' '.join(str(error).split()) or repr(error)}", flush=True)

    @contextmanager
    def surviving(self, name: str) -> Iterator[None]:
        """Report a failure of the block, so that the other rows are still measured."""
        try:
            yield
        except Exception as error:
            self.print_failure(name, error)
