"""What the benchmark times: steps, each of which can be taken in several ways."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Literal

# `beside` is what the other ways are compared with: the bare tools, or Incus.
Way = Literal["beside", "cli", "api", "ui"]
# In a call, these words stand for a new number, and for the VMID of the container `box`.
FRESH, BOX = "@fresh", "@box"


@dataclass(frozen=True)
class ApiCall:
    method: str
    path: str
    values: dict[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class PageCall:
    operation: str
    request: dict[str, Any]


Call = str | ApiCall | PageCall


@dataclass(frozen=True)
class Step:
    """One piece of work. Without a name, it only prepares or cleans up.

    Attributes:
        goal: The most that a way may take, as a multiple of `beside`.
        api, ui: Without one, that way runs the command instead, and gets no row.
        may_grow: Its result lists all guests, so its time has no goal for growth.
    """

    name: str
    cli: str
    beside: str
    goal: float = 2.5
    api: ApiCall | None = None
    ui: PageCall | None = None
    may_grow: bool = False

    def get_call(self, way: Way) -> Call | None:
        calls: dict[Way, Call | None] = {"beside": self.beside, "cli": self.cli}
        return (calls | {"api": self.api, "ui": self.ui})[way]


@dataclass(frozen=True)
class Scenario:
    """Steps that can be repeated. The shell lines `before` and `after` surround all repetitions."""

    steps: tuple[Step, ...]
    before: str = ""
    after: str = ""
    repeats: int = 3
    changes: bool = True

    def has(self, way: Way) -> bool:
        return any(step.name and step.get_call(way) for step in self.steps)
