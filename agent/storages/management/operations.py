"""The operations of `slipway storage`."""

from __future__ import annotations

import re
import time
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from pathlib import Path

from pydantic import SecretStr

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import PLAIN_NAME
from agent.core.lock import file_lock
from agent.core.operation import ChangeRequest, Plan, Request, Secret, operation
from agent.core.progress import report_note
from agent.guests.definitions.disk_dependencies import (
    check_unused_by_guests,
    list_containers_on_storage,
)
from agent.node import hypervisor
from agent.node.systemd import Systemd
from agent.storages import connection, registry, usage
from agent.storages.model import Storage, format_location, needs_secret
from agent.storages.mounts import is_unmounted_share
from agent.storages.states import read_storage_states

AGENT_UNIT = "slipway-agent.service"
LOCK = Path("/run/slipway-storages.lock")
# Seconds between two connection attempts.
RETRY_SECONDS = 15.0


class AddStorageRequest(ChangeRequest):
    """A storage to register. `secret` is its password or key."""

    name: str
    storage: Storage
    secret: Secret = SecretStr("")


class RemoveStorageRequest(ChangeRequest):
    """The storage to unregister."""

    name: str


class WaitRequest(Request):
    """With `once`, unreachable storages are skipped."""

    once: bool = False


@dataclass(frozen=True)
class StorageList:
    """The output of `slipway storage list --json`."""

    storages: tuple[usage.StorageUsage, ...]


@dataclass(frozen=True)
class StorageState:
    """A row of `slipway storage list`. An unregistered pool has no kind and no location."""

    name: str
    kind: str
    in_use: bool
    where: str


@operation("storage.list", role=Role.ANYONE, changes=False)
def list_storages(_request: Request) -> StorageList:
    """Return libvirt's pools and the registered storages, with their sizes."""
    return StorageList(usage.storage_usage())


@operation("storage.states", role=Role.ANYONE, changes=False)
def list_storage_states(_request: Request) -> tuple[StorageState, ...]:
    """Return the storages without their sizes, which a dead server would make us wait for."""
    registered, pools = registry.load(), read_storage_states()
    rows = []
    for name in sorted({*registered, *pools}):
        storage = registered.get(name)
        used = pools.get(name, False) and not is_unmounted_share(name, storage)
        kind, where = (storage.kind, format_location(storage)) if storage else ("", "")
        rows.append(StorageState(name, kind, used, where))
    return tuple(rows)


@operation("storage.add", role=Role.ADMINISTRATOR, changes=True)
def register_storage(request: AddStorageRequest) -> Plan:
    """Register and connect a storage. The registration is undone if connecting fails."""
    name, storage, where = request.name, request.storage, f"storage {request.name}"
    if not re.fullmatch(PLAIN_NAME, name):
        raise SlipwayError(
            "the name must begin with a letter and have at most 31 lowercase letters, digits, _ "
            "and -",
            where=where,
            code=ErrorCode.INVALID,
        )
    with _lock_storages(request):
        if name in registry.load() or name in hypervisor.read_pool_states():
            raise SlipwayError(
                "a storage with this name already exists", where=where, code=ErrorCode.CONFLICT
            )
        secret = _check_secret(request)
        if request.dry_run:
            return connection.connect_storage(name, storage, dry_run=True)
        registry.save(name, storage, secret)
        try:
            return connection.connect_storage(name, storage)
        except BaseException:
            connection.force_disconnect(name, storage)
            registry.delete_storage_config(name)
            raise


def _check_secret(request: AddStorageRequest) -> str:
    """Return the secret to store, if the storage needs one. Raises SlipwayError."""
    if not needs_secret(request.storage):
        return ""
    secret = request.secret.get_secret_value()
    if not secret or not secret.isprintable():
        raise SlipwayError(
            "the secret must be one line" if secret else "the storage needs a password or key",
            hint="give --secret-file FILE, or --secret-file - for standard input",
            code=ErrorCode.INVALID,
        )
    return secret


@operation("storage.remove", role=Role.ADMINISTRATOR, changes=True)
def unregister_storage(request: RemoveStorageRequest) -> Plan:
    """Disconnect and unregister a storage. Its data is kept."""
    name = request.name
    with _lock_storages(request):
        registered = registry.load()
        if name not in registered:
            raise SlipwayError(
                "no storage with this name is registered",
                where=f"storage {name}",
                hint=f"registered storages: {', '.join(registered) or 'none'}; "
                + registry.OTHER_NODE_HINT,
                code=ErrorCode.NOT_FOUND,
            )
        for place in connection.list_backing_paths(name, registered[name]):
            check_unused_by_guests(place)
        if users := list_containers_on_storage(name, registered[name]):
            raise SlipwayError(
                f"these containers have disks on it: {', '.join(users)}",
                where=f"storage {name}",
                hint="move their disks, or delete the containers, first",
                code=ErrorCode.CONFLICT,
            )
        plan = connection.disconnect_storage(name, registered[name], dry_run=request.dry_run)
        if not request.dry_run:
            registry.delete_storage_config(name)
        return plan


def _lock_storages(request: ChangeRequest) -> AbstractContextManager[object]:
    if request.dry_run:
        return nullcontext()
    return file_lock(LOCK, lambda: report_note("another storage is being changed; waiting"))


@operation("storage.wait", role=Role.ROOT, changes=True)
def connect_storages(request: WaitRequest) -> None:
    """Retry until every storage is connected, then restart the agent to refresh the status."""
    if request.once:
        connection.connect_all()
        return
    while connection.connect_all():
        time.sleep(RETRY_SECONDS)
    Systemd().restart(AGENT_UNIT)
