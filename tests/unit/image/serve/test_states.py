"""The table of states: what must never happen, whatever comes in."""

from __future__ import annotations

from typing import get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st

from image.serve.states import (
    COMMANDS,
    NEW,
    STATES,
    TRANSITIONS,
    Command,
    Input,
    MachineStatus,
    Report,
    TransitionRefusedError,
    list_allowed_commands,
    next_status,
    would_erase,
)

INPUTS: tuple[Input, ...] = (*get_args(Command), *get_args(Report))
READY = MachineStatus("ready", "ready", False)


def walk(inputs: list[Input]) -> list[tuple[MachineStatus, Input, MachineStatus]]:
    steps, standing = [], NEW
    for what in inputs:
        try:
            new = next_status(standing, what, erase=True)
        except TransitionRefusedError:
            continue
        steps.append((standing, what, new))
        standing = new
    return steps


def list_all_steps() -> list[tuple[MachineStatus, Input, MachineStatus]]:
    """Every step from every status that a machine can reach."""
    paths: dict[MachineStatus, list[Input]] = {NEW: []}
    queue, steps = [NEW], []
    for status in queue:
        for what in INPUTS:
            for step in walk([*paths[status], what])[len(paths[status]) :]:
                steps.append(step)
                if step[2] not in paths:
                    paths[step[2]] = [*paths[status], what]
                    queue.append(step[2])
    return steps


STEPS = list_all_steps()
STATUSES = {before for before, _, _ in STEPS}


def test_only_a_command_makes_a_machine_install() -> None:
    for before, what, new in STEPS:
        if new.boot == "install" and before.boot != "install":
            assert what in ("approve", "retry")


def test_a_node_installs_only_with_consent() -> None:
    for before, what, new in STEPS:
        assert not (new.boot == "install" and new.keeps_node)
        begins = new.erase_pending and not before.erase_pending
        if begins or (before.has_node and new.boot == "install" != before.boot):
            with pytest.raises(TransitionRefusedError, match="erase 1 node"):
                next_status(before, what)


def test_only_an_installer_ends_a_node_and_hold_changes_no_fact() -> None:
    for before, what, new in STEPS:
        if before.has_node and not new.has_node:
            assert (before.state, what) == ("installing", "erased")
        if what == "hold":
            assert (new.node, new.erase_pending) == (before.node, before.erase_pending)


def test_an_erasure_can_be_taken_back_until_the_answer_is_served() -> None:
    for status in STATUSES:
        if status.erase_pending and status.state != "installing":
            kept = next_status(status, "keep")
            assert (kept.state, kept.boot, kept.erase_pending) == (status.node, "disk", False)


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
    for standing in STATUSES:
        for report in get_args(Report):
            next_status(standing, report)


def test_commands_are_possible_or_refused() -> None:
    for standing in STATUSES:
        for command in COMMANDS:
            if command in list_allowed_commands(standing):
                erase = would_erase(standing, command)
                assert next_status(standing, command, erase=erase) != standing
            else:
                with pytest.raises(TransitionRefusedError, match=command):
                    next_status(standing, command, erase=True)


def test_a_success_after_a_restart_counts() -> None:
    restarted = next_status(next_status(next_status(NEW, "approve"), "answered"), "restarted")
    assert (restarted.state, restarted.boot) == ("failed", "disk")
    assert next_status(restarted, "ready") == READY


def test_the_table_knows_no_other_states() -> None:
    assert {state for state, _ in TRANSITIONS} | set(TRANSITIONS.values()) <= set(STATES)
    assert {status.state for status in STATUSES} == set(STATES)
