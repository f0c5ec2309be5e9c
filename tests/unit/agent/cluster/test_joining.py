"""A node that has its certificate becomes a member, also after it was cut off on the way."""

from __future__ import annotations

import datetime
import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from agent.cluster import join, local_daemons, peer_config, transport, units
from agent.cluster.enrolment.admission import NO_QUORUM
from agent.cluster.enrolment_client import ClusterWithoutQuorumError
from agent.cluster.enrolment_protocol import EnrolCommand, EnrolmentMessage, EnrolmentResponse
from agent.cluster.trust import authority
from agent.cluster.trust.envelope import encrypt_for_certificate
from agent.core.errors import SlipwayError, TransientError
from tests.unit.agent.cluster.enrolment.endpoint import Running, running
from tests.unit.agent.cluster.joining import request
from tests.unit.agent.cluster.shared import Memory

PCSD_TOKEN = "t" * 64


class Node:
    """node2, and a member that it asks. done: in its order; told: it has corosync.conf; counted:
    all members know that; starts: which of its starts take part; signs: it is given the key.
    """

    member: Running

    def __init__(self) -> None:
        self.done: list[str] = []
        self.said: list[str] = []
        self.shared = Memory()
        self.told = self.counted = self.takes_part = self.signs = False
        self.quorum, self.starts = True, [True, True]

    async def answer(self, message: EnrolmentMessage) -> EnrolmentResponse:
        if isinstance(message, EnrolCommand):
            self.done.append("certified")
            key = load_pem_public_key(message.key.encode())
            now = datetime.datetime.now(datetime.UTC)
            signed = self.member.authority.sign(key, message.node, message.addresses, now)
            return EnrolmentResponse(certificate=authority.to_pem(signed))
        if not self.quorum:
            return NO_QUORUM
        assert message.pcsd_token == PCSD_TOKEN
        self.done.append("added")
        self.told = True
        sealed = (
            encrypt_for_certificate(self.member.authority.text(), message.certificate)
            if self.signs
            else None
        )
        return EnrolmentResponse(authority=sealed)

    def start(self, *_: object) -> None:
        self.done.append("started")
        self.takes_part = self.starts.pop(0)
        if not self.takes_part:
            raise TransientError("it is alone")

    def join(self) -> None:
        wanted = join.read_pending_join(self.member.folder) or request(self.member)
        join.join(wanted, None, self.member.folder, self.said.append)


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Node]:
    made = Node()
    monkeypatch.setattr(transport, "start_tunnel_and_pcsd", lambda *_: PCSD_TOKEN)
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: made.told)
    monkeypatch.setattr(local_daemons, "is_known_to_members", lambda _: made.counted)
    monkeypatch.setattr(local_daemons, "is_online", lambda _: made.takes_part)
    monkeypatch.setattr(local_daemons, "start_and_wait", made.start)
    monkeypatch.setattr(join, "Cib", lambda: made.shared)
    monkeypatch.setattr(peer_config, "refresh_peer_config", lambda _: made.done.append("members"))
    monkeypatch.setattr(units, "start_units", lambda *_: made.done.append("services"))
    with running(tmp_path, made.answer) as made.member:
        yield made


@pytest.mark.parametrize("signs", [False, True])
def test_each_step_is_told_and_done_once(node: Node, signs: bool) -> None:
    node.signs, folder = signs, node.member.folder
    for _ in range(2):
        node.join()
    assert node.done == ["certified", "added", "started", "members", "services"]
    assert len(set(filter(None, node.said))) == 4
    assert (join.joined_node_name(folder), join.read_pending_join(folder)) == ("node2", None)
    assert ("signer-node2" in node.shared.texts()) == folder.authority_secret.exists() == signs
    assert folder.serving.exists()


def test_without_quorum_it_waits_and_keeps_its_certificate(node: Node) -> None:
    node.quorum = False
    with pytest.raises(ClusterWithoutQuorumError):
        node.join()
    assert not join.joined_node_name(node.member.folder)
    node.quorum = True
    node.join()
    assert node.done[:3] == ["certified", "added", "started"]


@pytest.mark.parametrize(
    ("counted", "quorum", "starts", "done"),
    [
        (True, True, [True, True], ["started", "started"]),
        (True, True, [False, True], ["started", "added", "started"]),
        # The others wait for it.
        (False, False, [True, True], ["started", "started"]),
        (False, True, [True], ["added", "started"]),
    ],
)
def test_it_was_cut_off_while_it_was_added(node: Node, counted, quorum, starts, done) -> None:
    node.quorum = False
    with pytest.raises(ClusterWithoutQuorumError):
        node.join()
    node.told, node.counted, node.quorum, node.starts = True, counted, quorum, list(starts)
    node.join()
    assert node.done[1:-2] == done
    assert ("the cluster knows this node; starting it" in node.said) == (done[0] == "started")
    assert ("this node is not online yet: it is alone" in node.said) == (False in starts)


def test_what_it_was_joining_with_is_damaged(node: Node) -> None:
    node.member.folder.write(node.member.folder.request, "{")
    with pytest.raises(SlipwayError, match="is damaged"):
        node.join()


def test_a_token_that_has_expired_says_when(node: Node) -> None:
    old = request(node.member, expires=86400)
    with pytest.raises(SlipwayError, match="expired at 1970-01-02 00:00 UTC; here it is 2"):
        join.join(old, None, node.member.folder)


def test_what_it_joins_with_is_kept_as_every_version_reads_it(node: Node) -> None:
    node.quorum = False
    with pytest.raises(ClusterWithoutQuorumError):
        node.join()
    kept = json.loads(node.member.folder.request.read_text())
    assert {"v", "k", "fp"} <= kept["token"].keys()
    assert node.member.folder.request.stat().st_mode & 0o777 == 0o600
