"""The table of states: what must never happen, whatever comes in."""

from __future__ import annotations

from typing import get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st

from image.serve.states import (
    COMMANDS,
    NEW,
    READY,
    STATES,
    TRANSITIONS,
    Command,
    Input,
    MachineStatus,
    Report,
    TransitionRefusedError,
    list_allowed_commands,
    next_status,
)

INPUTS: tuple[Input, ...] = (*get_args(Command), *get_args(Report))


def walk(inputs: list[Input]) -> list[tuple[MachineStatus, Input, MachineStatus]]:
    steps, standing = [], NEW
    for what in inputs:
        try:
            new = next_status(standing, what)
        except TransitionRefusedError:
            continue
        steps.append((standing, what, new))
        standing = new
    return steps


@given(st.lists(st.sampled_from(INPUTS), max_size=30))
def test_only_a_command_makes_a_machine_install(inputs: list[Input]) -> None:
    for before, what, new in walk(inputs):
        if new.boot == "install" and before.boot != "install":
            assert what in ("approve", "retry")


@given(st.lists(st.sampled_from(INPUTS), max_size=30))
def test_what_may_have_a_system_installs_only_after_retry(inputs: list[Input]) -> None:
    touched = False
    for _, what, new in walk(inputs):
        touched = (touched or what == "answered" and new.state == "installing") and what not in (
            "retry",
            "approve",
        )
        if touched:
            assert new.boot != "install"


def test_the_usual_way() -> None:
    inputs: list[Input] = ["approve", "answered", "installed", "ready"]
    assert walk(inputs)[-1][2] == READY
    assert [new.state for _, _, new in walk(inputs)] == [
        "approved",
        "installing",
        "installed",
        "ready",
    ]


def test_reports_are_never_refused() -> None:
    for standing in {NEW, *TRANSITIONS.values()}:
        for report in get_args(Report):
            next_status(standing, report)


@pytest.mark.parametrize("state", STATES)
def test_commands_are_possible_or_refused(state: str) -> None:
    standing = next(x for x in (NEW, *TRANSITIONS.values()) if x.state == state)
    for command in COMMANDS:
        if command in list_allowed_commands(standing.state):
            assert next_status(standing, command) != standing
        else:
            with pytest.raises(TransitionRefusedError, match=command):
                next_status(standing, command)


def test_a_success_after_a_restart_counts() -> None:
    restarted = next_status(next_status(next_status(NEW, "approve"), "answered"), "restarted")
    assert (restarted.state, restarted.boot) == ("failed", "disk")
    assert next_status(restarted, "ready") == READY


def test_the_table_knows_no_other_states() -> None:
    assert {state for state, _ in TRANSITIONS} <= set(STATES)
    assert {standing.state for standing in TRANSITIONS.values()} <= set(STATES)
