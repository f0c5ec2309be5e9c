"""The real server, with TLS and forked workers on loopback, and proxmoxer as its client."""

import hashlib
import os
import socket
import ssl
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest
from proxmoxer import ProxmoxAPI, ResourceException
from proxmoxer.tools import Tasks

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.places import TOP
from tests.root.agent.api import server_process

LIMIT = 60


def wait_for(condition, what):
    return wait_until(lambda: condition() or None, LIMIT, what, where="loopback", interval=0.02)


def create_certificate(folder, name):
    """Write a pair as Cockpit names it, and return the certificate in DER form."""
    key, certificate = (folder / "certificates" / f"{name}.{x}" for x in ("key", "cert"))
    key.parent.mkdir(exist_ok=True)
    argv = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    argv += ["-noenc", "-subj", "/CN=node1", "-addext", "subjectAltName=IP:127.0.0.1"]
    run([*argv, "-keyout", key, "-out", certificate])
    return ssl.PEM_cert_to_DER_cert(certificate.read_text())


@dataclass
class Server:
    folder: Path
    port: int
    process: subprocess.Popen

    def client(self, user="alice"):
        trusted = str(self.folder / "certificates/0-self-signed.cert")
        token = {"user": f"{user}@pam", "token_name": "test", "token_value": "secret"}
        return ProxmoxAPI("127.0.0.1", port=self.port, verify_ssl=trusted, timeout=LIMIT, **token)

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.port), LIMIT)

    def send(self, data=b""):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with self.connect() as plain:
            connection = context.wrap_socket(plain)
        connection.sendall(data)
        return connection

    def request(self, line, *headers, body=b"", user="alice"):
        token = f"Authorization: PVEAPIToken={user}@pam!test=secret"
        method, path = line.split()
        head = (f"{method} /api2/json{path} HTTP/1.1", "Host: node1", token, *headers, "", "")
        return self.send("\r\n".join(head).encode() + body)

    def read_certificate(self):
        with self.send() as connection:
            return connection.getpeercert(binary_form=True)


def read_until_closed(connection):
    data = b""
    with connection, suppress(ConnectionError):
        while chunk := connection.recv(2**16):
            data += chunk
    return data


@contextmanager
def run_server(folder):
    create_certificate(folder, "0-self-signed")
    with socket.create_server(("127.0.0.1", 0)) as listener, (folder / "log").open("w") as log:
        argv = [sys.executable, "-m", server_process.__name__, folder, str(listener.fileno())]
        with subprocess.Popen(argv, cwd=TOP, pass_fds=[listener.fileno()], stderr=log) as process:
            port = listener.getsockname()[1]
            listener.close()
            try:
                yield Server(folder, port, process)
            finally:
                process.terminate()
    assert "Traceback" not in (folder / "log").read_text(), (folder / "log").read_text()


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with run_server(tmp_path_factory.mktemp("server")) as running:
        yield running


@pytest.fixture(autouse=True)
def without_proxy(monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")


def test_proxmoxer_reads_data_and_errors(server):
    api = server.client()
    assert api.version.get()["release"] == "9.0"
    assert api.echo.caller.get()[:2] == ["alice", "127.0.0.1"]
    assert api.echo.post(count=2, **{"force-stop": False}) == {"count": 2}
    with pytest.raises(ResourceException, match="500 Internal Server Error: VM 7 does not exist"):
        api.fail.get(name="VM 7 does not exist")
    with pytest.raises(ResourceException, match="400.*hookscript: Slipway does not support"):
        api.echo.post(hookscript="x")
    with pytest.raises(ResourceException, match="501.*'GET /cluster/sdn' not implemented"):
        api.cluster.sdn.get()
    with pytest.raises(ResourceException, match="outcome unknown"):
        api.fail.get(name="killed")


def test_the_reason_is_only_in_the_status_line(server):
    answer = read_until_closed(server.request("GET /fail?name=a%0D%0AX:+y", "Connection: close"))
    assert answer.startswith(b"HTTP/1.1 500 a X: y\r\n") and b"x-reason" not in answer


def test_proxmoxer_follows_and_stops_tasks(server, tmp_path):
    api, words = server.client(), tmp_path / "words"
    upid = api.nodes.localhost.write.post(path=str(words), words="a")
    assert Tasks.blocking_status(api, upid, LIMIT, 0.05)["exitstatus"] == "OK"
    upid = api.nodes.localhost.write.post(path=str(words), words="waits,never")
    try:
        wait_for(lambda: "waits" in words.read_text(), "the task to begin")
    finally:
        api.nodes.localhost.tasks(upid).delete()
    status = Tasks.blocking_status(api, upid, LIMIT, 0.05)
    assert status["exitstatus"] == "the task was cancelled" and "never" not in words.read_text()


def test_an_upload_is_streamed_and_can_be_refused_early(server):
    content = os.urandom(2**23)
    headers = (f"Content-Length: {len(content)}", "Connection: close")
    answer = read_until_closed(server.request("POST /digest", *headers, body=content))
    assert hashlib.sha256(content).hexdigest().encode() in answer
    with server.request("POST /digest?name=no", "Content-Length: 9999999999", body=content) as more:
        assert more.recv(100).startswith(b"HTTP/1.1 400 no\r\n")


@pytest.mark.parametrize(
    "headers, status",
    [
        ("Content-Length: 999999999", 413),
        ("Content-Length: 5", 408),
        ("Content-Length: many", 400),
    ],
    ids=["large", "slow", "malformed"],
)
def test_a_bad_request_is_answered_without_its_body(server, headers, status):
    with server.request("POST /echo", headers) as connection:
        assert connection.recv(12) == b"HTTP/1.1 %d" % status


def test_a_slow_answer_follows_at_most_five_interim_responses(server, tmp_path):
    api, mark, interim = server.client(), tmp_path / "pid", b"HTTP/1.1 100 Continue\r\n\r\n"
    api.interval.put(count=1)
    try:
        assert api.echo.post(count=7) == {"count": 7}
        with server.request(f"GET /hang?name={mark}", "Connection: close") as connection:
            assert b"".join(connection.recv(len(interim)) for _ in range(5)) == interim * 5
            os.kill(int(wait_for(lambda: mark.exists() and mark.read_text(), "the query")), 9)
            assert read_until_closed(connection).startswith(b"HTTP/1.1 500 ")
    finally:
        api.interval.put(count=0)


def test_slow_clients_are_disconnected(server):
    silent, partial = server.connect(), server.send(b"GET /api2/json/version HTTP/1.1\r\n")
    second = server.request("GET /version")
    assert second.recv(12) == b"HTTP/1.1 200"
    second.sendall(b"GET /")
    assert [read_until_closed(x)[-2:] for x in (silent, partial, second)] == [b"", b"", b"}}"]


def test_one_address_gets_a_limited_number_of_connections(server):
    with ExitStack() as stack, pytest.raises(OSError):
        for number in range(server_process.PER_SOURCE + 1):
            stack.enter_context(
                server.request("POST /digest", "Content-Length: 1", user=f"u{number}")
            )
    wait_for(lambda: can_connect(server), "a free connection")


def can_connect(server):
    with suppress(OSError):
        return server.read_certificate()


def test_hanging_queries_block_only_their_user_and_end_with_their_clients(server, tmp_path):
    marks = [tmp_path / str(number) for number in range(server_process.WORKERS_PER_USER)]
    with ExitStack() as stack:
        for mark in marks:
            stack.enter_context(server.request(f"GET /hang?name={mark}", user="bob"))
            wait_for(lambda: mark.exists() and mark.read_text(), "the query to begin")
        assert server.client("carol").echo.post() == {}
        with pytest.raises(ResourceException, match="503"):
            server.client("bob").echo.post()
    for mark in marks:
        wait_for(lambda: not Path("/proc", mark.read_text().strip()).exists(), "the query to end")
    assert server.client("bob").echo.post() == {}


def test_a_new_certificate_is_served_and_a_damaged_one_is_not(server):
    first, folder = server.read_certificate(), server.folder / "certificates"
    (folder / "50-slipway.cert").write_text("damaged")
    wait_for(lambda: "keeps its previous" in (server.folder / "log").read_text(), "a warning")
    assert server.read_certificate() == first
    second = create_certificate(server.folder, "50-slipway")
    wait_for(lambda: server.read_certificate() == second, "the new certificate")
    (folder / "50-slipway.cert").unlink()
    wait_for(lambda: server.read_certificate() == first, "the first certificate")


def test_the_creation_of_a_certificate_survives_a_killed_server(tmp_path):
    gate, checker = tmp_path / "gate", tmp_path / "checker"
    os.mkfifo(gate)
    checker.write_text(f"#!/bin/sh\ncd {tmp_path}\n{{ touch begun; read x; }} <gate\ntouch done\n")
    checker.chmod(0o755)
    with gate.open("r+b", buffering=0) as release, run_server(tmp_path) as server:
        server.read_certificate()
        (tmp_path / "certificates/0-self-signed.cert").unlink()
        wait_for((tmp_path / "begun").exists, "the checker to begin")
        server.process.kill()
        server.process.wait()
        release.write(b"\n")
        wait_for((tmp_path / "done").exists, "the checker to finish")
