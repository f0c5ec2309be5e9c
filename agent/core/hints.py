"""Asks the node's service to run a reconciler soon; see agent.service.reconcile."""

from __future__ import annotations

from contextlib import suppress
from contextvars import ContextVar
from pathlib import Path

FOLDER = Path("/run/slipway/reconcile")
# The reconciler that this process runs. Its result decides when it runs again.
RUNNING: ContextVar[str] = ContextVar("reconciler", default="")


def get_hint_path(name: str) -> Path:
    """Return the file whose change makes a reconciler run."""
    return FOLDER / f"{name}.hint"


def request_run(name: str) -> None:
    """Leave a hint. If it is lost, the reconciler's next periodic run does the work."""
    if RUNNING.get() != name:
        with suppress(OSError):
            get_hint_path(name).write_text("")
