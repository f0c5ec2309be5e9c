"""The executor's actions on files and on the CIB; csync2 and libvirt are in the laboratory."""

from __future__ import annotations

import os
import time
from contextlib import nullcontext
from dataclasses import replace
from itertools import repeat
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.cluster.pacemaker import guard
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import TransientError
from agent.ownership import archive, query, sync
from agent.ownership.keys import OwnershipClaim, hash_definition, parse_claims
from agent.ownership.plan import (
    CopyDefinition,
    DefinitionsState,
    DeleteClaim,
    DeleteCopy,
    UndefineVm,
    WriteClaim,
)
from agent.ownership.sync import SyncExecutor
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.ownership.world import WEB

TEXT = "<domain/>"
IDLE = DefinitionsState("node1", frozenset({"node1"}), frozenset({"node1"}))
BUSY = replace(IDLE, left=frozenset({WEB}))


@pytest.fixture
def executor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SyncExecutor:
    monkeypatch.setattr(query, "read_local_definition", {WEB: TEXT}.get)
    folders = [tmp_path / name for name in ("guests", "refused", "noted", "earlier")]
    return SyncExecutor("node1", Memory(), *folders)


def test_a_copy_is_for_root_alone_and_goes(executor: SyncExecutor) -> None:
    executor.do(CopyDefinition(WEB, hash_definition(TEXT)))
    path = executor.folder / "vm-web.xml"
    assert path.read_text() == TEXT and path.stat().st_mode & 0o777 == 0o600
    path.write_text("an earlier text")
    executor.do(CopyDefinition(WEB, hash_definition(TEXT)))
    executor.do(DeleteCopy(WEB))
    assert not path.exists()
    # Nobody can know that nobody wants it any more.
    earlier = sorted(executor.earlier.glob("vm-web.*.xml"))
    assert {each.read_text() for each in earlier} == {TEXT, "an earlier text"}
    assert all(each.stat().st_mode & 0o777 == 0o600 for each in earlier)


@pytest.mark.parametrize(
    ("days", "right", "stays"), [(40, True, False), (40, False, True), (20, True, True)]
)
def test_earlier_definitions_go_by_a_clock_that_is_right(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, days: int, right: bool, stays: bool
) -> None:
    monkeypatch.setattr(archive, "is_clock_trusted", lambda: right)
    old = tmp_path / "vm-web.20260101T000000Z.xml"
    old.write_text(TEXT)
    before = time.time() - days * 86400
    os.utime(old, (before, before))
    archive.delete_expired_definitions(tmp_path)
    assert old.exists() is stays


def test_what_changed_since_it_was_planned_is_not_copied(executor: SyncExecutor) -> None:
    with pytest.raises(TransientError, match="vm web has changed"):
        executor.do(CopyDefinition(WEB, hash_definition("another")))
    assert not executor.folder.exists()


def test_a_claim_replaces_the_one_before_and_is_withdrawn(executor: SyncExecutor) -> None:
    for generation in (1, 2):
        executor.do(WriteClaim(WEB, OwnershipClaim("node1", (hash_definition(TEXT),), generation)))
    assert parse_claims(executor.shared.texts())[WEB].generation == 2
    assert set(executor.shared.texts()) == {"guest-vm-web"}
    executor.do(DeleteClaim(WEB))
    assert executor.shared.texts() == {}


@pytest.mark.parametrize("truth", ["no quorum", "claimed", "unclaimed"])
def test_an_unclaimed_copy_is_deleted_only_if_the_majority_agrees(executor, monkeypatch, truth):
    if truth == "claimed":
        executor.do(WriteClaim(WEB, OwnershipClaim("node1", (hash_definition(TEXT),), 1)))
    executor.do(CopyDefinition(WEB, hash_definition(TEXT)))
    membership = guard.Membership(5, quorate=truth != "no quorum")
    monkeypatch.setattr(guard, "read_membership", lambda: membership)
    monkeypatch.setattr(guard, "_read_cib_state", lambda: (True, 5))
    with nullcontext() if truth == "unclaimed" else pytest.raises(TransientError):
        executor.run([DeleteCopy(WEB)], {})
    assert (executor.folder / "vm-web.xml").exists() is (truth != "unclaimed")


def synchronize(executor, monkeypatch, states):
    monkeypatch.setattr(query, "read_definitions_state", lambda *_: next(states))
    monkeypatch.setattr(ClusterSnapshot, "texts", lambda _: executor.shared.texts())
    for name in ("commit", "delete"):
        monkeypatch.setattr(ClusterSnapshot, name, getattr(executor.shared, name))
    monkeypatch.setattr(SyncExecutor, "do", lambda _self, action: done.append(action))
    done = []
    sync.sync_definitions()
    return done


def test_a_member_announces_itself_to_0_4_0_and_withdraws_its_request(executor, monkeypatch):
    executor.shared.kept |= {"copies-node1": "yes", "copies-node2": "yes"}
    synchronize(executor, monkeypatch, iter([replace(IDLE, records=executor.shared.texts())]))
    assert executor.shared.texts() == {"reads-definitions-node1": "yes", "copies-node2": "yes"}


def test_it_looks_again_until_nothing_is_left_to_do(executor, monkeypatch):
    synchronize(executor, monkeypatch, states := iter([BUSY, BUSY, BUSY, IDLE]))
    assert not list(states)


def test_it_ends_when_definitions_change_all_the_time(executor, monkeypatch):
    with pytest.raises(TransientError, match="keep changing"):
        synchronize(executor, monkeypatch, repeat(BUSY))


def test_it_ends_while_a_vm_that_must_be_undefined_is_locked(executor, monkeypatch):
    everyone, web = frozenset({"node1", "node2"}), frozenset({WEB})
    claims = {WEB: OwnershipClaim("node2", ("1",))}
    state = DefinitionsState("node1", everyone, everyone, claims=claims, same=web, managed=web)
    monkeypatch.setattr(sync, "_update_copies", lambda state, *_: state)
    assert synchronize(executor, monkeypatch, repeat(state)) == [UndefineVm(WEB)]


def test_without_quorum_it_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    conf = SimpleNamespace(nodes=[SimpleNamespace(name="node1")])
    monkeypatch.setattr(query.corosync_conf, "read_corosync_conf", lambda: conf)
    monkeypatch.setattr(query, "read_files", lambda _: ({}, {}, frozenset()))
    monkeypatch.setattr(ClusterSnapshot, "view", SimpleNamespace(quorate=False))
    with pytest.raises(TransientError, match="no cluster with quorum"):
        sync.sync_definitions()
