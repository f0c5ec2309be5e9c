"""The list of problems, for people."""

from __future__ import annotations

from agent.commands.problems import choose_exit_status, format_problems
from agent.monitoring.overview.model import Problem

FULL = Problem(name="node1/storage/local/space", level="warning", what="local is full", todo="tidy")
OFF = Problem(name="node2/member", level="danger", what="node2 is offline")


def test_each_is_a_line_with_what_to_do_below() -> None:
    said = "critical: node2 is offline\nwarning: local is full\n  tidy"
    assert format_problems([OFF, FULL]) == said
    assert format_problems([]) == "nothing is wrong"


def test_only_what_is_urgent_changes_the_exit_status() -> None:
    assert (choose_exit_status([FULL]), choose_exit_status([FULL, OFF])) == (0, 3)
