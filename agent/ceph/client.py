"""Runs the `ceph` command, which only nodes with Ceph's packages have."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from agent.core.errors import CommandFailed, CommandTimeout, TransientError
from agent.core.process import Argument, ProcessResult, run

CONFIGURATION = Path("/etc/ceph/ceph.conf")
ADMIN_KEYRING = Path("/etc/ceph/ceph.client.admin.keyring")
PROGRAMS = tuple(Path("/usr/bin", name) for name in ("ceph", "ceph-mon", "ceph-mgr", "ceph-osd"))
CONNECT_SECONDS = 15
SECONDS = 45


class CephUnreachableError(TransientError):
    """The monitors have no quorum, or this node cannot reach them."""

    def __init__(self) -> None:
        super().__init__(
            "Ceph's monitors do not respond",
            hint="Two of the three monitors must run. See: slipway ceph status",
        )


def is_installed() -> bool:
    """Return whether this node has Ceph's packages."""
    return all(path.exists() for path in PROGRAMS)


def is_available() -> bool:
    """Return whether this node can run Ceph's commands: it has the packages and the key."""
    return is_installed() and ADMIN_KEYRING.exists()


def run_ceph(*words: Argument, check: bool = True, input: str | None = None) -> ProcessResult:
    """Run a Ceph command. Raises CephUnreachableError, ToolMissing or CommandFailed."""
    argv = ("ceph", f"--connect-timeout={CONNECT_SECONDS}", *words)
    try:
        result = run(argv, check=False, input=input, timeout=SECONDS)
    except CommandTimeout:
        raise CephUnreachableError from None
    if result.status and ("timed out" in result.stderr or "error connecting" in result.stderr):
        raise CephUnreachableError
    if result.status and check:
        raise CommandFailed(result.argv, result.status, result.stderr.strip())
    return result


def read_json(*words: Argument) -> Any:
    """Run a Ceph query, and return its parsed output. Raises as `run_ceph` does."""
    return json.loads(run_ceph(*words, "--format=json").stdout)
