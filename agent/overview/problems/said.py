"""What the parts of an answer say, and why one says nothing."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from agent.core.obstacle import Obstacle
from agent.overview.model import Answer, Level, Problem

# Parts of a space that are used when a person should know, and when it is urgent.
FULL, VERY_FULL = 0.85, 0.95
# Ends the name of the problem that a report raised an exception, so that others may be missing.
UNEVALUATED = "/evaluation"
# The problems of a node: each with its name, its level, what is wrong, and what to do.
Found = Iterator[tuple[str, Level, str, str]]


def fullness(used: int, size: int) -> tuple[Level, str] | None:
    """How bad it is, and in words; None while there is room."""
    share = used / size if size else 0
    if share < FULL:
        return None
    return "danger" if share >= VERY_FULL else "warning", f"{share:.0%} full"


def value(answer: Answer, name: str) -> Any:
    """What a command printed; None when it did not."""
    part = answer.parts.get(name)
    return part.value if part else None


def obstacle(told: Obstacle | dict[str, str] | None, line: str) -> Obstacle:
    """What stands in the way. line: the same in one, for members of older versions."""
    return Obstacle.model_validate(told) if told else Obstacle(what=line)


def obstructed(name: str, level: Level, of: str, found: Obstacle, node: str = "") -> Problem:
    """The problem that something is in the way. of: of what, with a colon."""
    return Problem(name=name, level=level, what=f"{of}{found.what}", todo=found.todo, node=node)
