"""Read-only queries to Corosync and Pacemaker."""

from __future__ import annotations

from agent.core.process import run

SECONDS = 120


def run_query(*argv: str, seconds: int = SECONDS) -> str:
    """Run a query and return its output. Raises CommandFailed or CommandTimeout."""
    return run(argv, timeout=seconds).stdout
