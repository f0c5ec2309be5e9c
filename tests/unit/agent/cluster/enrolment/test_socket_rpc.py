"""One message to a local program, and one back."""

from __future__ import annotations

import asyncio
import io
import sys
from collections.abc import Callable
from pathlib import Path
from socketserver import StreamRequestHandler, UnixStreamServer
from types import SimpleNamespace

import pytest

from agent.cluster.enrolment import socket_rpc
from agent.cluster.enrolment_protocol import CreateCrlCommand, EnrolmentMessage, EnrolmentResponse
from agent.core.errors import SlipwayError
from tests.unit.agent.cluster.pcsd import serving

QUESTION = CreateCrlCommand(revoked=[(1, 2)])


class Program(StreamRequestHandler):
    """Answers a list of revoked certificates with its length, and an empty one with nothing."""

    def handle(self) -> None:
        asked = CreateCrlCommand.model_validate_json(self.rfile.readline())
        if asked.revoked:
            self.wfile.write(b'{"revocations": "%d"}\n' % len(asked.revoked))


def ask_async(path: Path, message: EnrolmentMessage) -> EnrolmentResponse:
    return asyncio.run(socket_rpc.send_request_async(path, message))


@pytest.mark.parametrize("ask", [socket_rpc.send_request, ask_async])
def test_a_question_has_an_answer(
    ask: Callable[[Path, EnrolmentMessage], EnrolmentResponse], tmp_path: Path
) -> None:
    path = tmp_path / "socket"
    with pytest.raises(SlipwayError, match="it does not answer"):
        ask(path, QUESTION)
    with serving(UnixStreamServer(str(path), Program)):
        assert ask(path, QUESTION) == EnrolmentResponse(revocations="1")
        with pytest.raises(SlipwayError, match="it ended without an answer"):
            ask(path, CreateCrlCommand(revoked=[]))


def test_systemd_gives_the_question_and_takes_the_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    said = io.BytesIO()
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(buffer=io.BytesIO(b"first\nsecond\n")))
    monkeypatch.setattr(sys, "stdout", SimpleNamespace(buffer=said))
    socket_rpc.serve_one(lambda line: EnrolmentResponse(error=line.decode()))
    assert said.getvalue().endswith(b"\n")
    assert EnrolmentResponse.model_validate_json(said.getvalue()) == EnrolmentResponse(
        error="first\n"
    )
