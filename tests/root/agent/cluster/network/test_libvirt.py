"""The links that lead libvirt to the node's certificate, as libvirt finds them."""

from __future__ import annotations

import datetime
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from agent.cluster.network.libvirt import link_certificates
from agent.cluster.trust import authority, identity
from agent.cluster.trust.authority import CertificateAuthority, RevokedCertificate
from agent.cluster.trust.state_dir import ClusterStateDir
from tests.in_place import run_in_place

NOW = datetime.datetime.now(datetime.UTC)
PKI = "etc/pki"


class Cluster:
    """node1, whose libvirt asks, and node2, which answers at an address of this machine."""

    def __init__(self, folder: Path) -> None:
        self.tree = folder / "tree"
        self.own = CertificateAuthority.create("lab", NOW)
        self.asking, self.answering = ClusterStateDir(folder / "node1"), ClusterStateDir(
            folder / "node2"
        )
        self.asking.write(self.asking.authority, authority.to_pem(self.own.certificate))
        identity.issue_own_certificate(self.asking, self.own, "node1", ("192.0.2.1",))
        identity.issue_own_certificate(self.answering, self.own, "node2", ("127.0.0.1",))

    def revoke(self, certificate: Path) -> None:
        serial = authority.load_certificate(certificate.read_text()).serial_number
        text = self.own.revocation_list([RevokedCertificate(serial, NOW)], NOW)
        self.asking.write(self.asking.revoked, text)

    def ask(self) -> str:
        """What libvirt of node1 says when it asks node2."""
        link_certificates(self.asking, self.tree / PKI)
        with member(self.answering) as port:
            uri = f"qemu+tls://127.0.0.1:{port}/system"
            return run_in_place(self.tree, "virsh", "-c", uri, "uri", network=True).stderr


@contextmanager
def member(folder: ClusterStateDir) -> Iterator[int]:
    """The port of a member that shows its certificate to one program, and hangs up."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder.certificate, folder.key)

    def answer() -> None:
        with suppress(OSError), listening.accept()[0] as connection:
            context.wrap_socket(connection, server_side=True).close()

    with socket.create_server(("127.0.0.1", 0)) as listening:
        thread = threading.Thread(target=answer)
        thread.start()
        yield listening.getsockname()[1]
        listening.shutdown(socket.SHUT_RDWR)
        thread.join()


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    return Cluster(tmp_path)


def test_libvirt_refuses_members_whose_certificate_is_revoked(cluster: Cluster) -> None:
    cluster.revoke(cluster.asking.certificate)
    assert "Unable to read TLS confirmation" in cluster.ask()
    cluster.revoke(cluster.answering.certificate)
    assert "The certificate has been revoked" in cluster.ask()


def test_links_follow_the_certificates(tmp_path: Path) -> None:
    folder, place = ClusterStateDir(tmp_path / "cluster"), tmp_path / "pki"
    folder.write(folder.revoked, "")
    assert link_certificates(folder, place)
    assert (place / "libvirt/private/serverkey.pem").readlink() == folder.key
    assert (place / "CA/cacert.pem").readlink() == folder.authority
    lists = [place / "CA/cacrl.pem", place / "CA/crl.pem"]
    assert not any(link.is_symlink() for link in lists)
    folder.write(folder.revoked, "a list")
    link_certificates(folder, place)
    assert [link.read_text() for link in lists] == ["a list"] * 2
    assert not link_certificates(folder, place)
    folder.write(folder.revoked, "")
    link_certificates(folder, place)
    assert not any(link.is_symlink() for link in lists)
