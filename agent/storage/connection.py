"""Connect and disconnect storages: read the node's state, plan, and execute the plan."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.node import hypervisor
from agent.node.storage import MOUNTS, Directory, LvmThin
from agent.node.systemd import Systemd
from agent.storage import activation, plan, reachability, registry, states
from agent.storage.images import VmImageDirectoryMount
from agent.storage.model import Drbd, Nfs, SharedGroup, SharedLvm, Storage
from agent.storage.mounts import check_mounted, is_mounted, is_unmounted_storage
from agent.storage.users import load_users, start_waiting_containers


class StorageUnreachableError(SlipwayError):
    """No server of the storage is reachable."""

    code = ErrorCode.UNAVAILABLE


def connect_storage(name: str, storage: Storage, *, dry_run: bool = False) -> Plan:
    """Activate the storage. The first time in a boot, also start its autostart guests.

    A reconnection must not start those that a user has stopped since. libvirt deactivates a pool
    whose refresh fails, and every RBD pool when it restarts. Raises SlipwayError.
    """
    server = reachability.find_reachable_server(storage)
    if server is None:
        reason = f"no server of {storage} answers"
        if isinstance(storage, Drbd):
            reason = "this node is not known to have the mirror's current data yet"
        raise StorageUnreachableError(reason, where=f"storage {name}")
    if isinstance(storage, Directory):
        check_mounted(storage.path, "path")
    _check_single_use(name, storage)
    state = read_pool_state(name)
    is_active = state.active and not is_unmounted_storage(name, storage)
    # Read first, because `connect_all` in another process marks the storage once it is active.
    was_used = is_active or states.is_used_since_boot(name)
    done = Plan()
    if isinstance(storage, LvmThin):
        images = VmImageDirectoryMount(MOUNTS / name, storage)
        done += apply_plan([*images.plan_activation(), *images.commands()], dry_run=dry_run)
    done += apply_plan(plan.plan_connect(name, storage, state, server), dry_run=dry_run)
    if not was_used:
        if not dry_run:
            start_waiting_containers(name, storage)
        done += apply_plan(_starts(name, storage), dry_run=dry_run)
    if not dry_run:
        states.mark_used_since_boot(name)
    return done


def _check_single_use(name: str, storage: Storage) -> None:
    """A libvirt pool of a shared volume group would change it without the cluster's lock."""
    if isinstance(storage, SharedGroup):
        pools = (pool for pool in hypervisor.list_pools() if pool.kind == "logical")
        others = [pool.name for pool in pools if pool.source == storage.volume_group]
    elif storage.POOL == "logical":
        groups = {key: x for key, x in registry.load().items() if isinstance(x, SharedGroup)}
        others = [key for key, x in groups.items() if x.device_folder() == storage.device_folder()]
    else:
        return
    if others:
        raise SlipwayError(
            f"the storage {others[0]} uses the same volume group",
            where=f"storage {name}",
            hint=f"remove it first: slipway storage delete {others[0]}",
            code=ErrorCode.CONFLICT,
        )


def _starts(name: str, storage: Storage) -> list[Command]:
    """Start the autostart VMs that libvirt could not start at boot without this storage."""
    return [
        Command(("virsh", "start", guest.name), may_fail=True)
        for guest in _list_waiting_vms()
        if load_users().is_used_by_vm(name, storage, guest.xml)
    ]


def _list_waiting_vms() -> list[hypervisor.DomainDefinition]:
    if hypervisor.ORDERED_START.exists():
        return []
    return [
        each for each in hypervisor.list_domain_definitions() if each.autostart and not each.active
    ]


def _retries() -> list[Command]:
    """Clear Pacemaker's failures on this node, which would block starts for ten minutes."""
    if not local_daemons.is_cluster_configured() or not Systemd().is_active("pacemaker.service"):
        return []
    return [Command(("crm_resource", "--cleanup", "--node", local_node_name()), may_fail=True)]


def start_autostart_vms() -> None:
    """Start every stopped autostart VM, because libvirt could not start it at boot."""
    waiting = _list_waiting_vms()
    apply_plan(Command(("virsh", "start", guest.name), may_fail=True) for guest in waiting)


def list_backing_paths(name: str, storage: Storage) -> tuple[Path, ...]:
    """Return the directory or devices of an active storage, which can back guests and groups."""
    folder = storage.folder(name)
    if folder is None:
        return tuple(storage.devices())
    is_absent = storage.MOUNTED and (not is_mounted(name) or _needs_forced_unmount(name, storage))
    return () if is_absent else (folder,)


def _needs_forced_unmount(name: str, storage: Storage) -> bool:
    """With SMB, even that waits for a dead server, so the check of the storage's users refuses."""
    return isinstance(storage, Nfs) and reachability.is_dead_share(name)


def disconnect_storage(name: str, storage: Storage, *, dry_run: bool = False) -> Plan:
    """Deactivate the storage. Raises SlipwayError if a guest has a disk on it."""
    users = [
        guest.name
        for guest in hypervisor.list_domain_definitions()
        if load_users().is_used_by_vm(name, storage, guest.xml)
    ]
    if users:
        raise SlipwayError(
            f"these guests have disks on it: {', '.join(users)}",
            where=f"storage {name}",
            hint="move their disks, or remove the guests, first",
            code=ErrorCode.CONFLICT,
        )
    return force_disconnect(name, storage, dry_run=dry_run)


def force_disconnect(name: str, storage: Storage, *, dry_run: bool = False) -> Plan:
    """Undo `connect_storage`, even if guests have disks on the storage."""
    state, first = read_pool_state(name), list[Command]()
    if _needs_forced_unmount(name, storage):
        state, first = replace(state, mounted=False), [plan.plan_forced_unmount(name)]
    if isinstance(storage, SharedLvm):
        others = (each for key, each in registry.load().items() if key != name)
        shares = any(getattr(each, "target", "") == storage.target for each in others)
        state = replace(state, shares_target=shares)
        if not dry_run:
            activation.deactivate_unused()
    return apply_plan([*first, *plan.plan_disconnect(name, storage, state)], dry_run=dry_run)


def connect_all() -> dict[str, str]:
    """Try to connect every inactive storage, and return the error of each that failed."""
    waiting, failed = list_inactive_storages(), {}
    # libvirt activates local pools automatically at boot, without `connect_storage`.
    for name in registry.load().keys() - waiting:
        states.mark_used_since_boot(name)
    for name in waiting:
        try:
            connect_storage(name, registry.load()[name])
        except SlipwayError as error:
            failed[name] = (
                error.message if isinstance(error, StorageUnreachableError) else str(error)
            )
    if len(failed) < len(waiting):
        apply_plan(_retries())
    return failed


def list_inactive_storages() -> tuple[str, ...]:
    """Return the names of the configured storages that are inactive. Raises TransientError."""
    declared = registry.load()
    pools = states.read_storage_states() if declared else {}
    return tuple(
        name
        for name, storage in declared.items()
        if not pools.get(name) or is_unmounted_storage(name, storage)
    )


def read_pool_state(name: str) -> plan.PoolState:
    """Read the state of the storage's pool and mount. Raises TransientError."""
    pools = hypervisor.read_pool_states()
    active = pools.get(name, name in states.list_connected_without_pool())
    return plan.PoolState(name in pools, active, is_mounted(name))
