"""Sends commands to Ceph's monitors and manager with librados, which only servers have."""

from __future__ import annotations

import errno
import importlib
import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from agent.core.errors import SlipwayError, TransientError
from agent.storage.ceph.model import STATUS_HINT

CONFIG = Path("/etc/ceph/ceph.conf")
ADMIN, ADMIN_KEYRING = "client.admin", Path("/etc/ceph/ceph.client.admin.keyring")
TIMEOUT_SECONDS = 20
UNREACHABLE = "Ceph's monitors cannot be reached, or have no quorum"


class CephUnavailableError(TransientError):
    """The monitors have no quorum, or the manager does not respond."""


class CephRefusalError(SlipwayError):
    """Ceph has rejected a command. `reason` is its explanation."""

    def __init__(self, command: str, reason: str) -> None:
        super().__init__(f"Ceph refused `{command}`: {reason}", hint=STATUS_HINT)
        self.reason = reason


@dataclass(frozen=True)
class Ceph:
    """A connection. The arguments of a command have the names that `ceph --help` shows."""

    _rados: Any

    def ask(self, command: str, /, **arguments: object) -> Any:
        """Send a command, and return its JSON; None if it prints nothing."""
        return json.loads(self.read(command, format="json", **arguments).strip() or "null")

    def read(self, command: str, data: bytes = b"", /, **arguments: object) -> bytes:
        """Like `ask`, for a command with plain output, or with input."""
        # The monitors forward the manager's commands. librados's own call for them can corrupt
        # memory if a reply arrives after its timeout.
        request = json.dumps({"prefix": command, **arguments})
        status, output, reason = self._rados.mon_command(request, data)
        if status == -errno.ETIMEDOUT:
            raise CephUnavailableError(f"Ceph did not respond to `{command}`", hint=STATUS_HINT)
        if status:
            raise CephRefusalError(command, reason or errno.errorcode.get(-status, str(status)))
        return bytes(output)


@contextmanager
def connect(
    name: str = ADMIN, keyring: Path | None = None, seconds: int = TIMEOUT_SECONDS
) -> Iterator[Ceph]:
    """Connect to the monitors. The timeout also applies to each command. Raises TransientError."""
    # The packages may have been installed since this process started.
    importlib.invalidate_caches()
    try:
        rados = importlib.import_module("rados")
    except ImportError:
        raise CephUnavailableError("Ceph's packages are not installed on this node") from None
    settings = {
        "keyring": str(keyring or ADMIN_KEYRING),
        "client_mount_timeout": str(seconds),
        "rados_mon_op_timeout": str(seconds),
        "log_to_stderr": "false",
        "err_to_stderr": "false",
    }
    try:
        connection = rados.Rados(name=name, conffile=str(CONFIG), conf=settings)
        connection.connect()
    except rados.TimedOut:
        raise CephUnavailableError(UNREACHABLE, hint=STATUS_HINT) from None
    except rados.Error as error:
        # A node that has just been installed gets its files and keys a little later.
        raise CephUnavailableError(
            f"this node cannot use Ceph: {error}", hint=STATUS_HINT
        ) from None
    try:
        yield Ceph(connection)
    finally:
        connection.shutdown()
