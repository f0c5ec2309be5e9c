"""Check that a storage server is reachable before running commands that would hang."""

from __future__ import annotations

import socket
from pathlib import Path

from agent.node.storage import StorageKind
from agent.storage.model import RemoteStorage, SharedLvm

# A server on the local network that does not answer within this timeout counts as down.
TIMEOUT_SECONDS = 3.0


def list_servers(storage: StorageKind) -> tuple[tuple[str, int], ...]:
    """Return the host and TCP port of each server; none for local storage."""
    return tuple(storage.endpoints()) if isinstance(storage, RemoteStorage) else ()


def find_reachable_server(storage: StorageKind) -> str | None:
    """Return the first reachable server; "" for local storage, and None if none is reachable."""
    servers = list_servers(storage)
    if isinstance(storage, SharedLvm) and not servers:
        # The kernel finds the LUNs of Fibre Channel itself.
        links = (Path(f"/dev/disk/by-id/scsi-{wwid}") for wwid in storage.wwids)
        return "" if all(link.exists() for link in links) else None
    return next((host for host, port in servers if _answers(host, port)), None if servers else "")


def _answers(host: str, port: int) -> bool:
    try:
        socket.create_connection((host, port), TIMEOUT_SECONDS).close()
    except OSError:
        return False
    return True
