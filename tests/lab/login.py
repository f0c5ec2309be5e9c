"""The interface that SSH logins and nodes in namespaces have in common."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Protocol

from agent.core.process import ProcessResult


class Login(Protocol):
    """Root's way into a node. patience: what limits are multiplied with where time is slower."""

    @property
    def patience(self) -> float: ...

    def run(
        self, argv: Sequence[str], *, check: bool = True, limit: float = 120, input: str = ""
    ) -> ProcessResult:
        """Run a program on the node. Raises CommandFailed, CommandTimeout (limit: seconds)."""

    def output(self, *argv: str) -> str:
        """What a program prints on the node, without blanks at its ends."""

    def copy(self, file: Path, target: str) -> None:
        """Put a file on the node."""


def ssh_to_guest(key: str, destination: str) -> list[str]:
    """Return the command with which a node logs in to one of its guests."""
    options = ("BatchMode=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null")
    # QEMU's user network accepts a connection to a guest that is down, and then stays silent.
    return ["ssh", "-i", key, *(f"-o{x}" for x in options), "-oConnectTimeout=60", destination]
