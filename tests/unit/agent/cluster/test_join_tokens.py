"""Join tokens: who makes them, for whom, and what is left of one that was revoked."""

from __future__ import annotations

import datetime
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.cluster import join_tokens, operations
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.trust import authority, token
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.records import PendingEnrolment, TrustRecords, consume_token
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import SlipwayError, TransientError
from tests.unit.agent.cluster import pcsd
from tests.unit.agent.cluster.held_lock import WAITING, events
from tests.unit.agent.cluster.shared import Memory

__all__ = ["events"]

OWN = CertificateAuthority.create("lab", datetime.datetime.now(datetime.UTC))


class Member:
    """node1, which knows node2."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.shared, self.pcsd = (
            ClusterStateDir(folder),
            Memory(),
            Pcsd(folder / "pcsd"),
        )
        self.folder.write(self.folder.authority, authority.to_pem(OWN.certificate))
        self.folder.write(self.folder.member, "node1")

    def create(self, node: str | None, *, replace: bool = False) -> token.JoinToken:
        return join_tokens.create_token(
            self.folder, self.shared, self.pcsd, 600, node, replace=replace
        )


@pytest.fixture
def member(tmp_path: Path) -> Iterator[Member]:
    known = {"node1": ("192.0.2.1",), "node2": ("2001:db8::2",)}
    with pcsd.serving(pcsd.Pcsd(tmp_path / "pcsd", **known)):
        yield Member(tmp_path)


def test_a_token_leads_to_all_members(member: Member) -> None:
    made = member.create(None)
    assert made.members == ("192.0.2.1:2226", "[2001:db8::2]:2226")
    assert made.fingerprint == authority.fingerprint(OWN.certificate)
    assert 590 < made.expires - time.time() <= 600
    (row,) = join_tokens.list_tokens(member.shared)
    assert (row.id, row.node, row.expires, row.state) == (made.id, "*", made.expires, "unused")
    assert not row.replace


def test_who_is_still_leaving_gets_no_token(member: Member) -> None:
    member.shared.replace("parting-node3", "yes")
    with pytest.raises(TransientError, match="still leaving"):
        member.create("node3")
    assert member.create("node4")


def test_a_member_is_replaced_only_when_that_is_said(member: Member) -> None:
    with pytest.raises(SlipwayError, match="node2 is a member already"):
        member.create("node2")
    made = member.create("node2", replace=True)
    # The machine that is to be replaced cannot answer.
    assert made.members == ("192.0.2.1:2226",) and made.node == "node2"
    assert join_tokens.list_tokens(member.shared)[0].replace
    with pytest.raises(SlipwayError, match="needs its name"):
        member.create(None, replace=True)
    with pytest.raises(SlipwayError):
        member.create("not a name")


@pytest.mark.parametrize("missing", ["authority", "member"])
def test_only_members_make_tokens(member: Member, missing: str) -> None:
    getattr(member.folder, missing).unlink()
    with pytest.raises(SlipwayError, match="not a member of a cluster"):
        member.create(None)


def test_tokens_are_shown_while_they_are_good_for_something(member: Member) -> None:
    late, early, used = (token.issue_token(["192.0.2.1:2226"], "ab" * 32, 0) for _ in range(3))
    now = int(time.time())
    for made, expires in ((late, now + 900), (early, now + 300), (used, now - 1)):
        record = made.model_copy(update={"expires": expires}).record()
        member.shared.create(f"token-{made.id}", str(record))
    assert [row.id for row in join_tokens.list_tokens(member.shared)] == [early.id, late.id]
    consume_token(member.shared, used.id, PendingEnrolment("node3", "0" * 64, now + 900, False))
    first, *_ = join_tokens.list_tokens(member.shared)
    assert (first.id, first.state) == (used.id, "used by node3")


def test_a_revoked_token_opens_nothing(member: Member) -> None:
    made = member.create(None)
    consume_token(member.shared, made.id, PendingEnrolment("node3", "0" * 64, made.expires, False))
    join_tokens.revoke_token(member.shared, made.id)
    assert member.shared.texts() == {}
    with pytest.raises(SlipwayError, match="there is no token"):
        join_tokens.revoke_token(member.shared, made.id)


@pytest.mark.parametrize(("members", "revoked"), [(["node1"], [0xAB]), (["node3"], [])])
def test_who_is_joining_with_it_loses_its_certificate(member: Member, members, revoked) -> None:
    made = member.create(None)
    consume_token(member.shared, made.id, PendingEnrolment("node3", "0" * 64, made.expires, False))
    member.shared.create("issued-ab", f"node3:{made.expires}:{'0' * 64}")
    join_tokens.revoke_token(member.shared, made.id, members)
    assert [each.serial for each in TrustRecords(member.shared.texts()).revocations()] == revoked


def test_a_token_of_a_large_cluster_stays_short(member: Member, monkeypatch) -> None:
    many = {f"node{n}": (f"192.0.2.{n}", f"198.51.100.{n}") for n in range(1, 33)}
    monkeypatch.setattr(Pcsd, "members", lambda _: many)
    assert member.create(None).members == tuple(f"192.0.2.{n}:2226" for n in range(1, 9))


def test_a_token_closes_the_kit_after_the_lock_is_released(monkeypatch, member, events):
    monkeypatch.setattr(operations, "ClusterStateDir", lambda: member.folder)
    monkeypatch.setattr(operations, "Pcsd", lambda: member.pcsd)
    monkeypatch.setattr(join_tokens, "list_absent_nodes", lambda _texts: ("node3",))
    monkeypatch.setattr(join_tokens, "close_kit", lambda *_: events.append("closed"))
    operations.create_join_token(operations.CreateTokenRequest(seconds=600))
    assert events == [WAITING, "closed"]
    assert len(join_tokens.list_tokens(operations.Cib())) == 1
