"""The operations of `slipway storage`."""

from __future__ import annotations

import re
import shutil
import time
from collections.abc import Iterable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Annotated

from pydantic import NonNegativeInt, SecretStr

from agent.cluster.names import local_node_name
from agent.configuration import change_section, read_local_section
from agent.configuration.model import load_sections
from agent.configuration.store import list_member_names, read_snapshot
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import PLAIN_NAME, Host
from agent.core.lock import file_lock
from agent.core.node_entries import remove_nodes, select_by_name, select_for_node
from agent.core.operation import ChangeRequest, Plan, Request, Secret, apply_plan, operation
from agent.core.progress import report_note, warn
from agent.core.request_fields import Option
from agent.core.scope import Scope
from agent.core.sizes import format_bytes
from agent.node.storage import MOUNTS, Zfs
from agent.node.systemd import Systemd
from agent.runtime.dispatch import router
from agent.storage import connection, probe, registry, usage
from agent.storage.entries import StorageEntries, make_entry
from agent.storage.management import growth, local
from agent.storage.management.extension import try_extension
from agent.storage.management.plan import (
    name_conflict_error,
    plan_add,
    plan_add_to_nodes,
    plan_change,
    plan_extension,
    plan_remove_everywhere,
)
from agent.storage.management.section import SECTION
from agent.storage.management.settings import SettingsList, read_settings
from agent.storage.model import SharedLvm, Storage, Wwid, needs_secret
from agent.storage.mounts import is_mounted, is_unmounted_storage
from agent.storage.states import read_storage_states

AGENT_UNIT = "slipway-agent.service"
LOCK = Path("/run/slipway-storages.lock")
# Seconds between two connection attempts.
RETRY_SECONDS = 15.0


class AddStorageRequest(ChangeRequest):
    """A storage to register. `secret` is its password or key. `nodes` limits it to those.

    Without `disks`, a share is also accepted if it can hold only backups or ISO images.
    """

    name: str
    storage: Storage
    secret: Secret = SecretStr("")
    nodes: tuple[str, ...] = ()
    disks: bool = True


class RemoveStorageRequest(ChangeRequest):
    """The storage to unregister on `nodes` or on all nodes; by default, on this node."""

    name: str
    nodes: tuple[str, ...] = ()
    all_nodes: bool = False


class SetStorageRequest(ChangeRequest):
    """A storage's new nodes, where none stands for all, or its new secret. None keeps a value.

    `wwids` and `portals` are added to those of a shared volume group.
    """

    name: str
    nodes: tuple[str, ...] | None = None
    secret: Secret | None = None
    wwids: Annotated[tuple[Wwid, ...], Option("the WWID of a further LUN", "WWID", "wwid")] = ()
    portals: Annotated[tuple[Host, ...], Option("a further portal", "PORTAL", "portal")] = ()


class GrowRequest(ChangeRequest):
    """A storage, and blank disks for it. A thin pool gains `size_bytes`, or else all it can."""

    name: str
    disks: Annotated[tuple[str, ...], Option("a blank disk", "DISK", "disk")] = ()
    size_bytes: NonNegativeInt = 0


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


@operation("storage.list", role=Role.VIEWER, changes=False, scope=Scope())
def list_storages(_request: Request) -> StorageList:
    """Return libvirt's pools and the registered storages, with their sizes."""
    return StorageList(usage.storage_usage())


@operation("storage.states", role=Role.VIEWER, changes=False, scope=Scope())
def list_storage_states(_request: Request) -> tuple[StorageState, ...]:
    """Return the storages without their sizes, which a dead server would make us wait for."""
    registered, pools = registry.load(), read_storage_states()
    rows = []
    for name in sorted({*registered, *pools}):
        storage = registered.get(name)
        used = pools.get(name, False) and not is_unmounted_storage(name, storage)
        kind, where = (storage.kind, str(storage)) if storage else ("", "")
        rows.append(StorageState(name, kind, used, where))
    return tuple(rows)


@operation("storage.settings", role=Role.VIEWER, changes=False)
def read_storage_settings(_request: Request) -> SettingsList:
    """Return the settings of the storages, without their secrets."""
    return read_settings()


@operation("storage.set", role=Role.ADMINISTRATOR, changes=True)
def change_storage(request: SetStorageRequest) -> Plan:
    """Change the nodes or the secret of a storage, or give it further LUNs or portals."""
    name, nodes = request.name, request.nodes
    _check_members(nodes or ())

    def edit(entries: StorageEntries) -> StorageEntries:
        if request.wwids or request.portals:
            entries = plan_extension(entries, name, request.wwids, request.portals)
            if nodes is None and request.secret is None and select_by_name(entries, name):
                return entries
        return plan_change(entries, name, nodes, request.secret)

    commit = partial(change_section, SECTION, edit, summary=f"change the storage {name}")
    with _lock_storages(request):
        if (request.wwids or request.portals) and not request.dry_run:
            commit(dry_run=True)
            new = select_for_node(edit(read_local_section(SECTION)), local_node_name()).get(name)
            with local.lock_files():
                try_extension(name, registry.load().get(name), new.to_storage() if new else None)
        return commit(dry_run=request.dry_run)


@operation("storage.grow", role=Role.ADMINISTRATOR, changes=True, task=True)
def grow_storage(request: GrowRequest) -> Plan:
    """Grow a storage onto enlarged disks, free space in its volume group, or new disks."""
    with _lock_storages(request):
        storage = growth.find_storage(request.name)
        if isinstance(storage, SharedLvm):
            _check_luns_on_members(request.name, storage)
        plan = growth.plan_growth(request.name, storage, request.disks, request.size_bytes)
        done = apply_plan(plan, dry_run=request.dry_run)
    for each in () if request.dry_run else usage.storage_usage():
        if each.name == request.name:
            report_note(f"The storage {each.name} now has {format_bytes(each.capacity_bytes)}.")
    return done


def _check_luns_on_members(name: str, storage: SharedLvm) -> None:
    """A member that lacks one of the group's LUNs could start none of its VMs there."""
    entries = read_local_section(SECTION)
    nodes = [x for x in list_member_names() if name in select_for_node(entries, x)]
    for node, answer in router.call_in_parallel(list_connected_luns, Request(), nodes).items():
        if missing := {*storage.wwids} - {*answer.result()}:
            raise SlipwayError(
                f"{node} has not connected the LUN {min(missing)}",
                hint="See: slipway config status",
                code=ErrorCode.UNAVAILABLE,
            )


@operation("storage.luns", role=Role.VIEWER, changes=False)
def list_connected_luns(_request: Request) -> tuple[str, ...]:
    """Return the WWIDs of the shared volume groups' LUNs that this node has as devices."""
    groups = (each for each in registry.load().values() if isinstance(each, SharedLvm))
    pairs = (pair for each in groups for pair in zip(each.wwids, each.lun_paths, strict=True))
    return tuple(wwid for wwid, path in pairs if Path(path).is_block_device())


def _require_tools(request: AddStorageRequest) -> None:
    """libvirt would only say that it lacks a backend."""
    if isinstance(request.storage, Zfs) and not shutil.which("zfs"):
        message = f"ZFS is not installed on {local_node_name()}"
        raise SlipwayError(message, code=ErrorCode.UNAVAILABLE, field="kind")


def check_new_name(name: str) -> None:
    """Raise SlipwayError if no storage can have this name."""
    if not re.fullmatch(PLAIN_NAME, name):
        raise SlipwayError(
            "the name must begin with a letter and have at most 31 lowercase letters, digits, _ "
            "and -",
            where=f"storage {name}",
            code=ErrorCode.INVALID,
            field="name",
        )
    # A backup target may be either, so they share their names.
    if name in read_local_section(load_sections()["backup-repositories"]):
        raise SlipwayError(
            f"a backup repository is already named {name}", code=ErrorCode.CONFLICT, field="name"
        )


@operation("storage.add", role=Role.ADMINISTRATOR, changes=True)
def register_storage(request: AddStorageRequest) -> Plan:
    """Connect a storage, and add it to the configuration. Nothing changes if either fails."""
    name, storage = request.name, request.storage
    check_new_name(name)
    node, members = local_node_name(), _check_members(request.nodes)
    with _lock_storages(request):
        new = local.LocalStorage(storage, _check_secret(request))
        entry = make_entry(storage, new.secret)

        def edit(entries: StorageEntries) -> StorageEntries:
            if request.nodes:
                return plan_add_to_nodes(entries, name, entry, request.nodes, members)
            return plan_add(entries, name, entry, node, members)

        commit = partial(change_section, SECTION, edit, summary=f"add the storage {name}")
        if request.nodes and node not in request.nodes:
            if storage.kind in probe.WRITE_HINTS:
                warn(f"the share is not tested, because {node} is not among its nodes")
            return Plan(commands=commit(dry_run=request.dry_run).commands)
        if not request.dry_run:
            read_snapshot(for_change=True)
            _require_tools(request)
        with nullcontext() if request.dry_run else local.lock_files():
            old = _read_replaceable(request, new)
            preview = commit(dry_run=True)
            plan = local.install_storage(name, old, new, dry_run=request.dry_run)
        if request.dry_run:
            return plan + preview if len(members) > 1 else plan
        try:
            if old != new and storage.kind in probe.WRITE_HINTS and is_mounted(name):
                probe.check_share(name, storage.kind, MOUNTS / name, for_disks=request.disks)
            commit()
        except BaseException:
            with local.lock_files():
                local.restore_storage(name, old, new)
            raise
        with local.lock_files():
            local.record_applied(name, new)
        _report_other_nodes(name, node, members)
        return plan


def _check_members(nodes: Iterable[str]) -> tuple[str, ...]:
    """Return the names of all members. Raises SlipwayError if one of `nodes` is not among them."""
    members = list_member_names()
    if unknown := [node for node in nodes if node not in members]:
        raise SlipwayError(
            f"{unknown[0]!r} is not a member of the cluster",
            hint=f"members: {', '.join(members)}",
            code=ErrorCode.NOT_FOUND,
        )
    return members


def _read_replaceable(
    request: AddStorageRequest, new: local.LocalStorage
) -> local.LocalStorage | None:
    """Return this node's storage of that name, if any. Raises SlipwayError if it must stay."""
    old, applied = local.read_storages().get(request.name), local.read_applied().get(request.name)
    is_received = old and applied and applied.is_received and applied.digest == old.digest()
    if old and not (old == new if request.nodes else is_received):
        raise name_conflict_error(request.name)
    return old


def _report_other_nodes(name: str, node: str, members: Iterable[str]) -> None:
    entries = read_local_section(SECTION)
    for entry in select_by_name(entries, name).values():
        others = ", ".join(x for x in members if x != node and entry.applies_to(x))
        if others and entry.applies_to(node):
            report_note(f"The storage {name} is also for {others}; see: slipway config status")
        elif others:
            warn(f"the storage {name} has different settings on {others}")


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
            field="secret",
        )
    return secret


@operation("storage.remove", role=Role.ADMINISTRATOR, changes=True)
def unregister_storage(request: RemoveStorageRequest) -> Plan:
    """Disconnect and unregister a storage. Its data is kept."""
    name, node, members = request.name, local_node_name(), _check_members(request.nodes)
    nodes = members if request.all_nodes else request.nodes or (node,)

    def edit(entries: StorageEntries) -> StorageEntries:
        if request.all_nodes:
            return plan_remove_everywhere(entries, name)
        return remove_nodes(entries, name, nodes, members)

    commit = partial(change_section, SECTION, edit, summary=f"remove the storage {name}")
    with _lock_storages(request):
        registered = registry.load()
        own = registered.get(name) if node in nodes else None
        plan = local.delete_storage(name, own, dry_run=True) if own else Plan()
        if not request.dry_run:
            read_snapshot(for_change=True)
        preview = commit(dry_run=True)
        if own is None and not preview.difference:
            raise SlipwayError(
                "no storage with this name is registered",
                where=f"storage {name}",
                hint=f"registered storages: {', '.join(registered) or 'none'}; "
                + registry.OTHER_NODE_HINT,
                code=ErrorCode.NOT_FOUND,
            )
        if request.dry_run:
            return plan + preview if len(members) > 1 else plan
        commit()
        with local.lock_files():
            # The configuration removes only the storages that follow it.
            if own and registry.load().get(name) == own:
                local.delete_storage(name, own)
                local.record_applied(name, None)
    entries = read_local_section(SECTION)
    if kept := [x for x in members if name in select_for_node(entries, x)]:
        report_note(
            f"The storage {name} stays on {', '.join(kept)}. To remove it everywhere, run: "
            f"slipway storage delete {name} --all-nodes"
        )
    return Plan()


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
