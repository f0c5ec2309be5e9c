"""pcsd's tokens after a removal, with a pcs that keeps them in a file."""

from __future__ import annotations

import datetime
from collections.abc import Iterator
from pathlib import Path

import pytest
from cryptography import x509

from agent.cluster import pcsd_token_rotation
from agent.cluster.pacemaker import pcs
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.trust import authority
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.records import TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import TransientError
from tests.unit.agent.cluster import pcsd
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import install, own_folders

ACCEPTED = Path("/etc/slipway/accepted-tokens")
# What pcs 0.12 prints of the members' pcsd; the status is 2 when one is not online.
REFUSING = Path("/etc/slipway/pcsd-status")


class Member:
    """node1, and the pcsd that all members' tokens are in."""

    def __init__(self, home: Path, certificate: x509.Certificate) -> None:
        self.folder, self.shared = ClusterStateDir(home / "folder"), Memory()
        self.server = pcsd.Pcsd(home / "pcsd", node1=("192.0.2.1",), node2=("192.0.2.2",))
        self.pcsd, self.certificate = Pcsd(home / "pcsd"), certificate

    def rotate(self) -> None:
        pcsd_token_rotation.rotate_token(self.folder, self.pcsd, self.certificate, 3, self.shared)

    def answer(self) -> None:
        known = TrustRecords(self.shared.texts())
        pcsd_token_rotation.resend_token_if_requested(
            known, self.folder, self.pcsd, self.shared, self.certificate
        )


@pytest.fixture
def member(tmp_path: Path) -> Iterator[Member]:
    now = datetime.datetime.now(datetime.UTC)
    key = authority.new_key().public_key()
    made = CertificateAuthority.create("lab", now).sign(key, "node1", ["192.0.2.1"], now)
    (tmp_path / "node").mkdir()
    node1 = Member(tmp_path, made)
    with own_folders(tmp_path / "node"), pcsd.serving(node1.server):
        install("pcs")
        pcs.add_pcsd_token("old0")
        yield node1


def test_a_rotation_leaves_one_token_which_the_others_know(member: Member) -> None:
    member.rotate()
    accepted = ACCEPTED.read_text().split()
    assert accepted == [member.server.tokens["node1"]] == [member.folder.pcsd_token.read_text()]
    assert accepted != ["old0"] and member.folder.rotation.read_text() == "3"


def test_a_member_that_is_refused_keeps_its_token_and_asks(member: Member) -> None:
    """It was off while the others changed theirs: with another token nobody would know it."""
    REFUSING.write_text("  node1: Online\n  node2: Unable to authenticate\n  node3: Offline\n")
    with pytest.raises(TransientError, match="node2 refuses this member"):
        member.rotate()
    assert ACCEPTED.read_text().split() == ["old0"]
    assert member.shared.texts() == {"tokens-node2": "yes"}
    assert not member.folder.rotation.exists()


def test_who_is_asked_tells_its_token_to_all(member: Member) -> None:
    member.folder.write(member.folder.pcsd_token, "mine")
    member.answer()
    assert member.server.tokens["node1"] == ""
    member.shared.replace("tokens-node1", "yes")
    member.shared.replace("tokens-node2", "yes")
    member.answer()
    assert member.server.tokens == {"node1": "mine", "node2": ""}
    assert member.shared.texts() == {"tokens-node2": "yes"}


def test_the_others_are_tried_after_a_start_and_each_hour(member: Member, tmp_path: Path) -> None:
    REFUSING.write_text("  node2: Unable to authenticate\n")
    tried = tmp_path / "run/tried"

    def asks(later: float) -> bool:
        member.shared.delete("tokens-node2")
        now = tried.stat().st_mtime + later if tried.exists() else None
        pcsd_token_rotation.request_missing_tokens(member.shared, tried, now)
        return "tokens-node2" in member.shared.texts()

    assert [asks(0), asks(0), asks(3599), asks(3600), asks(-1)] == [True, False, False, True, True]
    REFUSING.write_text("  node2: Online\n")
    assert not asks(3600)
    REFUSING.write_text("  node2: Unable to authenticate\n")
    assert [asks(3600), asks(24 * 3600)] == [False, True]


def test_the_others_are_tried_at_once_after_a_rotation(member: Member) -> None:
    pcsd_token_rotation.request_missing_tokens(member.shared)
    member.rotate()
    REFUSING.write_text("  node2: Unable to authenticate\n")
    pcsd_token_rotation.request_missing_tokens(member.shared)
    assert "tokens-node2" in member.shared.texts()
