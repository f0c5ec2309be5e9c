"""The endpoint against strangers: sizes, types, slow clients, many wrong tokens."""

from __future__ import annotations

import asyncio
import base64
import http.client
import json
import socket
import ssl
import threading
import tracemalloc
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import cache
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import Encoding
from hypothesis import given
from hypothesis import strategies as st
from starlette.testclient import TestClient

from agent.cluster.enrolment import admission, application, server
from agent.cluster.enrolment.application import RATE
from agent.cluster.enrolment_protocol import (
    MAXIMUM_BYTES,
    EnrolmentMessage,
    EnrolmentResponse,
    QdeviceCertificateCommand,
)
from agent.cluster.trust import authority
from agent.core.errors import SlipwayError
from agent.core.rate_limit import RateLimit
from tests.unit.agent.cluster.enrolment.endpoint import LIMIT, Running, no_answer, running
from tests.unit.fake_time import FakeTime


@pytest.fixture(scope="module", autouse=True)
def patient() -> Iterator[None]:
    """Only tests of its limits are too slow for the endpoint."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(application, "BODY_SECONDS", LIMIT)
        for name in ("HANDSHAKE_SECONDS", "HEAD_SECONDS"):
            patch.setattr(server, name, LIMIT)
        yield


class NoLimit(RateLimit):
    """For tests of what comes after the limit."""

    def wait(self, host: str, cost: float = 1.0) -> float:
        return 0.0


@cache
def context() -> ssl.SSLContext:
    made = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    made.check_hostname = False
    made.verify_mode = ssl.CERT_NONE
    return made


def post(member: Running, path: str, body: bytes) -> tuple[int, dict[str, str]]:
    host, _, port = member.address.rpartition(":")
    connection = http.client.HTTPSConnection(host, int(port), context=context(), timeout=LIMIT)
    try:
        connection.request("POST", path, body)
        response = connection.getresponse()
        return response.status, json.loads(response.read())
    finally:
        connection.close()


@pytest.fixture(scope="module")
def member(tmp_path_factory: pytest.TempPathFactory) -> object:
    with running(tmp_path_factory.mktemp("endpoint"), no_answer, limit=NoLimit(*RATE)) as made:
        yield made


GOOD = {
    "id": "0" * 16,
    "secret": "s" * 43,
    "node": "node2",
    "addresses": ["192.0.2.2"],
    "request": authority.create_signing_request(authority.new_key(), "node2"),
}
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    max_leaves=8,
)


@given(body=st.binary() | JSON.map(lambda value: json.dumps(value).encode()))
@pytest.mark.parametrize("path", ["/v1/enrol"])
def test_anything_else_than_a_request_is_refused(member: Running, path: str, body: bytes) -> None:
    status, answer = post(member, path, body)
    assert status == 400
    assert answer["error"].startswith("the request is not valid")


@given(key=st.sampled_from(sorted(GOOD)), value=JSON.filter(lambda value: value != []))
def test_a_request_with_one_bad_field_is_refused(member: Running, key: str, value: object) -> None:
    status, answer = post(member, "/v1/enrol", json.dumps({**GOOD, key: value}).encode())
    assert status == 400
    assert "s" * 43 not in answer["error"]


def test_what_is_too_large_is_refused(member: Running) -> None:
    status, _ = post(member, "/v1/enrol", b" " * (MAXIMUM_BYTES + 1))
    assert status == 413


def test_what_is_far_too_large_is_not_read(member: Running) -> None:
    head = b"POST /v1/enrol HTTP/1.1\r\nHost: a\r\nContent-Length: 9999999\r\n\r\n"
    said = closed_by_server(member, head + b" " * 9_999_999)
    assert said == b"closed" or b" 413 " in said


def test_only_the_methods_and_paths_there_are(member: Running) -> None:
    host, _, port = member.address.rpartition(":")
    for method, path, expected in (("GET", "/v1/enrol", 405), ("POST", "/", 404)):
        connection = http.client.HTTPSConnection(host, int(port), context=context(), timeout=LIMIT)
        connection.request(method, path)
        assert connection.getresponse().status == expected
        connection.close()


@pytest.mark.parametrize("sent", [b"", b"POST /v1/enrol HTTP/1.1\r\nHost: a\r\n"])
def test_who_does_not_ask_is_sent_away(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sent: bytes
) -> None:
    monkeypatch.setattr(server, "HEAD_SECONDS", 0.5)
    with running(tmp_path, no_answer) as slow:
        assert closed_by_server(slow, sent)


def test_who_sends_half_a_request_is_sent_away(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(application, "BODY_SECONDS", 0.5)
    head = b"POST /v1/enrol HTTP/1.1\r\nHost: a\r\nContent-Length: 100\r\n\r\n{"
    with running(tmp_path, no_answer) as slow:
        assert b" 408 " in closed_by_server(slow, head)


def test_who_does_not_even_speak_tls_is_sent_away(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "HANDSHAKE_SECONDS", 0.5)
    with running(tmp_path, no_answer) as slow:
        host, _, port = slow.address.rpartition(":")
        with socket.create_connection((host, int(port)), timeout=LIMIT) as plain:
            assert plain.recv(1) == b""


def closed_by_server(member: Running, sent: bytes) -> bytes:
    """What the server said before it closed; LIMIT ends the test if it never does."""
    host, _, port = member.address.rpartition(":")
    said = b""
    with socket.create_connection((host, int(port)), timeout=LIMIT) as plain:
        try:
            with context().wrap_socket(plain) as tls:
                tls.sendall(sent)
                while data := tls.recv(4096):
                    said += data
        except (ConnectionError, ssl.SSLError):
            pass
    return said or b"closed"


def test_one_source_has_a_few_connections_only(tmp_path: Path) -> None:
    with running(tmp_path, no_answer) as member:
        host, _, port = member.address.rpartition(":")
        held = []
        for number in range(server.PER_SOURCE):
            held.append(socket.create_connection((host, int(port)), timeout=LIMIT))
            # Also those that have not begun their handshake count.
            if number % 2:
                held[-1] = context().wrap_socket(held[-1])
                held[-1].sendall(b"GET ")
        assert closed_by_server(member, b"GET /v1/ca HTTP/1.1\r\nHost: a\r\n\r\n") == b"closed"
        for each in held:
            each.close()


def test_a_thousand_wrong_tokens_at_once(tmp_path: Path) -> None:
    """Few of them reach the member, memory stays bounded, and all the answers are the same."""
    asked = 0
    at_once: set[int] = set()
    inside = 0

    async def ask(_message: EnrolmentMessage) -> EnrolmentResponse:
        nonlocal asked, inside
        asked += 1
        inside += 1
        at_once.add(inside)
        await asyncio.sleep(0.01)
        inside -= 1
        return admission.REFUSED

    body = json.dumps(GOOD).encode()
    answers: set[str] = set()
    statuses: dict[int, int] = {}
    lock = threading.Lock()

    def guess(member: Running) -> None:
        try:
            status, answer = post(member, "/v1/enrol", body)
        except (OSError, http.client.HTTPException):
            status, answer = 0, {}
        with lock:
            statuses[status] = statuses.get(status, 0) + 1
            if status == 403:
                answers.add(json.dumps(answer))

    with running(tmp_path, ask, limit=RateLimit(*RATE, FakeTime().monotonic)) as member:
        tracemalloc.start()
        with ThreadPoolExecutor(64) as pool:
            list(pool.map(lambda _: guess(member), range(1000)))
        grown = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
    assert sum(statuses.values()) == 1000
    # A burst less what refusals cost; no second passes, which would allow one more.
    assert 1 <= asked <= 20
    assert statuses[403] == asked
    assert len(answers) == 1
    assert max(at_once) <= application.WORKERS
    assert statuses.get(429, 0) + statuses.get(0, 0) >= 900
    assert grown < 64_000_000


def test_pcs_on_this_machine_is_told_the_devices_certificates(tmp_path: Path) -> None:
    asked: list[EnrolmentMessage] = []

    async def ask(message: EnrolmentMessage) -> EnrolmentResponse:
        await asyncio.sleep(0)
        asked.append(message)
        return EnrolmentResponse(certificate="PEM")

    def said(how: str, path: str, source: str) -> tuple[int, bytes]:
        host, _, port = endpoint.address.rpartition(":")
        connection = http.client.HTTPSConnection(
            host, int(port), context=context(), timeout=LIMIT, source_address=(source, 0)
        )
        body = b"certificate_request=MII" if how == "POST" else None
        connection.request(how, path, body)
        response = connection.getresponse()
        found = response.status, response.read()
        connection.close()
        return found

    with running(tmp_path, ask) as endpoint:
        for how, path in application.PCS_ASKS:
            assert said(how, path, "127.0.0.1") == (200, base64.b64encode(b"PEM"))
            assert said(how, path, "127.0.0.2")[0] == 404
    assert asked == [
        QdeviceCertificateCommand(which="authority"),
        QdeviceCertificateCommand(which="cluster"),
    ]


def test_connections_that_were_too_many_or_failed_leave_their_place(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ended = threading.Semaphore(0)
    end = server.EnrolmentServer._end
    monkeypatch.setattr(
        server.EnrolmentServer, "_end", lambda *given: (end(*given), ended.release())
    )
    with running(tmp_path, no_answer) as member:
        host, _, port = member.address.rpartition(":")
        held = [socket.create_connection((host, int(port))) for _ in range(server.PER_SOURCE + 1)]
        assert held[-1].recv(1) == b""
        for each in held:
            each.close()
        assert all(ended.acquire(timeout=LIMIT) for _ in held)
        assert b" 200 " in closed_by_server(member, b"GET /v1/ca HTTP/1.0\r\n\r\n")


def test_an_idle_endpoint_exits_but_not_with_an_open_connection(tmp_path) -> None:
    with running(tmp_path, no_answer) as member:
        host, _, port = member.address.rpartition(":")
        with socket.create_connection((host, int(port))):
            assert b" 200 " in closed_by_server(member, b"GET /v1/ca HTTP/1.0\r\n\r\n")
            member.served_by.idle_seconds = 0
            member.thread.join(0.5)
            assert member.thread.is_alive()
        member.thread.join(LIMIT)
        assert not member.thread.is_alive()


def test_a_full_line_is_told_to_come_again() -> None:
    async def all_at_once() -> list[EnrolmentResponse]:
        queue, places = application.ConcurrencyLimiter(), application.WORKERS + application.WAITING
        asked = (queue.run(asyncio.sleep(0, EnrolmentResponse())) for _ in range(places + 1))
        return [
            *await asyncio.gather(*asked),
            await queue.run(asyncio.sleep(0, EnrolmentResponse())),
        ]

    *served, refused, later = asyncio.run(all_at_once())
    assert {answer.status for answer in (*served, later)} == {200}
    assert refused.status == 503 and "try again" in refused.error


def test_a_refusal_names_the_keys_that_are_wrong(member: Running) -> None:
    _, answer = post(member, "/v1/enrol", json.dumps({**GOOD, "id": 1, "node": 1}).encode())
    assert answer == {"error": "the request is not valid: id, node"}


def test_an_answer_says_no_more_than_it_has_to(tmp_path: Path) -> None:
    async def ask(message: EnrolmentMessage) -> EnrolmentResponse:
        await asyncio.sleep(0)
        if message.node == "broken":
            raise SlipwayError("where its secrets are")
        return EnrolmentResponse(status=409, error="no")

    with running(tmp_path, ask) as member:
        told = post(member, "/v1/enrol", json.dumps(GOOD).encode())
        assert told == (409, {"error": "no", "quorate": True})
        told = post(member, "/v1/enrol", json.dumps(GOOD | {"node": "broken"}).encode())
        assert told == (503, {"error": "the member could not handle the request; see its journal"})
        unsigned = GOOD | {"request": "-----BEGIN CERTIFICATE REQUEST-----\n"}
        told = post(member, "/v1/enrol", json.dumps(unsigned).encode())
        assert told == (400, {"error": "the certificate request cannot be read"})
        assert post(member, "/v1/enrol", b"[") == (400, {"error": "the request is not valid: body"})
        for path in ("/v1/ready", "/v1/renew"):
            told = post(member, path, b"{}")
            assert told == (401, {"error": "a certificate of the cluster is needed"})
        head = closed_by_server(member, b"GET /v1/ca HTTP/1.0\r\n\r\n").lower()
        assert b"application/x-pem-file" in head and b"uvicorn" not in head


def said_at_every_door(limit: RateLimit) -> set[tuple[int, str | None, str]]:
    """To a node with a certificate on this machine: status, when to come again, and the error."""
    known = {key: GOOD[key] for key in ("id", "secret", "node")}
    bodies = {
        "/v1/enrol": GOOD,
        "/v1/guests": known | {"guests": {}},
        "/v1/ready": {"id": GOOD["id"], "pcsd_token": "t" * 64},
        "/v1/renew": {},
    }
    inner = application.EnrolmentEndpoint("", no_answer, limit).application()
    shown = authority.CertificateAuthority.create("lab", datetime.now(UTC)).certificate

    async def as_tls_does(scope, receive, send) -> None:
        told = {application.PEER: shown.public_bytes(Encoding.DER), "client": ("127.0.0.1", 1)}
        await inner(scope | told, receive, send)

    client = TestClient(as_tls_does)
    said = [client.post(path, json=body) for path, body in bodies.items()]
    said += [client.request(how, path) for how, path in application.PCS_ASKS]
    assert {each.headers["connection"] for each in said} == {"close"}
    return {(x.status_code, x.headers.get("retry-after"), x.json()["error"]) for x in said}


def test_every_door_has_a_line_and_a_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(application, "WAITING", -application.WORKERS)
    assert said_at_every_door(NoLimit(*RATE)) == {
        (503, None, "too many requests at once; try again")
    }
    monkeypatch.setattr(NoLimit, "wait", lambda *_: 7.0)
    assert said_at_every_door(NoLimit(*RATE)) == {(429, "7", "too many requests")}
