"""How storages ask which guests use them, and start them, without knowing what a guest is."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path

from agent import features
from agent.storage.model import Storage


@dataclass(frozen=True)
class StorageUsers:
    """The functions take a storage's name and settings, and raise SlipwayError if they cannot tell.

    Attributes:
        check_unused: Raises SlipwayError, naming the guests, if any depends on a path.
        list_vms: Returns the VMs of all members that have a disk there.
        list_containers: Returns this node's containers that have a disk there.
        is_used_by_vm: Returns whether the VM with this XML has any part there.
    """

    check_unused: Callable[[str | Path], None]
    list_vms: Callable[[str, Storage], list[str]]
    list_containers: Callable[[str, Storage], list[str]]
    is_used_by_vm: Callable[[str, Storage, str], bool]


def load_users() -> StorageUsers:
    """Return the registered handler."""
    found: StorageUsers = import_module(features.STORAGE_USERS).USERS
    return found


def start_waiting_containers(name: str, storage: Storage) -> None:
    """Start the autostart containers that LXC could not start at boot without this storage."""
    import_module(features.LATE_STORAGES).start_containers_on_storage(name, storage)
