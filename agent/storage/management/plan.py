"""Plans how `slipway storage create` and `delete` change the cluster's configuration."""

from __future__ import annotations

from collections.abc import Collection

from pydantic import SecretStr

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.node_entries import assign_entry, remove_nodes, select_by_name
from agent.storage.entries import StorageEntries, StorageEntry
from agent.storage.model import Lvm, SharedLvm, ThinPool


def name_conflict_error(name: str) -> SlipwayError:
    """Return the error for a name that is taken."""
    return SlipwayError(
        "a storage with this name already exists",
        where=f"storage {name}",
        code=ErrorCode.CONFLICT,
        field="name",
    )


def plan_add(
    entries: StorageEntries, name: str, entry: StorageEntry, node: str, members: Collection[str]
) -> StorageEntries:
    """Plan an addition on `node` that names no nodes.

    A new name is for all nodes. Otherwise only `node` changes, because a script may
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


def plan_change(
    entries: StorageEntries, name: str, nodes: Collection[str] | None, secret: SecretStr | None
) -> StorageEntries:
    """Plan new nodes or a new secret. Raises SlipwayError unless the name has one entry."""
    named = select_by_name(entries, name)
    if len(named) != 1:
        raise SlipwayError(
            "its settings differ between nodes" if named else "it is not in the configuration",
            where=f"storage {name}",
            hint="To edit the storages, run `slipway config export`, and `slipway config apply`.",
            code=ErrorCode.CONFLICT,
        )
    [(key, entry)] = named.items()
    storage, values = entry.to_storage(), dict[str, object]()
    if nodes is not None:
        if not nodes and isinstance(storage, Lvm | ThinPool):
            raise SlipwayError(
                "a volume group needs a list of nodes, each of which has its own group",
                where=f"storage {name}",
                code=ErrorCode.INVALID,
            )
        values["nodes"] = tuple(sorted(set(nodes)))
    if secret is not None:
        if not storage.SECRET:
            raise SlipwayError(
                f"a storage of the type {storage.kind} has no password or key",
                where=f"storage {name}",
                code=ErrorCode.INVALID,
            )
        values[storage.SECRET.key] = secret
    return entries | {key: entry.model_copy(update=values)}


def plan_extension(
    entries: StorageEntries, name: str, wwids: Collection[str], portals: Collection[str]
) -> StorageEntries:
    """Plan further LUNs or portals for every entry of a shared group. Raises SlipwayError."""
    changed = {}
    for key, entry in select_by_name(entries, name).items():
        storage = entry.to_storage()
        if not isinstance(storage, SharedLvm) or (portals and not storage.target):
            raise SlipwayError(
                "only a shared-lvm storage can gain LUNs or portals, and portals need iSCSI",
                where=f"storage {name}",
                code=ErrorCode.INVALID,
            )
        both = {"wwids": (*storage.wwids, *wwids), "portals": (*storage.portals, *portals)}
        changed[key] = entry.model_copy(update={k: (*dict.fromkeys(v),) for k, v in both.items()})
    return entries | changed


def plan_remove_everywhere(entries: StorageEntries, name: str) -> StorageEntries:
    """Plan to remove a name from all nodes, including former members."""
    removed = select_by_name(entries, name)
    return {key: each for key, each in entries.items() if key not in removed}
