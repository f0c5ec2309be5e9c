"""How long a member's certificates and tokens are good for."""

from __future__ import annotations

import datetime
from pathlib import Path

import pytest

from agent.cluster import expiry
from agent.cluster.join_tokens import ListedToken
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust import authority, identity
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.state_dir import ClusterStateDir

NOW = datetime.datetime.now(datetime.UTC)


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ClusterStateDir:
    row = ListedToken(
        id="0" * 16, node="node4", expires=2_000_000_000, replace=False, state="unused"
    )
    monkeypatch.setattr(expiry, "list_tokens", lambda _shared: (row,))
    return ClusterStateDir(tmp_path)


def test_a_member(folder: ClusterStateDir) -> None:
    own = CertificateAuthority.create("lab", NOW)
    folder.write(folder.authority, authority.to_pem(own.certificate), secret=False)
    made = identity.issue_own_certificate(folder, own, "node1", ["192.0.2.1"])
    found = expiry.read_expiry_dates(Cib(), folder)
    assert found.certificate_ends == made.not_valid_after_utc
    assert found.authority_ends == own.certificate.not_valid_after_utc
    said = "\n".join(expiry.format_expiry_dates(found))
    assert f"until {made.not_valid_after_utc:%Y-%m-%d}" in said
    assert "node4, until 2033-05-18 03:33 UTC" in said


def test_a_node_without_certificates(folder: ClusterStateDir) -> None:
    found = expiry.read_expiry_dates(Cib(), folder)
    assert (found.certificate_ends, found.authority_ends) == (None, None)
    assert len(expiry.format_expiry_dates(found)) == 1


def test_a_token_for_any_node(folder: ClusterStateDir) -> None:
    (token,) = expiry.read_expiry_dates(Cib(), folder).tokens
    found = expiry.ExpiryDates(tokens=(token.model_copy(update={"node": "*"}),))
    assert expiry.format_expiry_dates(found) == [
        f"join token {token.id}: any node, until 2033-05-18 03:33 UTC"
    ]
