"""A container goes to a member with its replica, with all that it wrote, and is never on both."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from agent.cluster.network.csync2 import COPIES
from agent.core.errors import SlipwayError
from agent.core.wait import wait_until
from agent.lifecycle.maintenance import containers
from agent.ownership.keys import hash_definition, parse_claims
from agent.ownership.replication_records import ReplicationOutcome, select_outcome_record
from tests.unit.agent.cluster.shared import Memory

KEY, TEXT, RECORD = "container-mail", "lxc.uts.name = mail\n", '{"template": "debian/13"}'


class Members(Memory):
    """node1 has the container; node2 looks at what comes to it when a text is written."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.path, self.own = path, "node1"
        self.awake = True
        super().replace(f"guest-{KEY}__1", f"node1:{hash_definition(TEXT)}")

    def replace(self, name: str, text: str) -> None:
        super().replace(name, text)
        if name.startswith(containers.MOVES.prefix) and self.awake:
            self.own = "node2"
            containers.accept_containers("node2", self, self.path / "node2/stopped")
            self.own = "node1"

    def folder(self, name: str) -> Path:
        return self.path / self.own / name


@pytest.fixture
def members(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Members:
    made = Members(tmp_path)
    copy = tmp_path / COPIES.name / f"{KEY}.conf"
    files = {copy: TEXT, made.folder("mail/config"): TEXT, made.folder("mail/slipway.json"): RECORD}
    for path, text in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    stopped = tmp_path / "node1/stopped"
    stopped.mkdir()

    def finish(key: str, shared: Memory) -> None:
        assert (stopped / key).exists()
        shared.replace(
            select_outcome_record(key, "node2").name, str(ReplicationOutcome("node1", 1 << 40))
        )
        raise SlipwayError("mail: not replicated to node3: it is off")

    def shut_down(_seconds: float, ran: Path, only: set[str]) -> None:
        assert only == {KEY}
        (ran / KEY).touch()

    def wait(condition: Callable[[], bool], _seconds: float, what: str, pause: float) -> None:
        wait_until(condition, 0, what, pause)

    monkeypatch.setattr(containers, "container_dir", made.folder)
    monkeypatch.setattr(containers, "definition_copy_path", lambda _key: copy)
    monkeypatch.setattr(containers, "run_final_replication", finish)
    monkeypatch.setattr(containers, "wait_until", wait)
    monkeypatch.setattr(containers.shutdown, "list_running_guests", lambda: {KEY})
    monkeypatch.setattr(containers.shutdown, "read_shutdown_timeout", lambda: 9)
    monkeypatch.setattr(containers.shutdown, "shut_down_local_guests", shut_down)
    return made


def test_the_other_member_has_all_of_it(members: Members, tmp_path: Path) -> None:
    containers.send_container(KEY, "node2", members, tmp_path / "node1/stopped")
    assert parse_claims(members.texts())[KEY].node == "node2"
    there = tmp_path / "node2"
    assert (there / "mail/config").read_text() == TEXT
    assert (there / "mail/slipway.json").read_text() == RECORD
    assert (there / "stopped" / KEY).exists()
    assert [path for path in (tmp_path / "node1").rglob("*") if path.is_file()] == []
    assert not containers.parse_arrivals(members.texts(), "node2")


def test_what_comes_to_a_node_and_is_gone_keeps_nobody_waiting(
    members: Members, tmp_path: Path
) -> None:
    Memory.replace(members, "arriving-container-gone", "node2:start:")
    containers.accept_containers("node2", members, tmp_path / "stopped")
    assert not containers.parse_arrivals(members.texts(), "node2")


def test_it_stays_when_nobody_takes_it(members: Members, tmp_path: Path) -> None:
    members.awake = False
    with pytest.raises(SlipwayError, match="still waiting for node2 to take container mail"):
        containers.send_container(KEY, "node2", members, tmp_path / "node1/stopped")
    assert parse_claims(members.texts())[KEY].node == "node1"
    assert not containers.parse_arrivals(members.texts(), "node2")
    assert (tmp_path / "node1/stopped" / KEY).exists() and members.folder("mail/config").exists()


def test_it_stays_when_its_last_copy_does_not_arrive(
    members: Members, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(containers, "run_final_replication", lambda *_: None)
    with pytest.raises(SlipwayError, match="the final replication to node2 failed"):
        containers.send_container(KEY, "node2", members, tmp_path / "node1/stopped")
    assert members.folder("mail/config").exists()
