"""One message to a local program, and one back."""

from __future__ import annotations

import asyncio
import io
from collections.abc import Callable
from pathlib import Path
from socketserver import StreamRequestHandler, UnixStreamServer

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


def test_systemd_gives_the_question_and_takes_the_answer() -> None:
    said = io.BytesIO()
    socket_rpc.respond_once(
        io.BytesIO(b"first\nsecond\n"), said, lambda line: EnrolmentResponse(error=line.decode())
    )
    assert said.getvalue().endswith(b"\n")
    assert EnrolmentResponse.model_validate_json(said.getvalue()) == EnrolmentResponse(
        error="first\n"
    )
