"""Helpers shared by the problem evaluators."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from agent.core.obstacle import ProblemWithRemedy
from agent.monitoring.overview.model import AlertLevel, NodeReport, Problem

# The usage that causes a warning and a critical alert.
USAGE_WARNING, USAGE_CRITICAL = 0.85, 0.95
# The name suffix of the problem that an evaluator raised an exception. Other problems may then be
# missing.
EVALUATION_FAILED_SUFFIX = "/evaluation"
# A node's problems, each as name, level, description and suggested action.
Findings = Iterator[tuple[str, AlertLevel, str, str]]


def format_guest(kind: str, name: str) -> str:
    """Name a guest for display. The stored kind "machine" is shown as "VM"."""
    return f"{'VM' if kind == 'machine' else kind} {name}"


def classify_usage(used: int, size: int) -> tuple[AlertLevel, str] | None:
    """Return the alert level and a description of the usage, or None below the threshold."""
    share = used / size if size else 0
    if share < USAGE_WARNING:
        return None
    return "danger" if share >= USAGE_CRITICAL else "warning", f"{share:.0%} full"


def get_section_value(answer: NodeReport, name: str) -> Any:
    """Return the JSON output in a section of a report, or None if there is none."""
    part = answer.parts.get(name)
    return part.value if part else None


def parse_structured_error(
    reported: ProblemWithRemedy | dict[str, str] | None, line: str
) -> ProblemWithRemedy:
    """Return the structured error `reported`, or build one from `line` if there is none."""
    return ProblemWithRemedy.model_validate(reported) if reported else ProblemWithRemedy(what=line)


def problem_from_obstacle(
    name: str, level: AlertLevel, of: str, found: ProblemWithRemedy, node: str = ""
) -> Problem:
    """Build a problem from an error. `of` is a prefix for its description, such as "node1: "."""
    return Problem(name=name, level=level, what=f"{of}{found.what}", todo=found.todo, node=node)
