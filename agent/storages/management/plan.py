"""Plans how `slipway storage add` and `remove` change the cluster's configuration."""

from __future__ import annotations

from collections.abc import Collection

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.node_entries import assign_entry, remove_nodes, select_by_name
from agent.storages.entries import StorageEntries, StorageEntry
from agent.storages.model import Lvm, ThinPool


def name_conflict_error(name: str) -> SlipwayError:
    """Return the error for a name that is taken."""
    return SlipwayError(
        "a storage with this name already exists", where=f"storage {name}", code=ErrorCode.CONFLICT
    )


def plan_add(
    entries: StorageEntries, name: str, entry: StorageEntry, node: str, members: Collection[str]
) -> StorageEntries:
    """Plan an addition on `node` that names no nodes.

    A new name is for all nodes. Otherwise only `node` changes, because scripts for release 0.2.0
    add a storage on each node in turn, possibly with different settings.
    """
    is_new = not select_by_name(remove_nodes(entries, name, [node], members), name)
    # A volume group on a shared LUN would be damaged if several nodes used it without a lock.
    if not is_new or isinstance(entry.to_storage(), Lvm | ThinPool):
        return assign_entry(entries, name, entry, [node], members)
    return plan_remove_everywhere(entries, name) | {name: entry}


def plan_add_to_nodes(
    entries: StorageEntries,
    name: str,
    entry: StorageEntry,
    nodes: Collection[str],
    members: Collection[str],
) -> StorageEntries:
    """Plan an addition to some nodes. Raises SlipwayError if that contradicts another entry."""
    for other in select_by_name(entries, name).values():
        if not other.nodes or (
            any(map(other.applies_to, nodes)) and not other.has_same_settings(entry)
        ):
            raise name_conflict_error(name)
    return assign_entry(entries, name, entry, nodes, members)


def plan_remove_everywhere(entries: StorageEntries, name: str) -> StorageEntries:
    """Plan to remove a name from all nodes, including former members."""
    removed = select_by_name(entries, name)
    return {key: each for key, each in entries.items() if key not in removed}
