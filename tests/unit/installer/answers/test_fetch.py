"""Answer servers that work, fail, stall and lie. All are real servers on this machine."""

from __future__ import annotations

import json
import logging
import socket
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from pydantic import SecretStr

from agent.core.http_client import RetryPolicy
from installer.answers.fetch import (
    ALREADY_INSTALLED_STATUS,
    BOOT_FROM_DISK_BODY,
    BootFromDiskRequested,
    fetch_answer,
)
from installer.answers.locations import AnswerServer, AnswerSourceError
from installer.answers.parse import MAX_ANSWER_BYTES
from tests.unit.fake_time import FakeTime
from tests.unit.installer.answers.files import MINIMAL_TOML
from tests.unit.installer.answers.servers import QUICK, cut, make_certificate, reply, serving, stall

ANSWER = MINIMAL_TOML.encode()
IDENTITY = {"dmi": {"system": {"serial": "S1"}}}
SECRET = "node1:hunter2"


class Certificate:
    def __init__(self, folder: Path) -> None:
        self.path = folder / "server.pem"
        self.fingerprint = make_certificate(self.path).replace(":", "").lower()


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> Certificate:
    return Certificate(tmp_path_factory.mktemp("certificate"))


@pytest.fixture
def told() -> list[str]:
    return []


@pytest.fixture
def release() -> Iterator[threading.Event]:
    event = threading.Event()
    yield event
    event.set()


@pytest.fixture
def time() -> FakeTime:
    return FakeTime()


def usual(time: FakeTime) -> RetryPolicy:
    """Five minutes that pass at once; a single request has at least `first` real seconds."""
    return RetryPolicy(first=20, longest=60, monotonic=time.monotonic, sleep=time.sleep)


def plain(port: int, path: str = "/answer") -> AnswerServer:
    return AnswerServer(f"http://127.0.0.1:{port}{path}", insecure=True)


def test_posts_the_identity_and_takes_toml(certificate: Certificate, told: list[str]) -> None:
    with serving(reply(200, ANSWER), certificate=certificate.path) as server:
        place = AnswerServer(
            f"https://127.0.0.1:{server.port}/a", fingerprint=certificate.fingerprint
        )
        assert fetch_answer(place, IDENTITY, told.append, QUICK) == (ANSWER, "toml")
    assert [(x.method, x.path, x.authorization) for x in server.asked] == [("POST", "/a", None)]
    assert json.loads(server.asked[0].body) == IDENTITY
    assert told == []


def test_takes_json_by_its_type(told: list[str]) -> None:
    with serving(reply(201, b"{}", "application/json; charset=utf-8")) as server:
        assert fetch_answer(plain(server.port), IDENTITY, told.append, QUICK) == (b"{}", "json")


@pytest.mark.parametrize("status", [405, 501])
def test_servers_of_plain_files_are_asked_with_get(status: int, told: list[str]) -> None:
    with serving(reply(status), reply(200, ANSWER)) as server:
        assert fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)[0] == ANSWER
    assert [request.method for request in server.asked] == ["POST", "GET"]
    assert told == []


def test_a_server_may_say_that_the_machine_has_a_node(told: list[str]) -> None:
    said = json.dumps(BOOT_FROM_DISK_BODY | {"more": 1}).encode()
    with serving(reply(ALREADY_INSTALLED_STATUS, said)) as server:
        with pytest.raises(BootFromDiskRequested):
            fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)


@pytest.mark.parametrize("said", [b"", b"{}", b"[]", b"taken", b'{"start": "again"}', b"\xff"])
def test_another_conflict_restarts_nothing(said: bytes, told: list[str]) -> None:
    with serving(reply(ALREADY_INSTALLED_STATUS, said)) as server:
        with pytest.raises(AnswerSourceError, match="HTTP status 409"):
            fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)


def test_a_pinned_answer_over_plain_http_does_not_tell_who_asks(told: list[str]) -> None:
    with serving(reply(200, ANSWER)) as server:
        place = AnswerServer(f"http://127.0.0.1:{server.port}/")
        assert fetch_answer(place, IDENTITY, told.append, QUICK)[0] == ANSWER
    assert [(request.method, request.body) for request in server.asked] == [("GET", b"")]


def test_three_errors_and_then_an_answer(told: list[str]) -> None:
    with serving(reply(500), reply(503), reply(429), reply(200, ANSWER)) as server:
        assert fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)[0] == ANSWER
    assert len(server.asked) == 4
    assert [line.split("; ")[0] for line in told] == [
        f"http://127.0.0.1:{server.port}/answer: HTTP status {status}" for status in (500, 503, 429)
    ]
    assert all("trying again in" in line for line in told)


def test_an_answer_cut_in_half_is_asked_for_again(told: list[str]) -> None:
    with serving(cut(ANSWER), reply(200, ANSWER)) as server:
        assert fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)[0] == ANSWER
    assert len(told) == 1


def test_a_stalled_answer_is_asked_for_again(told: list[str], release: threading.Event) -> None:
    patience = replace(QUICK, attempt=0.2)
    with serving(stall(release), reply(200, ANSWER)) as server:
        assert fetch_answer(plain(server.port), IDENTITY, told.append, patience)[0] == ANSWER
        release.set()
    assert "no complete response within" in told[0]


def test_gives_up_after_the_limit(told: list[str], time: FakeTime) -> None:
    with serving(reply(500)) as server:
        with pytest.raises(
            AnswerSourceError, match="within 300 seconds; last error: HTTP status 500"
        ):
            fetch_answer(plain(server.port), IDENTITY, told.append, usual(time))
    assert len(server.asked) == len(told) + 1 == len(time.slept) + 1 > 2
    assert 200 < sum(time.slept) < 300


def test_a_server_that_is_down_is_asked_again(told: list[str], time: FakeTime) -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        port = unused.getsockname()[1]
        with pytest.raises(AnswerSourceError, match="Connection refused"):
            fetch_answer(plain(port), IDENTITY, told.append, usual(time))
    assert told


@pytest.mark.parametrize("status", [204, 400, 401, 403, 404])
def test_what_does_not_pass_is_not_asked_again(status: int, told: list[str]) -> None:
    with serving(reply(status, b"" if status == 204 else b"no such\nmachine\x1b")) as server:
        with pytest.raises(AnswerSourceError, match=f"HTTP status {status}") as caught:
            fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)
    assert caught.value.hint == (None if status == 204 else "no such machine")
    assert len(server.asked) == 1
    assert told == []


def test_redirects_are_not_followed(told: list[str]) -> None:
    with serving(reply(302, Location="/other"), reply(200, ANSWER)) as server:
        with pytest.raises(AnswerSourceError, match="redirects"):
            fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)
    assert len(server.asked) == 1


def test_neither_token_nor_identity_follow_a_redirect_out_of_tls(
    certificate: Certificate, told: list[str]
) -> None:
    with serving(reply(200, ANSWER)) as other:
        moved = reply(307, Location=f"http://127.0.0.1:{other.port}/")
        with serving(moved, certificate=certificate.path) as server:
            place = AnswerServer(
                f"https://127.0.0.1:{server.port}/",
                fingerprint=certificate.fingerprint,
                token=SecretStr(SECRET),
            )
            with pytest.raises(AnswerSourceError, match="redirects"):
                fetch_answer(place, IDENTITY, told.append, QUICK)
    assert other.asked == []


def test_an_answer_beyond_the_limit_is_refused(told: list[str]) -> None:
    with serving(reply(200, b"#" * (MAX_ANSWER_BYTES + 1))) as server:
        with pytest.raises(AnswerSourceError, match="larger than 1024 KiB"):
            fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)


def test_the_largest_answer_is_taken(told: list[str]) -> None:
    with serving(reply(200, b"#" * MAX_ANSWER_BYTES)) as server:
        assert (
            len(fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)[0])
            == MAX_ANSWER_BYTES
        )


def test_another_certificate_is_refused_before_anything_is_sent(
    certificate: Certificate, told: list[str]
) -> None:
    with serving(reply(200, ANSWER), certificate=certificate.path) as server:
        place = AnswerServer(
            f"https://127.0.0.1:{server.port}/",
            fingerprint="0" * 64,
            token=SecretStr(SECRET),
        )
        with pytest.raises(AnswerSourceError, match="not trusted") as caught:
            fetch_answer(place, IDENTITY, told.append, QUICK)
    assert certificate.fingerprint in caught.value.message
    assert server.asked == []
    assert told == []


def test_an_unknown_certificate_is_refused(certificate: Certificate, told: list[str]) -> None:
    with serving(reply(200, ANSWER), certificate=certificate.path) as server:
        place = AnswerServer(f"https://127.0.0.1:{server.port}/")
        with pytest.raises(
            AnswerSourceError, match="not trusted: self-signed certificate"
        ) as caught:
            fetch_answer(place, IDENTITY, told.append, QUICK)
    assert "slipway.answer-fingerprint" in str(caught.value.hint)
    assert server.asked == []


def test_the_token_is_sent_and_never_told(
    certificate: Certificate, told: list[str], caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    replies = (reply(500, SECRET.encode()), reply(403, f"no {SECRET}".encode()))
    with serving(*replies, certificate=certificate.path) as server:
        place = AnswerServer(
            f"https://127.0.0.1:{server.port}/a?secret=hunter2",
            fingerprint=certificate.fingerprint,
            token=SecretStr(SECRET),
        )
        with pytest.raises(AnswerSourceError) as caught:
            fetch_answer(place, IDENTITY, told.append, QUICK)
    assert [x.authorization for x in server.asked] == [f"Bearer {SECRET}"] * 2
    assert server.asked[0].path == "/a?secret=hunter2"
    assert len(told) == 1
    assert caught.value.hint == "no ***"
    assert "hunter2" not in f"{told}{caught.value}{caplog.text}{place!r}{place}"


def test_addresses_with_secrets_stay_out_of_errors(told: list[str], time: FakeTime) -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        place = plain(unused.getsockname()[1], "/a?secret=hunter2")
        with pytest.raises(AnswerSourceError) as caught:
            fetch_answer(place, IDENTITY, told.append, usual(time))
    assert "hunter2" not in f"{told}{caught.value}"


def test_the_environment_has_no_say(
    told: list[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:9")
    (tmp_path / ".netrc").write_text("machine 127.0.0.1 login a password b\n")
    monkeypatch.setenv("NETRC", str(tmp_path / ".netrc"))
    with serving(reply(200, ANSWER)) as server:
        assert fetch_answer(plain(server.port), IDENTITY, told.append, QUICK)[0] == ANSWER
    assert server.asked[0].authorization is None
