"""A node does its part of a maintenance, whoever has asked and whatever was interrupted."""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from agent.cluster.pacemaker.crm_mon import NodeState
from agent.core.errors import SlipwayError, TransientError
from agent.core.obstacle import ProblemWithRemedy
from agent.core.process import ProcessResult
from agent.core.wait import Backoff
from agent.guests import shutdown
from agent.guests.container.migration.departure import MigrateRequest
from agent.guests.vm.migration.plan import MigratingGuest, MigrationMembers
from agent.lifecycle.maintenance import drain
from agent.lifecycle.maintenance.model import parse_home_nodes, parse_maintenance_records
from agent.lifecycle.maintenance.plan import GuestToDrain, plan_drain
from agent.ownership.keys import OwnershipClaim
from agent.ownership.unavailable_nodes import parse_unavailable_nodes
from tests.unit.agent.cluster.shared import Memory
from tests.unit.fake_time import FakeTime

WEB = GuestToDrain("vm-web")
STUCK = GuestToDrain("vm-db", barred={"node2": ProblemWithRemedy(what="it has no storage nas")})
MAIL = MigratingGuest("container-mail", OwnershipClaim("node1", ("1" * 64,), 1))


class Node:
    """node1 with guests; ran: what was done to them, in order."""

    def __init__(self, path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.shared, self.ran = Memory(), list[str]()
        self.residents: Sequence[GuestToDrain] = (
            WEB,
            GuestToDrain("container-mail"),
            GuestToDrain("vm-ha", True),
        )
        self.stopped = path / "stopped"
        monkeypatch.setattr(drain, "STOPPED_GUESTS_DIR", self.stopped)
        monkeypatch.setattr(shutdown, "RESUME_DIR", path / "ran")
        monkeypatch.setattr(
            drain.query,
            "read_drain_plan",
            lambda own, _: plan_drain(own, self.residents, ["node2"]),
        )
        monkeypatch.setattr(drain, "update_constraints", lambda _: None)
        monkeypatch.setattr(drain, "forget_migrations", lambda: None)
        monkeypatch.setattr(drain, "has_rules", lambda *_: False)
        monkeypatch.setattr(drain, "check_move", lambda *_, **__: None)
        self.home = set[str]()
        monkeypatch.setattr(drain.query, "is_on_node", lambda one, *_: one in self.home)
        monkeypatch.setattr(drain.query, "list_local_ha_guests", lambda *_: frozenset())
        monkeypatch.setattr(drain.shutdown, "shut_down_local_guests", self.shut_down)
        monkeypatch.setattr(
            drain, "migrate_guest", lambda name, node, *_: self.say(f"{name} {node}")
        )
        for module in (drain, drain.pcs):
            monkeypatch.setattr(module, "run", lambda argv, **_: self.say(" ".join(argv[1:])))
        monkeypatch.setattr(
            drain.config, "load", lambda: type("Config", (), {"shutdown_seconds": 9})
        )
        for name in ("hold", "release"):
            monkeypatch.setattr(
                drain.package_holds, f"{name}_packages", lambda name=name: self.say(name)
            )
        monkeypatch.setattr(drain.package_holds, "are_held", lambda: True)

    def say(self, what: str) -> None:
        self.ran.append(what)

    def shut_down(self, seconds: float, ran: Path, only: set[str], spared: object) -> None:
        assert (seconds, ran, spared) == (9, self.stopped, ("container",))
        self.ran += [f"stop {key}" for key in sorted(only)]

    def needed(self) -> bool:
        return drain.has_pending_work(self.shared.texts(), "node1", self.stopped)


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Node:
    return Node(tmp_path, monkeypatch)


@pytest.mark.parametrize("stay", [False, True])
def test_a_node_is_emptied_and_notes_who_comes_back(node: Node, stay: bool) -> None:
    assert not node.needed()
    drain.enter_maintenance("node1", node.shared, stay=stay)
    assert node.needed()
    drain.run_maintenance("node1", node.shared)
    steps = ["stop container-mail", "web node2", "node standby node1", "release"]
    assert node.ran == steps
    assert (
        parse_maintenance_records(node.shared.texts())["node1"].state == "empty"
        and not node.needed()
    )
    home = {} if stay else {"vm-web": "node1", "vm-ha": "node1"}
    assert parse_home_nodes(node.shared.texts()) == home
    # After a restart.
    drain.run_maintenance("node1", node.shared)
    assert node.ran == steps


def test_what_keeps_it_from_being_empty_is_told_and_not_tried_for_ever(node: Node) -> None:
    node.residents = (WEB, STUCK)
    drain.enter_maintenance("node1", node.shared, stay=False)
    with pytest.raises(SlipwayError, match="machine db cannot move: node2: it has no storage nas"):
        drain.run_maintenance("node1", node.shared)
    assert node.ran == []
    assert "machine db cannot move" in parse_maintenance_records(node.shared.texts())["node1"].why
    assert not node.needed()
    drain.enter_maintenance("node1", node.shared, stay=False)
    assert node.needed()


def test_it_ends_between_two_guests(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    def migrate(name: str, *_: Any) -> None:
        node.say(name)
        drain.leave_maintenance("node1", node.shared)

    monkeypatch.setattr(drain, "migrate_guest", migrate)
    node.residents = (WEB, GuestToDrain("vm-zoo"))
    drain.enter_maintenance("node1", node.shared, stay=False)
    drain.run_maintenance("node1", node.shared)
    assert node.ran == ["web", "node unstandby node1"]
    assert not parse_maintenance_records(node.shared.texts())


def test_it_ends_with_the_last_guest(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        drain, "migrate_guest", lambda *_: drain.leave_maintenance("node1", node.shared)
    )
    node.residents = (WEB,)
    drain.enter_maintenance("node1", node.shared, stay=False)
    drain.run_maintenance("node1", node.shared)
    assert node.ran[-1] == "node unstandby node1"


def test_who_is_home_already_does_not_wait(node: Node) -> None:
    node.shared.replace("guest-vm-far__1", "node1:" + "1" * 64)
    node.shared.replace("moved-vm-far", "node3")
    node.home = {"vm-far"}
    drain.run_maintenance("node1", node.shared)
    assert node.ran == ["hold"] and not parse_home_nodes(node.shared.texts())


def test_a_node_that_is_back_keeps_the_note_of_who_is_not(node: Node) -> None:
    """Its own record is of before the restart: Pacemaker has the machine elsewhere."""
    node.shared.replace("guest-vm-far__1", "node1:" + "1" * 64)
    node.shared.replace("moved-vm-far", "node1")
    drain.run_maintenance("node1", node.shared)
    assert parse_home_nodes(node.shared.texts()) == {"vm-far": "node1"}
    node.home = {"vm-far"}
    drain.run_maintenance("node1", node.shared)
    assert not parse_home_nodes(node.shared.texts())


def test_guests_go_home_when_their_node_takes_them(node: Node) -> None:
    node.shared.replace("guest-vm-far__1", "node1:" + "1" * 64)
    node.shared.replace("moved-vm-far", "node3")
    drain.enter_maintenance("node3", node.shared, stay=False)
    assert not node.needed()
    drain.leave_maintenance("node3", node.shared)
    assert node.needed()
    drain.run_maintenance("node1", node.shared)
    assert node.ran == ["node unstandby node3", "hold", "far node3"]
    assert not parse_home_nodes(node.shared.texts())
    with pytest.raises(SlipwayError, match="node3 is not in maintenance"):
        drain.leave_maintenance("node3", node.shared)


def test_guests_go_home_after_its_mirrors_have_resynchronised(node, monkeypatch):
    monkeypatch.setattr(drain, "wait_until_node_serves", node.say)
    node.shared.kept = {"guest-vm-far__1": "node1:" + "1" * 64, "moved-vm-far": "node3"}
    node.shared.kept |= {"guest-vm-zoo__1": "node1:" + "1" * 64, "moved-vm-zoo": "node3"}
    drain.run_maintenance("node1", node.shared)
    assert node.ran == ["hold", "node3", "far node3", "zoo node3"]


def test_a_node_that_goes_down_gives_away_what_can_move(node: Node) -> None:
    node.residents = (*node.residents, STUCK)
    node.shared.replace("moved-vm-ha", "node3")
    drain.drain_for_shutdown("node1", 300, node.shared)
    assert node.ran == ["web node2"]
    assert parse_home_nodes(node.shared.texts()) == {"vm-web": "node1", "vm-ha": "node3"}
    assert parse_unavailable_nodes(node.shared.texts()) == {
        "node1"
    } and not parse_maintenance_records(node.shared.texts())
    # It starts again, and others send its guests back.
    assert node.needed()
    drain.run_maintenance("node1", node.shared)
    assert not parse_unavailable_nodes(node.shared.texts()) and not node.needed()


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

    def migrate(name: str, *_: Any) -> None:
        node.say(name)
        moving.set()
        assert aborted.wait(60)
        raise SlipwayError("the job was cancelled")

    def run(argv: Sequence[str], **_: Any) -> None:
        node.say(" ".join(argv))
        aborted.set()

    monkeypatch.setattr(drain, "migrate_guest", migrate)
    monkeypatch.setattr(drain, "run", run)
    monkeypatch.setattr(drain, "threading", SimpleNamespace(Thread=Mover))
    monkeypatch.setattr(drain, "time", SimpleNamespace(monotonic=clock.monotonic, time=time.time))
    node.residents = (WEB, GuestToDrain("vm-zoo"))
    drain.drain_for_shutdown("node1", 120, node.shared)
    assert node.ran == ["web", "virsh domjobabort web"]
    assert node.needed()


def test_guests_may_take_longest_without_a_cut_of_power(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    limits: list[float] = []
    # A thread that nobody joins would run on into the next test.
    monkeypatch.setattr(drain.threading.Thread, "start", lambda _self: None)
    monkeypatch.setattr(drain.threading.Thread, "join", lambda _self, limit: limits.append(limit))
    for seconds in (300, 1500):
        drain.drain_for_shutdown("node1", seconds, node.shared)
    assert limits[0] == 300 and 1500 + limits[-1] < 1800


@pytest.fixture
def reached(node: Node, monkeypatch: pytest.MonkeyPatch) -> set[str]:
    """Members that copies of the container `mail` get to. node2 and node3 are online."""
    found = {"node2", "node3"}
    nodes = {
        x: NodeState(x, online=True, unclean=False, standby=False, pending=False) for x in found
    }

    def migrate_container(request: MigrateRequest, _stopped: Path) -> None:
        node.say(f"copy {request.name}")
        if request.node not in found:
            raise TransientError(f"replication to {request.node} failed")
        node.say(f"container-{request.name} {request.node}")

    monkeypatch.setattr(
        drain,
        "read_migration_members",
        lambda own, _: MigrationMembers(own, frozenset(nodes), nodes),
    )
    monkeypatch.setattr(drain, "RETURN_RETRIES", Backoff(first=0, longest=0, total=0.1))
    monkeypatch.setattr(drain, "migrate_container", migrate_container)
    return found


def goes_home(node: Node, home: str) -> list[str]:
    """What is done for the container, of which no replica was ever sent to its home."""
    node.ran.clear()
    node.shared.kept = {f"guest-{MAIL.key}__1": str(MAIL.claim), f"moved-{MAIL.key}": home}
    drain.run_maintenance("node1", node.shared)
    assert node.ran[0] == "hold" and not parse_home_nodes(node.shared.texts())
    return node.ran[1:]


def test_a_container_goes_to_its_replica_and_back(node: Node, reached: set[str]) -> None:
    node.residents = (GuestToDrain("container-mail", copied=["node2"]),)
    drain.drain_for_shutdown("node1", 300, node.shared)
    assert node.ran == ["copy mail", "container-mail node2"]
    assert parse_home_nodes(node.shared.texts()) == {"container-mail": "node1"}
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

    monkeypatch.setattr(drain, "migrate_container", send)
    monkeypatch.setattr(drain, "RETURN_RETRIES", Backoff(first=0, longest=0, total=60))
    assert goes_home(node, "node3") == ["send"]


def test_a_container_that_cannot_leave_is_shut_down(node: Node, reached: set[str]) -> None:
    reached.clear()
    node.residents = (GuestToDrain("container-mail", copied=["node2"]),)
    drain.enter_maintenance("node1", node.shared, stay=False)
    drain.run_maintenance("node1", node.shared)
    assert node.ran == ["copy mail", "stop container-mail", "node standby node1", "release"]


def test_what_was_shut_down_starts_again(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    started: list[str] = []

    def run(argv: list[str]) -> ProcessResult:
        started.append(argv[-1])
        return ProcessResult(tuple(argv), 0, "", "")

    monkeypatch.setattr(shutdown, "run", run)
    node.stopped.mkdir()
    (node.stopped / "container-mail").touch()
    assert node.needed()
    shutdown.schedule_guest_restart(node.stopped, shutdown.RESUME_DIR)
    assert started == ["slipway-resume.service"]
    assert [path.name for path in shutdown.RESUME_DIR.iterdir()] == ["container-mail"]
    assert not node.needed()
