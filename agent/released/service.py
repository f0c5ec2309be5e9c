"""The functions of 0.3.0 that the resident service has replaced."""

from __future__ import annotations

from argparse import Namespace

from agent.__main__ import dispatch
from agent.core.hints import request_run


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
