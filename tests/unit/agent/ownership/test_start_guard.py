"""Which member may start a guest, and from what."""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

import pytest

from agent.cluster.pacemaker import guard
from agent.cluster.pacemaker.guard import Membership
from agent.core import hints
from agent.core.errors import CommandFailed, SlipwayError
from agent.ownership import start_guard
from agent.ownership.keys import OwnershipClaim, hash_definition, parse_claims
from agent.ownership.query import exclude_ha_container_configs
from agent.ownership.start_guard import (
    StartRequest,
    check_ha_container_start,
    check_takeover,
    must_claim_before_start,
)
from tests.unit.agent.cluster.memory_snapshot import MemorySnapshot
from tests.unit.agent.cluster.shared import Memory

ONE, TWO = "1" * 64, "2" * 64
MEMBERS = ("node1", "node2", "node3")
# Pacemaker starts a guest of node1 on node2, from a current copy.
MOVED = StartRequest(
    "node2", "vm-web", OwnershipClaim("node1", (ONE,)), MEMBERS, None, ONE, managed=True
)


def test_pacemaker_starts_a_guest_from_a_current_copy() -> None:
    check_takeover(MOVED)
    check_takeover(replace(MOVED, claim=OwnershipClaim("node1", (ONE, TWO)), copy=TWO))


def test_only_replicas_and_persons_need_the_claim_before_the_start() -> None:
    assert not must_claim_before_start(MOVED, replicated=False)
    assert must_claim_before_start(MOVED, replicated=True)
    assert must_claim_before_start(replace(MOVED, managed=False), replicated=False)
    assert must_claim_before_start(replace(MOVED, definition=ONE), replicated=False)


@pytest.mark.parametrize("copy", [TWO, None])
def test_a_stale_copy_is_refused(copy: str | None) -> None:
    with pytest.raises(SlipwayError, match="vm web on node2 is stale"):
        check_takeover(replace(MOVED, copy=copy))


def test_a_person_starts_it_where_it_belongs() -> None:
    with pytest.raises(SlipwayError, match="belongs to node1") as error:
        check_takeover(replace(MOVED, managed=False))
    assert "slipway cluster remove node1" in str(error.value)


def test_a_definition_that_was_left_here_is_not_started() -> None:
    with pytest.raises(SlipwayError, match="belongs to node1"):
        check_takeover(replace(MOVED, definition=ONE))


def test_a_guest_of_a_removed_member_starts_from_what_is_current() -> None:
    lost = replace(MOVED, members=MEMBERS[1:], managed=False)
    check_takeover(lost)
    check_takeover(replace(lost, definition=ONE, copy=TWO))
    with pytest.raises(SlipwayError, match="stale"):
        check_takeover(replace(lost, definition=TWO))


def test_a_container_under_ha_starts_from_its_copy_alone() -> None:
    copy = Path("/var/lib/slipway/definitions/container-db.conf")
    check_ha_container_start("container-db", copy, {"container-db"})
    own = Path("/var/lib/lxc/db/config")
    check_ha_container_start("container-db", own, set())
    with pytest.raises(SlipwayError, match="container db is HA-managed"):
        check_ha_container_start("container-db", own, {"container-db"})


def test_lxcs_own_definition_of_a_container_under_ha_does_not_count() -> None:
    found = {"vm-web": "1", "container-db": "2", "container-dns": "3"}
    managed = {"vm-web", "container-db"}
    assert exclude_ha_container_configs(found, managed) == {"vm-web": "1", "container-dns": "3"}


class Down(Memory):
    """The CIB while Pacemaker has not started."""

    def texts(self) -> dict[str, str]:
        raise CommandFailed(("cibadmin",), 102, "Transport endpoint is not connected")


@pytest.fixture
def refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """This member has quorum. Gives where it notes what could not start."""
    monkeypatch.setattr(start_guard.local_daemons, "is_cluster_configured", lambda: True)
    for module in (start_guard, guard):
        monkeypatch.setattr(module, "read_membership", lambda: Membership(5, quorate=True))
    monkeypatch.setattr(start_guard, "has_controller_joined", lambda _node: True)
    monkeypatch.setattr(start_guard, "local_node_name", lambda: "node1")
    monkeypatch.setattr(start_guard, "REFUSED_START_DIR", tmp_path)
    return tmp_path


def start_vm(shared, **cib):
    start_guard.authorize_start("vm", "web", None, MemorySnapshot(shared, **cib))


@pytest.mark.parametrize(
    ("ring", "root", "is_trusted"),
    [(5, {"dc-uuid": "1"}, True), (4, {"dc-uuid": "1"}, False), (5, {}, False)],
    ids=["current", "from an earlier membership", "loaded by a restarted Pacemaker"],
)
def test_only_a_cib_of_this_membership_proves_the_join(
    refused, monkeypatch, ring, root, is_trusted
):
    monkeypatch.setattr(start_guard, "has_controller_joined", lambda _node: False)
    monkeypatch.setattr(start_guard, "JOIN_SECONDS", 0)
    with nullcontext() if is_trusted else pytest.raises(SlipwayError, match="still joining"):
        start_vm(Memory(), ring=ring, root=root)


def test_nothing_starts_without_quorum(refused, monkeypatch):
    for module in (start_guard, guard):
        monkeypatch.setattr(module, "read_membership", lambda: Membership(5, quorate=False))
    with pytest.raises(SlipwayError, match="no cluster with quorum"):
        start_vm(Memory(), managed=["vm-web"], ring=5, root={"dc-uuid": "1"})


def test_only_an_edited_container_wakes_the_reconciler(refused, monkeypatch):
    shared, source = Memory(), refused / "config"
    monkeypatch.setattr(hints, "FOLDER", refused)
    shared.kept["guest-container-db"] = f"node1:1:{hash_definition('published')}::"
    for text in ("published", "edited"):
        source.write_text(text)
        start_guard.authorize_start("container", "db", source, MemorySnapshot(shared))
        assert hints.get_hint_path("guests").exists() == (text == "edited")


def test_a_node_that_has_just_returned_does_not_trust_its_saved_cib(refused, monkeypatch):
    shared, answers = Memory(), [True, False, False]
    shared.kept["guest-vm-web"] = f"node1:1:{ONE}::"

    def has_joined(_node):
        if answers == [True]:
            shared.kept["guest-vm-web"] = f"node2:2:{ONE}::"
        return answers.pop()

    owners = []
    monkeypatch.setattr(start_guard, "has_controller_joined", has_joined)
    monkeypatch.setattr(start_guard, "refresh_copy", lambda *_: None)
    monkeypatch.setattr(start_guard, "_take_over", lambda _, claim, *__: owners.append(claim.node))
    start_vm(shared)
    assert owners == ["node2"]
    monkeypatch.setattr(start_guard, "has_controller_joined", lambda _node: False)
    monkeypatch.setattr(start_guard, "JOIN_SECONDS", 0)
    with pytest.raises(SlipwayError, match="still joining"):
        start_vm(shared)
    # The controller delays another node's join until its own starts have ended.
    start_vm(shared, managed=["vm-web"])
    assert owners == ["node2", "node2"]


def test_a_guest_that_starts_with_the_node_waits_for_pacemaker(refused, monkeypatch):
    """Which in turn waits until such guests were tried."""
    answers = [False]
    monkeypatch.setattr(start_guard, "has_controller_joined", lambda _node: answers.pop())
    with pytest.raises(SlipwayError, match="a start at boot is retried automatically"):
        start_vm(Down())
    assert [path.name for path in refused.iterdir()] == ["vm-web"]


def test_a_node_in_maintenance_starts_no_guest(refused: Path) -> None:
    shared = Memory()
    start_vm(shared)
    shared.replace("maintenance-node1", "empty:0:return:")
    with pytest.raises(SlipwayError, match="slipway maintenance off node1"):
        start_vm(shared)
    assert not list(refused.iterdir())


@pytest.mark.parametrize("faster", ["node1", "node2"])
def test_a_guest_is_given_while_others_tell_of_it(refused: Path, faster: str) -> None:
    """Its definition changes as it moves, and the member that it reaches may see it first."""

    class Busy(Memory):
        def commit(self, changes, conditions=()):
            if ":1:" in self.kept["guest-vm-web"]:
                self.kept["guest-vm-web"] = f"{faster}:2:{TWO}::"
            return super().commit(changes, conditions)

    shared = Busy()
    shared.kept["guest-vm-web"] = f"node1:1:{ONE}::"
    start_guard.transfer_claim("vm", "web", "node2", shared)
    claim = parse_claims(shared.texts())["vm-web"]
    assert (claim.node, claim.digests) == ("node2", ("2" * 64,))
