"""The quorum device: what is done in which order, and when it is refused."""

from __future__ import annotations

import socket
from dataclasses import replace
from typing import Any

import pytest

from agent.cluster import qdevice, status
from agent.cluster.pacemaker import fencing, restart
from agent.cluster.pacemaker.corosync_conf import READER, CorosyncConf
from agent.cluster.pacemaker.crm_mon import parse_status
from agent.cluster.qdevice import QdevicePlanInputs, QuorumDeviceServer, plan_add, plan_remove
from agent.core.command_plan import Command, run_plan
from agent.core.errors import OperatorRequiredError, SlipwayError, TransientError
from tests.unit.agent.cluster.status_samples import HARDWARE, ON, RECORDED

WANTED = QuorumDeviceServer("q.example.org", "ffsplit")
WITHOUT = QdevicePlanInputs(
    running=True,
    device=None,
    tie_breaker=True,
    wait_for_all=True,
    nodes=2,
    members=frozenset({"node1", "192.0.2.1", "node2", "192.0.2.2"}),
    quorate=True,
    offline=(),
    resources=(),
)
WITH = replace(WITHOUT, device=WANTED, tie_breaker=False, wait_for_all=False)
STOP, START = "pcs cluster stop --all", "pcs cluster start --all"
ADD = "pcs quorum device add model net host=q.example.org algorithm=ffsplit"
REMOVE = "pcs quorum device remove"
NOT_ALL = "pcs quorum update wait_for_all=0"
BOTH = "pcs quorum update auto_tie_breaker=1 wait_for_all=1"
SLOW, FAST = (
    f"pcs stonith sbd enable SBD_WATCHDOG_TIMEOUT={seconds} --no-watchdog-validation"
    for seconds in (35, 10)
)


def words(commands: tuple[Command, ...]) -> list[str]:
    return [" ".join(each.argv) for each in commands]


@pytest.mark.parametrize("nodes", [2, 3, 32])
def test_it_comes_while_corosync_is_stopped(nodes: int) -> None:
    assert words(plan_add(WANTED, replace(WITHOUT, nodes=nodes))) == [STOP, ADD, NOT_ALL, START]


def test_it_goes_the_same_way() -> None:
    assert words(plan_remove(WITH)) == [STOP, REMOVE, BOTH, START]


def test_fencing_takes_longer_with_a_device() -> None:
    """sbd trusts no device that may take longer than its watchdog: Pacemaker would not start."""
    fenced = replace(WITHOUT, watchdog_seconds=10)
    assert words(plan_add(WANTED, fenced)) == [SLOW, STOP, ADD, NOT_ALL, START]
    fenced = replace(WITH, watchdog_seconds=35)
    assert words(plan_add(WANTED, fenced)) == []
    assert words(plan_remove(fenced)) == [FAST, STOP, REMOVE, BOTH, START]
    times = fencing.choose_timeouts(2, device=True)
    assert 30 < times.watchdog and 2 * times.watchdog <= times.fencing


def test_a_device_that_keeps_pacemaker_from_starting_goes() -> None:
    """Corosync runs then, and pcs changes nothing before it is stopped."""
    stuck = replace(WITH, running=False, quorate=False, halted=True, watchdog_seconds=10)
    assert words(plan_remove(stuck)) == [STOP, REMOVE, BOTH, START]
    assert words(plan_add(WANTED, stuck)) == [STOP, SLOW, START]
    assert words(plan_remove(replace(stuck, halted=False))) == [REMOVE, BOTH, START]


@pytest.mark.parametrize(
    ("now", "left"),
    [
        (WITH, []),
        (replace(WITH, wait_for_all=True), [STOP, NOT_ALL, START]),
        (replace(WITH, wait_for_all=True, quorate=False), [STOP, NOT_ALL, START]),
        (replace(WITH, wait_for_all=True, running=False), [NOT_ALL, START]),
        (replace(WITH, running=False), [START]),
    ],
)
def test_an_interrupted_add_goes_on(now: QdevicePlanInputs, left: list[str]) -> None:
    assert words(plan_add(WANTED, now)) == left


@pytest.mark.parametrize(
    ("now", "left"),
    [
        (replace(WITH, device=None), [STOP, BOTH, START]),
        (replace(WITH, device=None, running=False), [BOTH, START]),
        (replace(WITHOUT, running=False), [START]),
    ],
)
def test_an_interrupted_remove_goes_on(now: QdevicePlanInputs, left: list[str]) -> None:
    assert words(plan_remove(now)) == left


@pytest.mark.parametrize(
    ("changes", "wanted", "said"),
    [
        ({"nodes": 1}, WANTED, "one node would stop"),
        ({"running": False}, WANTED, "does not run"),
        ({}, QuorumDeviceServer("node2", "ffsplit"), "is a member"),
        ({}, QuorumDeviceServer("192.0.2.2", "ffsplit"), "is a member"),
        ({}, QuorumDeviceServer("--force", "ffsplit"), "neither a name"),
        ({"device": QuorumDeviceServer("other.example.org", "lms")}, WANTED, "already: other"),
        (
            {"device": QuorumDeviceServer("q.example.org", "lms")},
            WANTED,
            "already: q.example.org .lms",
        ),
    ],
)
def test_refusals(changes: dict[str, Any], wanted: QuorumDeviceServer, said: str) -> None:
    with pytest.raises(SlipwayError, match=said):
        plan_add(wanted, replace(WITHOUT, **changes))


def test_nothing_to_remove() -> None:
    with pytest.raises(SlipwayError, match="no quorum device"):
        plan_remove(WITHOUT)


@pytest.mark.parametrize("changes", [{"offline": ("node2",)}, {"quorate": False}])
def test_everybody_must_be_there(changes: dict[str, Any]) -> None:
    with pytest.raises(TransientError, match="missing: (node2|a quorum)"):
        plan_add(WANTED, replace(WITHOUT, **changes))


def test_a_silent_device_goes_while_everybody_is_there() -> None:
    silent = replace(WITH, quorate=False)
    assert words(plan_remove(silent)) == [STOP, REMOVE, BOTH, START]
    with pytest.raises(TransientError, match="missing: node2"):
        plan_remove(replace(silent, offline=("node2",)))


def test_guests_under_pacemaker_are_not_stopped() -> None:
    with pytest.raises(OperatorRequiredError, match="vm1"):
        plan_add(WANTED, replace(WITHOUT, resources=("vm1",)))


def test_after_a_failure_the_cluster_runs_again() -> None:
    ran: list[str] = []

    def runner(argv: tuple[str, ...], **_options: object) -> None:
        ran.append(" ".join(argv))
        if ran[-1] == ADD:
            raise SlipwayError("a member does not answer")

    with pytest.raises(SlipwayError, match="does not answer"):
        run_plan(plan_add(WANTED, WITHOUT), runner)
    assert ran == [STOP, ADD, START]
    assert restart.STOP.undo == restart.START.argv


def test_a_server_that_is_down_costs_no_restart() -> None:
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        with pytest.raises(SlipwayError, match="does not answer"):
            qdevice.check_reachable("127.0.0.1", bound.getsockname()[1])


@pytest.fixture
def made() -> CorosyncConf:
    found = READER.validate_json((RECORDED / "config.json").read_text())
    device = {"model_options": {"host": "q.example.org", "algorithm": "ffsplit"}}
    return READER.validate_python({**found.model_dump(), "quorum_device": device})


@pytest.mark.parametrize(("votes", "may", "said"), [(True, 0, "votes"), (False, 0, "NO VOTE")])
def test_the_status_names_it(made: CorosyncConf, votes: bool, may: int, said: str) -> None:
    view = parse_status((RECORDED / "crm_mon.xml").read_text())
    state = status.build_cluster_state(made, view, ON, HARDWARE, "node1", device_votes=votes)
    assert state.quorum.may_fail == may
    assert f"quorum device: q.example.org (ffsplit), {'' if votes else 'GIVES '}{said}" in (
        status.format_cluster_state(state)
    )
    assert any("corosync-qnetd" in line for line in state.advice) is not votes
    now = qdevice.build_qdevice_plan_inputs(state, view.resources)
    assert now.device == WANTED
    assert {"node3", "10.77.1.3"} <= now.members


@pytest.mark.parametrize("missing", ["tie_breaker", "wait_for_all"])
def test_both_options_come_back(missing: str) -> None:
    assert BOTH in map(str, qdevice.plan_remove(replace(WITHOUT, **{missing: False})))
