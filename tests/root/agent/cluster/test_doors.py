"""Every way of leaving, and every door of a member: real stunnel, libvirtd and enrolment."""

from __future__ import annotations

import datetime
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingTCPServer

import pytest
from cryptography import x509

from agent.cluster import join_tokens, reconcile, removal_cleanup
from agent.cluster.enrolment import server
from agent.cluster.enrolment.application import RATE, EnrolmentEndpoint
from agent.cluster.network import libvirt, tunnel
from agent.cluster.previous_release import channels
from agent.cluster.trust import authority, identity, server_certificate, token
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.records import (
    PendingEnrolment,
    TrustRecords,
    consume_token,
    delete_expired_records,
    record_issued,
    revoke_certificates,
)
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import ports
from agent.core.process import run
from agent.core.rate_limit import RateLimit
from image.tryout.wait import wait_until
from tests.previous_channels import serving_previous_release
from tests.unit.agent.cluster.enrolment.endpoint import no_answer
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import RUN, own_folders, own_network

NOW = datetime.datetime.now(datetime.UTC)
ADDRESS = "192.0.2.1"
MEMBERS = ["node1", "node2", "replaced", "removed"]
DOORS = {
    "pcsd": ports.PCSD,
    "csync2": ports.CSYNC2,
    "templates": ports.TEMPLATES,
    "overview": ports.OVERVIEW,
    "libvirt": ports.LIBVIRT,
    "enrolment": ports.ENROLMENT,
}

WAYS = ("token-revoked", "never-came", "removed", "left", "replaced", "earlier-authority")


class Cluster:
    """node1, and machines that its cluster has given certificates to."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.shared, self.places = ClusterStateDir(), Memory(), folder
        self.own = CertificateAuthority.create("lab", NOW)
        self.folder.write(self.folder.authority_secret, self.own.text())
        self.folder.write(self.folder.authority, authority.to_pem(self.own.certificate))
        identity.issue_own_certificate(self.folder, self.own, "node1", (ADDRESS,))

    def certify(self, name: str, place: str = "") -> x509.Certificate:
        """A machine gets a certificate for this name; place: of its files."""
        folder = ClusterStateDir(self.places / (place or name))
        made = identity.issue_own_certificate(folder, self.own, name, ("192.0.2.9",))
        record_issued(self.shared, made)
        return made

    def exchange(self, name: str, seconds: int) -> str:
        """A machine exchanges a token; gives the token's id."""
        key = authority.key_digest(self.certify(name).public_key())
        made = token.issue_token(["192.0.2.1:2226"], "ab" * 32, int(time.time()) + 600)
        self.shared.create(f"token-{made.id}", str(made.record()))
        consume_token(
            self.shared, made.id, PendingEnrolment(name, key, int(time.time()) + seconds, False)
        )
        return made.id


def leave(cluster: Cluster) -> None:
    """Each machine leaves in the way that it is called after; node2 stays."""
    cluster.certify("node2")
    join_tokens.revoke_token(cluster.shared, cluster.exchange("token-revoked", 600), MEMBERS)
    cluster.exchange("never-came", 0)
    delete_expired_records(cluster.shared, time.time(), MEMBERS)
    cluster.certify("removed")
    removal_cleanup.revoke_node_credentials("removed", cluster.shared)
    cluster.certify("left")
    removal_cleanup.revoke_node_credentials("left", cluster.shared)
    earlier = CertificateAuthority.create("lab", NOW)
    place = ClusterStateDir(cluster.places / "earlier-authority")
    identity.issue_own_certificate(place, earlier, "node2", ("192.0.2.9",))
    cluster.certify("replaced")
    new = cluster.certify("replaced", "replacing")
    key = authority.key_digest(new.public_key())
    known = TrustRecords(cluster.shared.texts())
    revoke_certificates(cluster.shared, known.earlier("replaced", new.serial_number, key))
    server_certificate.renew_server_certificate(cluster.folder, cluster.shared)
    thief = ClusterStateDir(cluster.places / "thief")
    for path in (thief.certificate, thief.key):
        thief.write(path, cluster.folder.serving.read_text())
    reconcile.publish_revocation_list(cluster.folder, cluster.shared)
    reconcile.apply_revocation_list(cluster.folder, cluster.shared)


class Greet(BaseRequestHandler):
    """A service behind the tunnel."""

    def handle(self) -> None:
        self.request.sendall(self.request.recv(64))


@contextmanager
def program(*argv: str, port: int) -> Iterator[None]:
    """A program that listens after a while."""
    with subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as running:
        try:
            wait_until(
                lambda: _listens(port) or None, 300, f"port {port}", where=argv[0], interval=0.1
            )
            yield
        finally:
            running.terminate()


def _listens(port: int) -> bool:
    return run(["ss", "-Hltn", f"src {ADDRESS}:{port}"]).stdout.strip() != ""


@contextmanager
def enrolment(folder: ClusterStateDir) -> Iterator[None]:
    """The endpoint for nodes that join."""
    context = server.tls_context(folder.serving, folder.serving, folder.authority, folder.revoked)
    endpoint = EnrolmentEndpoint(folder.authority.read_text(), no_answer, RateLimit(*RATE))
    made = server.make_server(endpoint.application(), context)
    made.idle_seconds = float("inf")
    sockets = [socket.create_server((ADDRESS, ports.ENROLMENT))]
    thread = threading.Thread(target=made.run, args=(sockets,))
    thread.start()
    try:
        yield
    finally:
        made.should_exit = True
        thread.join()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with ExitStack() as stack:
        stack.enter_context(own_folders(tmp_path_factory.mktemp("node")))
        stack.enter_context(own_network())
        run(["ip", "link", "set", "lo", "up"])
        run(["ip", "address", "add", f"{ADDRESS}/32", "dev", "lo"])
        made = Cluster(tmp_path_factory.mktemp("machines"))
        leave(made)
        stack.enter_context(serving_previous_release())
        tunnel.configure((ADDRESS,), made.folder)
        libvirt.link_certificates(made.folder)
        for _, port, _ in (*tunnel.PORTS, *channels.TUNNELS):
            service = stack.enter_context(ThreadingTCPServer(("127.0.0.1", port), Greet))
            threading.Thread(target=service.serve_forever).start()
            stack.callback(service.shutdown)
        Path("/etc/libvirt/libvirtd.conf").write_text(f'listen_addr = "{ADDRESS}"\n')
        stunnel = program("stunnel", str(tunnel.STUNNEL), port=ports.PCSD)
        libvirtd = program("libvirtd", "--listen", "--pid-file", f"{RUN}/pid", port=ports.LIBVIRT)
        stack.enter_context(stunnel)
        stack.enter_context(libvirtd)
        stack.enter_context(enrolment(made.folder))
        yield made


def opens(cluster: Cluster, machine: str, port: int) -> bool:
    """Whether a port answers to what a machine has."""
    folder = ClusterStateDir(cluster.places / machine)
    context = ssl.create_default_context(cafile=cluster.folder.authority)
    context.load_cert_chain(folder.certificate, folder.key)
    try:
        with (
            socket.create_connection((ADDRESS, port), timeout=60) as plain,
            context.wrap_socket(plain, server_hostname=ADDRESS) as connection,
        ):
            connection.sendall(b"GET /v1/ca HTTP/1.0\r\n\r\n")
            return connection.recv(1) != b""
    except (ssl.SSLError, ConnectionError):
        return False


@pytest.mark.parametrize("door", DOORS)
@pytest.mark.parametrize("way", WAYS)
def test_who_was_shown_out_stays_out(cluster: Cluster, way: str, door: str) -> None:
    assert not opens(cluster, way, DOORS[door])


@pytest.mark.parametrize("door", DOORS)
def test_what_strangers_are_shown_opens_nothing(cluster: Cluster, door: str) -> None:
    assert not opens(cluster, "thief", DOORS[door])


@pytest.mark.parametrize("door", DOORS)
@pytest.mark.parametrize("machine", ["node2", "replacing"])
def test_members_are_let_in(cluster: Cluster, machine: str, door: str) -> None:
    assert opens(cluster, machine, DOORS[door])
