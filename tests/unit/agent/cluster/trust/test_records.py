"""What members remember: used once, by one key; out of date, gone."""

from __future__ import annotations

import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from pathlib import Path

import pytest

from agent.cluster import join_tokens, removal_cleanup
from agent.cluster.membership_lock import HELD_SECONDS, LOCK, lock_membership
from agent.cluster.trust import records, token
from agent.cluster.trust.records import PendingEnrolment, TrustRecords
from agent.core.errors import SlipwayError, TransientError
from image.tryout.wait import wait_until
from tests.unit.agent.cluster.shared import Memory

NOW = 1_800_000_000
LOCKS = Path("/proc/locks")
Held = Callable[..., AbstractContextManager[None]]
MADE = token.issue_token(["192.0.2.1:2226"], "ab" * 32, NOW + 60, "node2")


def enrolment(key: str = "a", node: str = "node2") -> PendingEnrolment:
    return PendingEnrolment(node, key * 64, NOW + 100, False)


def test_the_same_key_may_try_again_and_another_may_not() -> None:
    shared = Memory()
    assert records.consume_token(shared, MADE.id, enrolment())
    assert records.consume_token(shared, MADE.id, enrolment())
    assert not records.consume_token(shared, MADE.id, enrolment("b"))
    assert not records.consume_token(shared, MADE.id, enrolment(node="node3"))


def test_of_many_at_once_one_wins() -> None:
    shared = Memory()
    keys = "0123456789abcdef"
    with ThreadPoolExecutor(16) as pool:
        won = list(
            pool.map(lambda key: records.consume_token(shared, MADE.id, enrolment(key)), keys)
        )
    assert won.count(True) == 1


def test_what_is_out_of_date_is_purged_and_nothing_else() -> None:
    shared = Memory()
    late = token.issue_token(["192.0.2.1:2226"], "ab" * 32, NOW + 1000)
    for made in (MADE, late):
        shared.create(f"token-{made.id}", str(made.record()))
    records.consume_token(shared, MADE.id, enrolment())
    shared.create("issued-ff", f"node2:{NOW + 50}")
    shared.create("revoked-fe", f"{NOW}:{NOW + 50}")
    shared.create("signer-node1", "yes")
    assert records.delete_expired_records(shared, NOW + 99) == 3
    assert set(shared.kept) == {f"token-{late.id}", f"used-{MADE.id}", "signer-node1"}
    assert records.delete_expired_records(shared, NOW + 101) == 1


def test_a_finished_join_leaves_no_trace_of_its_token() -> None:
    shared = Memory()
    shared.create(f"token-{MADE.id}", str(MADE.record()))
    records.consume_token(shared, MADE.id, enrolment())
    records.delete_token_records(shared, MADE.id)
    assert not shared.kept


def test_a_damaged_token_record_lets_nobody_in() -> None:
    assert not TrustRecords({"token-0123": "rubbish"}).tokens()


def test_a_revoked_token_is_useless_also_for_who_is_joining_with_it() -> None:
    shared = Memory()
    shared.create(f"token-{MADE.id}", str(MADE.record()))
    records.consume_token(shared, MADE.id, enrolment())
    join_tokens.revoke_token(shared, MADE.id)
    assert not shared.kept


def test_what_a_removed_node_had_is_revoked() -> None:
    shared = Memory()
    shared.create("issued-ff", f"node2:{NOW}")
    shared.create("issued-fe", f"node1:{NOW}")
    shared.create("signer-node2", "yes")
    shared.create(f"token-{MADE.id}", str(MADE.record()))
    records.consume_token(shared, MADE.id, enrolment())
    removal_cleanup.revoke_node_credentials("node2", shared)
    known = TrustRecords(shared.texts())
    assert [revocation.serial for revocation in known.revocations()] == [0xFF]
    assert [certificate.serial for certificate in known.certificates()] == [0xFE]
    assert not (known.tokens() or known.enrolments() or known.signers())


@pytest.fixture
def held(tmp_path: Path) -> Held:
    """The lock as each machine takes it: with a file of its own."""

    def hold(shared: Memory, owner: str, now: int = NOW) -> AbstractContextManager[None]:
        return lock_membership(shared, owner, lambda: now, tmp_path / owner)

    return hold


def test_the_add_lock_is_for_one(held: Held) -> None:
    shared = Memory()
    with held(shared, "node1"):
        with pytest.raises(TransientError, match="another member"):
            with held(shared, "node2", NOW + HELD_SECONDS - 1):
                pass
    with held(shared, "node2"):
        assert shared.kept[LOCK.name].startswith("node2:")
    assert not shared.kept


def test_two_processes_of_a_member_wait_for_each_other(held: Held) -> None:
    """A member that joins is not added while the same one renews its tokens."""
    shared = Memory()

    def own() -> str:
        with held(shared, "node1"):
            return shared.kept[LOCK.name]

    with ThreadPoolExecutor() as pool:
        with held(shared, "node1"):
            mine = shared.kept[LOCK.name]
            second = pool.submit(own)
            waiting = f"FLOCK  ADVISORY  WRITE {os.getpid()} "
            wait_until(
                lambda: f"-> {waiting}" in LOCKS.read_text() or None, 60, "the second", where=""
            )
            assert shared.kept[LOCK.name] == mine
        assert second.result(60) != mine


def test_a_dead_holder_is_waited_for_and_then_replaced(held: Held) -> None:
    shared = Memory()
    shared.create(LOCK.name, f"node1:abc:{NOW}")
    with held(shared, "node2", NOW + 1):
        assert shared.kept[LOCK.name].startswith("node2:")


def test_what_the_same_member_left_is_taken_over_at_once(held: Held) -> None:
    shared = Memory()
    shared.create(LOCK.name, f"node1:abc:{NOW + 100}")
    with held(shared, "node1"):
        assert shared.kept[LOCK.name] != f"node1:abc:{NOW + 100}"


def test_a_holder_that_lost_its_lock_does_not_remove_the_next_ones(held: Held) -> None:
    shared = Memory()
    with held(shared, "node1"):
        shared.replace(LOCK.name, "node2:def:9")
    assert shared.kept[LOCK.name] == "node2:def:9"


@pytest.mark.parametrize(
    ("serial", "key", "replaced"), [(0xAB, "other", False), (1, "own", False), (1, "other", True)]
)
def test_a_machine_is_known_by_its_certificate_or_its_key(serial, key, replaced) -> None:
    known = TrustRecords({"issued-ab": f"node2:{NOW}:own"})
    assert known.replaced("node2", serial, key) == replaced
    assert not known.replaced("node3", serial, key)


def test_nothing_else_is_said_of_a_removed_node_and_all_of_the_others() -> None:
    kinds = "signer copies ssh maintenance leaving links tokens renew renewed serving served"
    shared = Memory()
    shared.kept = {f"{kind}-{node}": "yes" for kind in kinds.split() for node in ("a", "b")}
    removal_cleanup.revoke_node_credentials("a", shared)
    assert list(shared.kept) == [f"{kind}-b" for kind in kinds.split()]


@pytest.mark.parametrize("replace", [False, True])
def test_an_enrolment_comes_back_from_its_text(replace: bool) -> None:
    made = PendingEnrolment("node2", "a" * 64, NOW, replace)
    assert PendingEnrolment.parse(str(made)) == made
    with pytest.raises(SlipwayError, match="an enrolment is damaged"):
        PendingEnrolment.parse(f"{made}:")


def test_what_ends_now_is_out_of_date() -> None:
    texts = {
        f"token-{MADE.id}": str(MADE.record()),
        f"used-{MADE.id}": str(PendingEnrolment("node2", "a" * 64, MADE.expires, False)),
        "issued-ff": f"node2:{MADE.expires}",
        "revoked-fe": f"1:{MADE.expires}",
    }
    assert TrustRecords(texts).outdated(MADE.expires) == tuple(texts)
    assert TrustRecords(texts).outdated(MADE.expires - 1) == ()
    assert TrustRecords(texts).revocations() == (records.Revocation(0xFE, 1, MADE.expires),)


@pytest.mark.parametrize(
    ("members", "other", "revoked"),
    [
        (None, "", []),
        (["node1"], "", [0xAB]),
        # It has become one, or is to take the place of another machine.
        (["node2"], "", []),
        (["node2"], "b" * 64, [0xAB]),
    ],
)
def test_who_has_not_joined_in_time_loses_its_certificate(members, other, revoked) -> None:
    shared = Memory()
    records.consume_token(shared, MADE.id, enrolment())
    shared.create("issued-ab", f"node2:{NOW + 200}:{'a' * 64}")
    shared.create("issued-cd", f"node2:{NOW + 200}:{other}")
    records.delete_expired_records(shared, NOW + 99, members)
    assert not TrustRecords(shared.texts()).revocations()
    records.delete_expired_records(shared, NOW + 100, members)
    assert [each.serial for each in TrustRecords(shared.texts()).revocations()] == revoked


def test_a_token_that_is_revoked_while_it_is_used_lets_nobody_in(monkeypatch) -> None:
    monkeypatch.setattr(Memory, "create", lambda *_: False)
    assert records.consume_token(Memory(), MADE.id, enrolment()) is False


def test_damaged_records_do_not_hide_the_others_and_stay_revoked():
    good = {"issued-1": "node1:50:", "revoked-2": "10:50"}
    damaged = {
        "issued-3": "node3",
        "issued-z": "n:1",
        "revoked-4": "",
        "used-a": "?",
        "rotation": "",
    }
    known = TrustRecords(good | damaged)
    assert [each.node for each in known.certificates()] == ["node1"]
    assert [each.serial for each in known.revocations()] == [2, 4]
    assert (known.enrolments(), known.rotation()) == ({}, 0)
    assert known.outdated(100) == ("issued-1", "revoked-2")
