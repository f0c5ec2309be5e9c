"""What stunnel is told to do, and what is sealed for one node."""

from __future__ import annotations

import datetime
import socket
import subprocess
from pathlib import Path

import pytest

from agent.cluster.network import tunnel
from agent.cluster.trust import authority, envelope, identity
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import ports
from agent.core.process import run
from image.tryout.wait import wait_until
from tests.unit.agent.own_node import own_network

NOW = datetime.datetime.now(datetime.UTC)


@pytest.fixture
def folder(tmp_path: Path) -> ClusterStateDir:
    return ClusterStateDir(tmp_path / "cluster")


def test_it_listens_on_every_address_and_asks_for_certificates(folder: ClusterStateDir) -> None:
    text = tunnel.render_configurations(("192.0.2.1", "2001:db8::1"), folder)[tunnel.STUNNEL]
    for address in ("192.0.2.1", "2001:db8::1"):
        assert f"accept = {address}:2224\nconnect = 127.0.0.1:2224\n" in text
    assert "requireCert = yes" in text and "verifyChain = yes" in text
    assert "CRLfile" not in text


def test_a_missing_address_leaves_the_others(folder: ClusterStateDir, tmp_path: Path) -> None:
    """Its cable is out, or it is another one now; it counts as soon as it is there."""
    own = CertificateAuthority.create("lab", NOW)
    folder.write(folder.authority, authority.to_pem(own.certificate))
    links = ("192.0.2.1", "198.51.100.1", "2001:db8::1")
    identity.issue_own_certificate(folder, own, "node1", links)
    (tmp_path / "stunnel.conf").write_text(
        tunnel.render_configurations(links, folder)[tunnel.STUNNEL]
    )
    with own_network():
        run(["ip", "link", "set", "lo", "up"])
        run(["ip", "address", "add", "192.0.2.1/32", "dev", "lo"])
        with subprocess.Popen(["stunnel", tmp_path / "stunnel.conf"]) as daemon:
            try:
                wait_until(lambda: reached("192.0.2.1"), 60, "the first link", where="stunnel")
                run(["ip", "address", "add", "198.51.100.1/32", "dev", "lo"])
                assert reached("198.51.100.1")
            finally:
                daemon.terminate()


def reached(address: str) -> bool | None:
    try:
        socket.create_connection((address, ports.PCSD), 5).close()
    except OSError:
        return None
    return True


def test_a_list_of_revoked_certificates_is_used_once_there_is_one(folder: ClusterStateDir) -> None:
    own = CertificateAuthority.create("lab", NOW)
    folder.write(folder.revoked, own.revocation_list([], NOW), secret=False)
    assert (
        f"CRLfile = {folder.revoked}"
        in tunnel.render_configurations(("192.0.2.1",), folder)[tunnel.STUNNEL]
    )


def test_what_is_sealed_is_for_one_key(folder: ClusterStateDir) -> None:
    own = CertificateAuthority.create("lab", NOW)
    certificate = identity.issue_own_certificate(folder, own, "node1", ("192.0.2.1",))
    sealed = envelope.encrypt_for_certificate(own.text(), authority.to_pem(certificate))
    assert "PRIVATE KEY" not in sealed
    assert envelope.decrypt_with_key(sealed, folder.certificate, folder.key) == own.text()


def test_secrets_are_for_root_only(folder: ClusterStateDir) -> None:
    own = CertificateAuthority.create("lab", NOW)
    identity.issue_own_certificate(folder, own, "node1", ("192.0.2.1",))
    assert folder.key.stat().st_mode & 0o777 == 0o600
    assert folder.root.stat().st_mode & 0o777 == 0o700
