"""Check that a storage server is reachable before running commands that would hang."""

from __future__ import annotations

import socket
from collections.abc import Iterable
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.node.storage import StorageKind
from agent.storage import registry
from agent.storage.drbd.state import is_usable
from agent.storage.model import Drbd, RemoteStorage, SharedLvm
from agent.storage.mounts import get_mount_name, read_server_address

# A server on the local network that does not answer within this timeout counts as down.
TIMEOUT_SECONDS = 3.0


def list_servers(storage: StorageKind) -> tuple[tuple[str, int], ...]:
    """Return the host and TCP port of each server; none for local storage."""
    return tuple(storage.endpoints()) if isinstance(storage, RemoteStorage) else ()


def find_reachable_server(storage: StorageKind) -> str | None:
    """Return the first reachable server; "" for local storage, and None if none is reachable."""
    if isinstance(storage, Drbd):
        return "" if is_usable(storage) else None
    servers = list_servers(storage)
    if isinstance(storage, SharedLvm) and not servers:
        # The kernel finds the LUNs of Fibre Channel itself.
        links = (Path(f"/dev/disk/by-id/scsi-{wwid}") for wwid in storage.wwids)
        return "" if all(link.exists() for link in links) else None
    return next((host for host, port in servers if _answers(host, port)), None if servers else "")


def is_dead_share(name: str) -> bool:
    """Return whether an access to a mounted NFS or SMB storage would hang.

    This uses the mount's address, because the storage also works while DNS is down.
    """
    if (address := name and read_server_address(name)) and (storage := registry.load().get(name)):
        return not all(_answers(address, port) for _, port in list_servers(storage))
    return False


def check_share_answers(path: str | Path) -> None:
    """Raise SlipwayError if a path is on such a storage."""
    if is_dead_share(name := get_mount_name(path)):
        raise make_no_server_error(name)


def make_no_server_error(storage: str, hint: str | None = None) -> SlipwayError:
    """Return the error for a storage whose servers are down."""
    message = f"no server of the storage {storage} answers"
    return SlipwayError(message, hint=hint, code=ErrorCode.UNAVAILABLE)


def _answers(host: str, port: int) -> bool:
    try:
        socket.create_connection((host, port), TIMEOUT_SECONDS).close()
    except OSError:
        return False
    return True


def check_peers_answer(addresses: Iterable[str]) -> None:
    """Raise SlipwayError unless packets that fill this node's MTU reach each address."""
    for address in addresses:
        if run(["ping", "-n", "-c", "1", "-w", "5", "-s", "9000", address], check=False).status:
            raise SlipwayError(
                f"{address} does not answer large packets from {local_node_name()}",
                hint="Check the cables, the VLAN and the MTU of that network.",
                code=ErrorCode.UNAVAILABLE,
                field="network",
            )
