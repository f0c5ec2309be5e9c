"""Switching HA on: what is left to do, and when it is refused."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from agent.cluster.ha import EnableHaInputs, plan_enable_ha
from agent.cluster.pacemaker.sbd import SbdState
from agent.core.errors import OperatorRequiredError, TransientError

OFF = SbdState(enabled=False, running=False, watchdog_seconds=5, fencing_seconds=0)
SITUATION = EnableHaInputs(
    sbd_state=OFF,
    nodes=3,
    quorate=True,
    offline=(),
    resources=(),
    tie_breaker=True,
    two_node=False,
    device=False,
)


def sbd_state(**changes: Any) -> EnableHaInputs:
    return replace(SITUATION, sbd_state=replace(OFF, **changes))


def test_from_nothing_to_fencing() -> None:
    assert plan_enable_ha(SITUATION) == ("set up sbd", "restart", "tell the members")


def test_an_interrupted_attempt_goes_on() -> None:
    assert plan_enable_ha(sbd_state(enabled=True)) == ("restart", "tell the members")
    assert plan_enable_ha(sbd_state(enabled=True, running=True)) == ("tell the members",)
    assert plan_enable_ha(sbd_state(enabled=True, running=True, fencing_seconds=30)) == ()


@pytest.mark.parametrize("changes", [{"offline": ("node3",)}, {"quorate": False}])
def test_everybody_must_be_there(changes: dict[str, Any]) -> None:
    with pytest.raises(TransientError, match="missing: (node3|a quorum)"):
        plan_enable_ha(replace(SITUATION, **changes))


def test_what_is_on_needs_nobody() -> None:
    on = sbd_state(enabled=True, running=True, fencing_seconds=30)
    assert plan_enable_ha(replace(on, offline=("node2",), resources=("vm1",))) == ()


def test_guests_under_pacemaker_are_not_stopped() -> None:
    with pytest.raises(OperatorRequiredError, match="vm1"):
        plan_enable_ha(replace(SITUATION, resources=("vm1",)))


def test_never_two_node_with_a_watchdog_alone() -> None:
    with pytest.raises(OperatorRequiredError, match="two_node"):
        plan_enable_ha(replace(SITUATION, nodes=2, two_node=True, tie_breaker=False))


def test_an_even_number_needs_the_tie_breaker_or_a_device() -> None:
    even = replace(SITUATION, nodes=4, tie_breaker=False)
    with pytest.raises(OperatorRequiredError, match="tie breaker"):
        plan_enable_ha(even)
    assert plan_enable_ha(replace(even, device=True)) == plan_enable_ha(SITUATION)
