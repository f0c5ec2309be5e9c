"""Which storages are connected. A file below /run records that for those without a libvirt pool."""

from __future__ import annotations

from pathlib import Path

from agent.core.command_plan import Command, plan_replace_file
from agent.core.files import list_written_files
from agent.node import hypervisor

# libvirt's hook searches this directory for the storage type that it has to prepare.
CONNECTED = Path("/run/slipway/connected-storages")


def read_storage_states() -> dict[str, bool]:
    """Return whether each pool, and each connected storage, is active. Raises TransientError."""
    return hypervisor.read_pool_states() | dict.fromkeys(list_connected_without_pool(), True)


def list_connected_without_pool() -> frozenset[str]:
    """Return the names of the connected storages that have no libvirt pool."""
    return frozenset(path.name for path in list_written_files(CONNECTED))


def plan_mark_connected(name: str, kind: str) -> Command:
    """Plan to record that a storage is connected until the next boot."""
    return plan_replace_file(CONNECTED / name, f"{kind}\n", 0o644)


def plan_mark_disconnected(name: str) -> Command:
    """Plan to undo `plan_mark_connected`."""
    return plan_delete_files(CONNECTED / name)


def plan_delete_files(*paths: Path) -> Command:
    """Plan to delete the generated files of a storage."""
    return Command(("rm", "--force", *map(str, paths)))
