"""The agent's step: what it does for each mode, and what it waits for."""

from __future__ import annotations

import datetime
import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from agent.cluster import kit, local_daemons, peer_config, status
from agent.cluster.join import JoinRequest
from agent.cluster.pacemaker import fencing
from agent.cluster.pacemaker.fencing import Watchdog
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import OperatorRequiredError, TransientError
from agent.core.obstacle import ProblemWithRemedy
from agent.lifecycle.first_boot.steps import cluster as module
from agent.lifecycle.first_boot.steps.cluster import ClusterStep as Step
from agent.node.config import BootConfig, ClusterConfig, NodeConfig
from agent.node.storage import LvmThin

NAMES = ("node1", "node2")


class Systemd:
    """Remembers which units were brought up; nothing is missing."""

    def __init__(self) -> None:
        self.up: set[str] = set()

    def bring_up(self, names: tuple[str, ...]) -> None:
        self.up |= set(names)

    def missing(self, names: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(f"{name} is inactive" for name in names if name not in self.up)

    def enabled(self, name: str) -> bool:
        return name in self.up

    def prove(self, names: tuple[str, ...]) -> None:
        assert set(names) <= self.up


@pytest.fixture
def done(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """What was created and joined, in order."""
    calls: list[Any] = []

    monkeypatch.setattr(module, "create_cluster", lambda new, *_: calls.append(new))
    monkeypatch.setattr(module, "join", lambda request, *_: calls.append(request))
    monkeypatch.setattr(fencing, "ensure_watchdog", lambda: Watchdog("x", hardware=True))
    monkeypatch.setattr(peer_config, "refresh_peer_config", lambda _systemd: None)
    monkeypatch.setattr(module, "read_local_addresses", lambda: {})
    monkeypatch.setattr(
        module,
        "resolve_link_addresses",
        lambda places, _, ipv4_links: tuple(f"at {x}" for x in places),
    )
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: True)
    return calls


def step(folder: Path, systemd: Systemd | None = None, **cluster: Any) -> Step:
    config = NodeConfig(
        fqdn="node2.example.org",
        storage=LvmThin(volume_group="slipway"),
        boot=BootConfig(esps=(), kernel_parameters=()),
        cluster=ClusterConfig(**cluster),
    )
    return Step(
        config,
        systemd or Systemd(),  # type: ignore[arg-type]
        folder=ClusterStateDir(folder / "cluster"),
        kit=folder / "kit",
        token=folder / "token",
    )


def tables() -> dict[str, kit.FirstNodeClusterSection | kit.JoiningNodeClusterSection]:
    return kit.create_answer_cluster_sections("lab", NAMES, {}, datetime.datetime.now(datetime.UTC))


def test_a_node_that_stays_alone(tmp_path: Path, done: list[Any]) -> None:
    made = step(tmp_path)
    assert made.observe() == ()
    made.act()
    assert made.prove() == "" and done == []


def test_create_with_a_kit_and_ha(tmp_path: Path, done: list[Any]) -> None:
    first = tables()["node1"]
    assert isinstance(first, kit.FirstNodeClusterSection)
    records = [str(record) for record in first.tokens]
    (tmp_path / "kit").write_text(json.dumps({"authority": first.authority, "tokens": records}))
    systemd = Systemd()
    made = step(tmp_path, systemd, mode="create", name="lab", links=("eno2",), ha=True)
    assert made.observe() == ("the node is not a member of a cluster yet",)
    made.act()
    (new,) = done
    assert (new.cluster, new.node, new.links) == ("lab", "node2", ("at eno2",))
    assert (new.authority, new.tokens) == (first.authority, first.tokens)
    assert new.ha is True and new.size == 2
    assert "slipway-firewall.service" in systemd.up


def test_create_without_a_kit_or_ha(tmp_path: Path, done: list[Any]) -> None:
    step(tmp_path, mode="create", name="lab").act()
    (new,) = done
    assert (new.authority, new.tokens, new.links) == (None, (), ("at vmbr0",))
    assert new.ha is False


def test_join_with_the_token_of_the_answer(tmp_path: Path, done: list[Any]) -> None:
    second = tables()["node2"]
    assert isinstance(second, kit.JoiningNodeClusterSection)
    (tmp_path / "token").write_text(second.token.encode() + "\n")
    step(tmp_path, mode="join").act()
    (request,) = done
    assert request.token == second.token and request.links == ("at vmbr0",)


def test_a_join_without_its_token_needs_a_person(tmp_path: Path, done: list[Any]) -> None:
    with pytest.raises(OperatorRequiredError, match="token is missing"):
        step(tmp_path, mode="join").act()
    assert done == []


def test_a_join_by_command_is_finished(tmp_path: Path, done: list[Any]) -> None:
    second = tables()["node2"]
    assert isinstance(second, kit.JoiningNodeClusterSection)
    folder = ClusterStateDir(tmp_path / "cluster")
    request = JoinRequest(token=second.token, node="node2", links=("192.0.2.2",))
    folder.write(folder.request, request.model_dump_json(by_alias=True))
    made = step(tmp_path)
    assert made.observe() != ()
    made.act()
    assert done == [request]


def test_a_member_of_an_earlier_version_serves_at_once(tmp_path: Path, done: list[Any]) -> None:
    """The enrolment does not start without the file, and the node is not ready without it."""
    folder = ClusterStateDir(tmp_path / "cluster")
    for path in (folder.member, folder.certificate, folder.key):
        folder.write(path, f"{path.name}\n")
    step(tmp_path, mode="join").act()
    assert folder.serving.read_text() == "node.crt\nnode.key\n" and done == []


def test_a_removed_node_needs_a_person(
    tmp_path: Path, done: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = ClusterStateDir(tmp_path / "cluster")
    folder.write(folder.member, "node2")
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: False)
    made = step(tmp_path, mode="join")
    for action in (made.observe, made.prove):
        with pytest.raises(OperatorRequiredError, match="was removed"):
            action()
    assert done == []


def test_a_member_that_others_do_not_see_says_why(
    tmp_path: Path, done: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = ClusterStateDir(tmp_path / "cluster")
    folder.write(folder.member, "node2")
    state = SimpleNamespace(obstacle=ProblemWithRemedy(what="no quorum, node1 is missing"))
    monkeypatch.setattr(local_daemons, "is_online", lambda _name: False)
    monkeypatch.setattr(local_daemons, "ONLINE_SECONDS", 0.0)
    monkeypatch.setattr(status, "read_cluster", lambda *_: (state, None))
    made = step(tmp_path, mode="join")
    assert any("inactive" in line for line in made.observe())
    with pytest.raises(TransientError, match="no quorum, node1 is missing"):
        made.prove()
