"""The section `storages` of the cluster's configuration."""

from __future__ import annotations

import re
from collections.abc import Iterator

from agent.cluster.names import local_node_name
from agent.configuration import Section
from agent.configuration.store import list_member_names
from agent.core.errors import SlipwayError
from agent.core.field_types import PLAIN_NAME
from agent.core.node_entries import (
    parse_entry_name,
    select_by_name,
    select_for_node,
    take_over_entry,
)
from agent.storage import registry
from agent.storage.entries import STORAGE_TABLES, StorageEntries, StorageEntry, make_entry
from agent.storage.management import local
from agent.storage.management.local import AppliedStorage, LocalStorage
from agent.storage.management.sharing import check_shared_groups
from agent.storage.model import RemoteStorage, ZfsIscsi, keeps_connection, needs_secret
from agent.storage.users import load_users


def take_over_storages(entries: StorageEntries, node: str) -> StorageEntries:
    """Add this node's storages to the entries. Raises SlipwayError or OSError."""
    for name, own in local.read_storages().items():
        if re.fullmatch(PLAIN_NAME, name):
            entry = make_entry(own.storage, own.secret)
            is_shared = isinstance(own.storage, RemoteStorage)
            entries = take_over_entry(
                entries, name, entry, node, list_member_names(), is_shared=is_shared
            )
    return entries


def check_storages(old: StorageEntries, new: StorageEntries) -> list[str]:
    """Refuse a missing secret, conflicting storages, and changes that take a guest's disks away."""
    conflicts = dict.fromkeys(check_shared_groups(old, new))
    return [*_check_secrets(old, new), *conflicts, *_check_guests(old, new)]


def _check_secrets(old: StorageEntries, new: StorageEntries) -> Iterator[str]:
    known = [(each.to_storage(), each.find_secret()) for each in old.values()]
    for key, entry in new.items():
        storage, secret = entry.to_storage(), entry.find_secret()
        if not storage.SECRET or (storage, secret) in known:
            continue
        if needs_secret(storage) != bool(secret):
            yield f"the storage {key} needs both username and {storage.SECRET.key}, or neither"
        elif secret and not secret.get_secret_value().isprintable():
            yield f"the {storage.SECRET.key} of the storage {key} must be one line"
        elif users := _list_locked_out_vms(old, parse_entry_name(key), entry):
            yield (
                f"the password of the storage {key} cannot change, because the targets of these "
                f"VMs keep the old one: {', '.join(users)}"
            )


def _list_locked_out_vms(old: StorageEntries, name: str, entry: StorageEntry) -> list[str]:
    storage = entry.to_storage()
    if not isinstance(storage, ZfsIscsi):
        return []
    before = [x for x in select_by_name(old, name).values() if x.to_storage() == storage]
    is_changed = before and not any(x.has_same_settings(entry) for x in before)
    return load_users().list_vms(name, storage) if is_changed else []


def _check_guests(old: StorageEntries, new: StorageEntries) -> Iterator[str]:
    node, registered = local_node_name(), registry.load()
    before, after = select_for_node(old, node), select_for_node(new, node)
    for name, entry in before.items():
        storage = entry.to_storage()
        is_kept = name in after and keeps_connection(storage, after[name].to_storage())
        if not is_kept and registered.get(name) == storage:
            local.delete_storage(name, storage, dry_run=True)
    for key, entry in old.items():
        name, storage = parse_entry_name(key), entry.to_storage()
        remaining = select_by_name(new, name).values()
        # If other nodes keep another storage of this name, the VMs may be using that one.
        is_gone = not remaining or (
            len(select_by_name(old, name)) == 1
            and not any(keeps_connection(storage, x.to_storage()) for x in remaining)
        )
        if is_gone and (users := load_users().list_vms(name, storage)):
            yield f"these guests have disks on the storage {name}: {', '.join(users)}"


def apply_storages(entries: StorageEntries, node: str) -> list[str]:
    """Add, change and remove this node's storages, and return what could not be done.

    A storage that the node already has is not connected here; the agent does that at boot.
    """
    wanted, problems = select_for_node(entries, node), []
    with local.lock_files():
        present, applied = local.read_storages(), local.read_applied()
        for name in sorted({*wanted, *applied}):
            try:
                _apply_storage(name, wanted.get(name), present.get(name), applied.get(name))
            except (SlipwayError, OSError) as error:
                reason = " ".join(str(error).split()).removeprefix(f"storage {name}: ")
                problems.append(f"storage {name}: {reason}")
    return problems


def _apply_storage(
    name: str, entry: StorageEntry | None, own: LocalStorage | None, applied: AppliedStorage | None
) -> None:
    is_edited = own is not None and (applied is None or applied.digest != own.digest())
    if entry is None:
        if own and not is_edited:
            local.delete_storage(name, own.storage)
        local.record_applied(name, None)
        return
    storage, secret = entry.to_storage(), entry.find_secret()
    new = LocalStorage(storage, secret.get_secret_value() if secret else "")
    if own != new:
        if is_edited:
            raise SlipwayError(
                f"its files in {registry.FOLDER} differ from the configuration, and are kept; "
                "make the two agree"
            )
        local.install_storage(name, own, new)
    local.record_applied(name, new, is_received=applied.is_received if applied else own is None)


SECTION = Section[StorageEntries](
    name="storages",
    type=STORAGE_TABLES,
    default={},
    apply=apply_storages,
    check=check_storages,
    take_over=take_over_storages,
)
