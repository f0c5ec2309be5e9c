"""A node does its part of a maintenance, whoever has asked and whatever was interrupted."""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from agent.cluster.pacemaker.monitor import NodeState
from agent.core.command import Result
from agent.core.errors import SlipwayError
from agent.core.obstacle import Obstacle
from agent.core.wait import Tries
from agent.guests import shutdown
from agent.guests.definitions.away import away
from agent.guests.definitions.model import Claim
from agent.guests.definitions.replicas import Outcome, outcome_name
from agent.guests.ha.model import Resource
from agent.guests.maintenance import work
from agent.guests.maintenance.model import maintained, moved
from agent.guests.maintenance.plan import Resident, table
from agent.guests.migration.plan import MOVE_SECONDS, MigrationMembers, Moving
from tests.unit.agent.cluster.shared import Memory
from tests.unit.fake_time import FakeTime

WEB = Resident("vm-web")
STUCK = Resident("vm-db", barred={"node2": Obstacle(what="it has no storage nas")})
MAIL = Moving("container-mail", Claim("node1", ("1" * 64,), 1))


class Node:
    """node1 with guests; ran: what was done to them, in order."""

    def __init__(self, path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.shared, self.ran = Memory(), list[str]()
        self.residents: Sequence[Resident] = (
            WEB,
            Resident("container-mail"),
            Resident("vm-ha", True),
        )
        self.stopped = path / "stopped"
        monkeypatch.setattr(work, "STOPPED", self.stopped)
        monkeypatch.setattr(shutdown, "RAN", path / "ran")
        monkeypatch.setattr(
            work.look, "table_of", lambda own: table(own, self.residents, ["node2"])
        )
        self.home = set[str]()
        monkeypatch.setattr(work.look, "is_at", lambda one, _node: one in self.home)
        monkeypatch.setattr(work.look, "managed_here", lambda _own: frozenset())
        monkeypatch.setattr(work.shutdown, "shut_down", self.shut_down)
        monkeypatch.setattr(
            work, "migrate", lambda name, node, *_, show: self.say(f"{name} {node}")
        )
        for module in (work, work.pcs):
            monkeypatch.setattr(module, "run", lambda argv, **_: self.say(" ".join(argv[1:])))
        monkeypatch.setattr(
            work.config, "load", lambda: type("Config", (), {"shutdown_seconds": 9})
        )
        for name in ("hold", "release"):
            monkeypatch.setattr(work.packages, name, lambda name=name: self.say(name))
        monkeypatch.setattr(work.packages, "are_held", lambda: True)

    def say(self, what: str) -> None:
        self.ran.append(what)

    def shut_down(self, seconds: float, ran: Path, only: set[str]) -> None:
        assert (seconds, ran) == (9, self.stopped)
        self.ran += [f"stop {key}" for key in sorted(only)]

    def needed(self) -> bool:
        return work.is_needed(self.shared.texts(), "node1", self.stopped)


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Node:
    return Node(tmp_path, monkeypatch)


@pytest.mark.parametrize("stay", [False, True])
def test_a_node_is_emptied_and_notes_who_comes_back(node: Node, stay: bool) -> None:
    assert not node.needed()
    work.begin("node1", node.shared, stay=stay)
    assert node.needed()
    work.work("node1", node.shared)
    steps = ["stop container-mail", "web node2", "node standby node1", "release"]
    assert node.ran == steps
    assert maintained(node.shared.texts())["node1"].state == "empty" and not node.needed()
    home = {} if stay else {"vm-web": "node1", "vm-ha": "node1"}
    assert moved(node.shared.texts()) == home
    # After a restart.
    work.work("node1", node.shared)
    assert node.ran == steps


def test_what_keeps_it_from_being_empty_is_told_and_not_tried_for_ever(node: Node) -> None:
    node.residents = (WEB, STUCK)
    work.begin("node1", node.shared, stay=False)
    with pytest.raises(SlipwayError, match="machine db cannot move: node2: it has no storage nas"):
        work.work("node1", node.shared)
    assert node.ran == []
    assert "machine db cannot move" in maintained(node.shared.texts())["node1"].why
    assert not node.needed()
    work.begin("node1", node.shared, stay=False)
    assert node.needed()


def test_it_ends_between_two_guests(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    def migrate(name: str, *_: Any, show: bool) -> None:
        node.say(name)
        work.end("node1", node.shared)

    monkeypatch.setattr(work, "migrate", migrate)
    node.residents = (WEB, Resident("vm-zoo"))
    work.begin("node1", node.shared, stay=False)
    work.work("node1", node.shared)
    assert node.ran == ["web", "node unstandby node1"]
    assert not maintained(node.shared.texts())


def test_it_ends_with_the_last_guest(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(work, "migrate", lambda *_, show: work.end("node1", node.shared))
    node.residents = (WEB,)
    work.begin("node1", node.shared, stay=False)
    work.work("node1", node.shared)
    assert node.ran[-1] == "node unstandby node1"


def test_who_is_home_already_does_not_wait(node: Node) -> None:
    node.shared.replace("guest-vm-far__1", "node1:" + "1" * 64)
    node.shared.replace("moved-vm-far", "node3")
    node.home = {"vm-far"}
    work.work("node1", node.shared)
    assert node.ran == ["hold"] and not moved(node.shared.texts())


def test_a_node_that_is_back_keeps_the_note_of_who_is_not(node: Node) -> None:
    """Its own record is of before the restart: Pacemaker has the machine elsewhere."""
    node.shared.replace("guest-vm-far__1", "node1:" + "1" * 64)
    node.shared.replace("moved-vm-far", "node1")
    work.work("node1", node.shared)
    assert moved(node.shared.texts()) == {"vm-far": "node1"}
    node.home = {"vm-far"}
    work.work("node1", node.shared)
    assert not moved(node.shared.texts())


def test_guests_go_home_when_their_node_takes_them(node: Node) -> None:
    node.shared.replace("guest-vm-far__1", "node1:" + "1" * 64)
    node.shared.replace("moved-vm-far", "node3")
    work.begin("node3", node.shared, stay=False)
    assert not node.needed()
    work.end("node3", node.shared)
    assert node.needed()
    work.work("node1", node.shared)
    assert node.ran == ["node unstandby node3", "hold", "far node3"]
    assert not moved(node.shared.texts())
    with pytest.raises(SlipwayError, match="node3 is not in maintenance"):
        work.end("node3", node.shared)


def test_a_node_that_goes_down_gives_away_what_can_move(node: Node) -> None:
    node.residents = (*node.residents, STUCK)
    node.shared.replace("moved-vm-ha", "node3")
    work.leave("node1", 300, node.shared)
    assert node.ran == ["web node2"]
    assert moved(node.shared.texts()) == {"vm-web": "node1", "vm-ha": "node3"}
    assert away(node.shared.texts()) == {"node1"} and not maintained(node.shared.texts())
    # It starts again, and others send its guests back.
    assert node.needed()
    work.work("node1", node.shared)
    assert not away(node.shared.texts()) and not node.needed()


def test_a_member_that_does_not_answer_holds_no_node_up(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    moving, aborted, clock = threading.Event(), threading.Event(), FakeTime()

    class Mover(threading.Thread):
        def join(self, timeout: float) -> None:
            """The time is over when the first machine has begun to move."""
            if aborted.is_set():
                super().join()
            assert moving.wait(60)
            clock.sleep(timeout)

    def migrate(name: str, *_: Any, show: bool) -> None:
        node.say(name)
        moving.set()
        assert aborted.wait(60)
        raise SlipwayError("the job was cancelled")

    def run(argv: Sequence[str], **_: Any) -> None:
        node.say(" ".join(argv))
        aborted.set()

    monkeypatch.setattr(work, "migrate", migrate)
    monkeypatch.setattr(work, "run", run)
    monkeypatch.setattr(work, "threading", SimpleNamespace(Thread=Mover))
    monkeypatch.setattr(work, "time", SimpleNamespace(monotonic=clock.monotonic, time=time.time))
    node.residents = (WEB, Resident("vm-zoo"))
    work.leave("node1", 120, node.shared)
    assert node.ran == ["web", "virsh domjobabort web"]
    assert node.needed()


def test_guests_may_take_longest_without_a_cut_of_power(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    limits: list[float] = []
    monkeypatch.setattr(work.threading.Thread, "join", lambda _self, limit: limits.append(limit))
    for seconds in (300, 1500):
        work.leave("node1", seconds, node.shared)
    assert limits[0] == 300 and 1500 + limits[-1] < 1800


@pytest.fixture
def reached(node: Node, monkeypatch: pytest.MonkeyPatch) -> set[str]:
    """Members that copies of the container `mail` get to. node2 and node3 are online."""
    found = {"node2", "node3"}
    nodes = {
        x: NodeState(x, online=True, unclean=False, standby=False, pending=False) for x in found
    }

    def run_job(name: str, *, show: bool) -> None:
        node.say(f"copy {name}")
        for target in found:
            node.shared.replace(outcome_name(MAIL.key, target), str(Outcome("node1", 1 << 40)))

    monkeypatch.setattr(work, "moving", lambda _name: MAIL)
    monkeypatch.setattr(work, "cluster", lambda own: MigrationMembers(own, frozenset(nodes), nodes))
    monkeypatch.setattr(work, "RETURNING", Tries(first=0, longest=0, total=0.1))
    monkeypatch.setattr(work.containers, "run_job", run_job)
    monkeypatch.setattr(work.containers, "send", lambda key, to, *_: node.say(f"{key} {to}"))
    return found


def goes_home(node: Node, home: str) -> list[str]:
    """What is done for the container, of which no replica was ever sent to its home."""
    node.ran.clear()
    node.shared.kept = {f"guest-{MAIL.key}__1": str(MAIL.claim), f"moved-{MAIL.key}": home}
    work.work("node1", node.shared)
    assert node.ran[0] == "hold" and not moved(node.shared.texts())
    return node.ran[1:]


def test_a_container_goes_to_its_replica_and_back(node: Node, reached: set[str]) -> None:
    node.residents = (Resident("container-mail", copied=["node2"]),)
    work.leave("node1", 300, node.shared)
    assert node.ran == ["copy mail", "container-mail node2"]
    assert moved(node.shared.texts()) == {"container-mail": "node1"}
    assert goes_home(node, "node3") == ["copy mail", "container-mail node3"]


def test_a_container_that_cannot_go_home_is_not_stopped(node: Node, reached: set[str]) -> None:
    assert goes_home(node, "node4") == []
    reached.remove("node3")
    assert set(goes_home(node, "node3")) == {"copy mail"}


def test_a_container_that_fails_to_go_home_is_stopped_once(
    node: Node, reached: set[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def send(*_: Any) -> None:
        node.say("send")
        raise SlipwayError("its last copy has not reached node3")

    monkeypatch.setattr(work.containers, "send", send)
    monkeypatch.setattr(work, "RETURNING", Tries(first=0, longest=0, total=60))
    assert goes_home(node, "node3") == ["copy mail", "send"]


def test_a_container_that_cannot_leave_is_shut_down(node: Node, reached: set[str]) -> None:
    reached.clear()
    node.residents = (Resident("container-mail", copied=["node2"]),)
    work.begin("node1", node.shared, stay=False)
    work.work("node1", node.shared)
    assert node.ran == ["copy mail", "stop container-mail", "node standby node1", "release"]


def test_a_container_under_ha_is_sent_home_by_pacemaker(
    node: Node, reached: set[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Stopped by anybody else, it would be started again while its disk is copied."""
    resource = Resource(MAIL.key, None, "started", failback=False, local=True)
    managed = replace(MAIL, resource=resource, state="started", keeps=frozenset({"node3"}))
    monkeypatch.setattr(work, "moving", lambda _name: managed)
    move = f"resource move container-mail node3 --wait={MOVE_SECONDS}"
    assert goes_home(node, "node3") == ["copy mail", move]


def test_what_was_shut_down_starts_again(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    started: list[str] = []

    def run(argv: list[str]) -> Result:
        started.append(argv[-1])
        return Result(tuple(argv), 0, "", "")

    monkeypatch.setattr(shutdown, "run", run)
    node.stopped.mkdir()
    (node.stopped / "container-mail").touch()
    assert node.needed()
    shutdown.resume_later(node.stopped, shutdown.RAN)
    assert started == ["slipway-resume.service"]
    assert [path.name for path in shutdown.RAN.iterdir()] == ["container-mail"]
    assert not node.needed()
