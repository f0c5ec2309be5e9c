"""Which storages are connected. A file below /run records that for those without a libvirt pool."""

from __future__ import annotations

from pathlib import Path

from agent.core.command_plan import Command, plan_replace_file
from agent.core.file_calls import delete_files
from agent.core.files import list_written_files, write_atomically
from agent.node import hypervisor

# libvirt's hook searches this directory for the storage type that it has to prepare.
CONNECTED = Path("/run/slipway/connected-storages")
# It has a file for each storage that has been active since the node booted.
USED = Path("/run/slipway/used-storages")


def read_storage_states() -> dict[str, bool]:
    """Return whether each pool, and each connected storage, is active. Raises TransientError."""
    return hypervisor.read_pool_states() | dict.fromkeys(list_connected_without_pool(), True)


def list_connected_without_pool() -> frozenset[str]:
    """Return the names of the connected storages that have no libvirt pool."""
    return frozenset(path.name for path in list_written_files(CONNECTED))


def is_used_since_boot(name: str) -> bool:
    """Return whether the storage has been active since the node booted."""
    return (USED / name).exists()


def mark_used_since_boot(name: str) -> None:
    """Record that the storage is active, so that a reconnection starts no guests."""
    if not is_used_since_boot(name):
        write_atomically(USED / name, "")


def plan_mark_connected(name: str, kind: str) -> Command:
    """Plan to record that a storage is connected until the next boot."""
    return plan_replace_file(CONNECTED / name, f"{kind}\n", 0o644)


def plan_mark_disconnected(name: str) -> Command:
    """Plan to undo `plan_mark_connected`."""
    return plan_delete_files(CONNECTED / name)


def plan_delete_files(*paths: Path) -> Command:
    """Plan to delete the generated files of a storage."""
    return Command(delete_files(*paths))
