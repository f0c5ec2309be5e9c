"""The functions of 0.3.0 that the resident service has replaced."""

from __future__ import annotations

from argparse import Namespace
from functools import partial

from agent.__main__ import dispatch
from agent.core.hints import request_run
from agent.runtime.dispatch.protocol import Call
from agent.service.application import StreamResponse
from agent.service.consoles import serve_console
from agent.service.identity import LocalPeer, MemberPeer


def serve() -> None:
    """Serve until the process is terminated."""
    dispatch(["api", "serve"])


def serve_api(_options: Namespace) -> int:
    """Serve until the process is terminated."""
    serve()
    return 0


def set_retrying(wanted: bool) -> None:
    """Have the configuration applied again. The reconciler stops when nothing is left to do."""
    if wanted:
        request_run("configuration")


class ConsoleResponse(StreamResponse):
    """Connects the client to a guest's console."""

    def __init__(self, call: Call, peer: LocalPeer | MemberPeer) -> None:
        super().__init__(partial(serve_console, call, peer))
