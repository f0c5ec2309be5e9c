"""Reads the settings of the storages without their secrets, and without contacting any server."""

from __future__ import annotations

from agent.cluster.names import local_node_name
from agent.configuration import read_local_section
from agent.core.model import LenientModel
from agent.core.node_entries import parse_entry_name, select_by_name
from agent.node import config, hypervisor
from agent.node.storage import GuestStorage
from agent.storage import registry
from agent.storage.management.section import SECTION
from agent.storage.model import Storage


class StorageSettings(LenientModel):
    """A storage of this node, or one that only other nodes have.

    Attributes:
        kind: The configured type, or libvirt's pool type.
        storage: None for a pool that was not added, such as `local`; it has a `location`.
        nodes: The nodes to which the configuration limits it.
    """

    name: str
    kind: str
    storage: Storage | None = None
    location: str = ""
    nodes: tuple[str, ...] = ()
    is_local: bool = True


class SettingsList(LenientModel):
    """The storages, and the one on which this node was installed."""

    storages: tuple[StorageSettings, ...]
    own: GuestStorage


def read_settings() -> SettingsList:
    """Read the settings. Raises SlipwayError or OSError."""
    entries, node = read_local_section(SECTION), local_node_name()
    found = {
        pool.name: StorageSettings(
            name=pool.name, kind=pool.kind, location=pool.path or pool.source
        )
        for pool in hypervisor.list_pools()
    }
    wanted = {parse_entry_name(key): entry.to_storage() for key, entry in entries.items()}
    registered = registry.load()
    for name, storage in (wanted | registered).items():
        named = select_by_name(entries, name).values()
        is_local = name in registered or any(entry.applies_to(node) for entry in named)
        if is_local or name not in found:
            nodes = sorted({each for entry in named for each in entry.nodes})
            found[name] = StorageSettings(
                name=name, kind=storage.kind, storage=storage, nodes=(*nodes,), is_local=is_local
            )
    return SettingsList(storages=tuple(found.values()), own=config.load().storage)
