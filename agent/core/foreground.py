"""Runs a program that needs the user's terminal."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextvars import ContextVar

# A worker of the node's service has no terminal, so it has its client run the program.
TERMINAL_OWNER: ContextVar[Callable[[list[str]], int]] = ContextVar(
    "terminal_owner", default=lambda argv: os.spawnvp(os.P_WAIT, argv[0], argv)
)


def run_in_foreground(argv: Sequence[str]) -> int:
    """Run a program with the caller's terminal and streams, and return its exit status."""
    status = TERMINAL_OWNER.get()(list(argv))
    return status if status >= 0 else 128 - status
