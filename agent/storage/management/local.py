"""Changes this node's storages, and records which of them follow the cluster's configuration."""

from __future__ import annotations

import hashlib
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from agent.cluster.names import local_node_name
from agent.configuration import paths
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.model import LenientModel
from agent.core.operation import Plan
from agent.node import drbd, hypervisor
from agent.storage import connection, registry
from agent.storage.management.plan import name_conflict_error
from agent.storage.model import Drbd, Storage, keeps_connection, needs_secret
from agent.storage.users import load_users


@dataclass(frozen=True)
class LocalStorage:
    """The contents of a storage's files. `secret` is empty if it needs none."""

    storage: Storage
    secret: str = field(repr=False)

    def digest(self) -> str:
        """Identify the settings, in a form that later releases' new fields do not change."""
        text = self.storage.model_dump_json(exclude_defaults=True)
        return hashlib.sha256(f"{self.storage.kind}\n{text}\n{self.secret}".encode()).hexdigest()


class AppliedStorage(LenientModel):
    """Records that a storage's files have matched the cluster's configuration.

    Attributes:
        digest: The digest of the files. If it has changed, they were edited manually.
        node: This node's name. Entries that name it no longer apply after the host is renamed.
        is_received: The storage came from the configuration, and was never added on this node.
    """

    digest: str
    node: str
    is_received: bool


def lock_files() -> AbstractContextManager[None]:
    """Hold the lock for changing the storages' files. Never change a section while holding it."""
    return file_lock(paths.RUNTIME / "storages.lock")


def read_storages() -> dict[str, LocalStorage]:
    """Read this node's storages by name. Raises SlipwayError or OSError."""
    return {
        name: LocalStorage(storage, registry.read_secret(name) if needs_secret(storage) else "")
        for name, storage in registry.load().items()
    }


def _applied_path() -> Path:
    return paths.STATE / "applied-storages.json"


def read_applied() -> dict[str, AppliedStorage]:
    """Read the records by name. If they are lost, every storage counts as the node's own."""
    try:
        found = TypeAdapter(dict[str, AppliedStorage]).validate_json(_applied_path().read_bytes())
    except (FileNotFoundError, ValidationError):
        return {}
    return {name: each for name, each in found.items() if each.node == local_node_name()}


def record_applied(name: str, local: LocalStorage | None, *, is_received: bool = False) -> None:
    """Record that a storage follows the configuration, or with None, that it does not."""
    before = read_applied()
    after = {key: each for key, each in before.items() if key != name}
    if local:
        after[name] = AppliedStorage(
            digest=local.digest(), node=local_node_name(), is_received=is_received
        )
    if after != before:
        text = TypeAdapter(dict[str, AppliedStorage]).dump_json(after).decode()
        write_atomically(_applied_path(), text)


def delete_storage(name: str, storage: Storage, *, dry_run: bool = False) -> Plan:
    """Disconnect a storage and delete its files. Raises SlipwayError if a guest uses it."""
    for place in connection.list_backing_paths(name, storage):
        load_users().check_unused(place)
    if users := load_users().list_containers(name, storage):
        raise SlipwayError(
            f"these containers have disks on it: {', '.join(users)}",
            where=f"storage {name}",
            hint="move their disks, or delete the containers, first",
            code=ErrorCode.CONFLICT,
        )
    plan = connection.disconnect_storage(name, storage, dry_run=dry_run)
    if not dry_run:
        registry.delete_storage_config(name)
    return plan


def install_storage(
    name: str, old: LocalStorage | None, new: LocalStorage, *, dry_run: bool = False
) -> Plan:
    """Connect a storage in the place of `old`, which is restored if that fails.

    Raises SlipwayError, also if a guest uses `old` and the change needs a disconnection.
    """
    if old is None and name in hypervisor.read_pool_states():
        raise name_conflict_error(name)
    plan = Plan()
    if old and not keeps_connection(old.storage, new.storage):
        plan = delete_storage(name, old.storage, dry_run=dry_run)
    if isinstance(new.storage, Drbd):
        # Its reconciler connects it, once the two hosts have met.
        if not dry_run:
            drbd.OFFERS.mkdir(exist_ok=True)
            registry.save(name, new.storage, new.secret)
        return plan
    if dry_run:
        return plan + connection.connect_storage(name, new.storage, dry_run=True)
    try:
        registry.save(name, new.storage, new.secret)
        return connection.connect_storage(name, new.storage)
    except BaseException:
        restore_storage(name, old, new)
        raise


def restore_storage(name: str, old: LocalStorage | None, new: LocalStorage) -> None:
    """Undo `install_storage`."""
    if old is None or not keeps_connection(old.storage, new.storage):
        connection.force_disconnect(name, new.storage)
        registry.delete_storage_config(name)
    if old and old != new:
        registry.save(name, old.storage, old.secret)
        with suppress(SlipwayError):
            connection.connect_storage(name, old.storage)
