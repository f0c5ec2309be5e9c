"""Connect and disconnect storages: read the node's state, plan, and execute the plan."""

from __future__ import annotations

from pathlib import Path

from agent.cluster import local
from agent.cluster.names import own_name
from agent.core.commands import Command, execute
from agent.core.errors import SlipwayError
from agent.node import hypervisor
from agent.node.storage import MOUNTS, LvmThin
from agent.node.systemd import Systemd
from agent.storages import plan, reach, registry
from agent.storages.images import Images
from agent.storages.model import Storage, where
from agent.storages.mounts import is_bare, is_mounted
from agent.storages.users import is_used_by


class NotThere(SlipwayError):
    """No server of the storage is reachable."""


def connect(name: str, storage: Storage, *, explain: bool = False) -> None:
    """Activate the storage, and start the autostart VMs that have disks on it.

    Raises NotThere, SlipwayError.
    """
    server = reach.answering(storage)
    if server is None:
        raise NotThere(f"no server of {where(storage)} answers", where=f"storage {name}")
    if isinstance(storage, LvmThin):
        execute(Images(MOUNTS / name, storage).commands(), explain=explain)
    state = state_of(name)
    was_used = state.active and not is_bare(name, storage)
    execute(plan.connect(name, storage, state, server), explain=explain)
    if not was_used:
        execute(_starts(name, storage), explain=explain)


def _starts(name: str, storage: Storage) -> list[Command]:
    """Start the autostart VMs that libvirt could not start at boot without this storage."""
    return [
        Command(("virsh", "start", guest.name), may_fail=True)
        for guest in hypervisor.guests()
        if guest.autostart and not guest.active and is_used_by(name, storage, guest.xml)
    ]


def _retries() -> list[Command]:
    """Clear Pacemaker's failures on this node, which would block starts for ten minutes."""
    if not local.configured() or not Systemd().is_active("pacemaker.service"):
        return []
    return [Command(("crm_resource", "--cleanup", "--node", own_name()), may_fail=True)]


def start_guests() -> None:
    """Start every stopped autostart VM, because libvirt could not start it at boot."""
    waiting = [guest for guest in hypervisor.guests() if guest.autostart and not guest.active]
    execute(Command(("virsh", "start", guest.name), may_fail=True) for guest in waiting)


def places(name: str, storage: Storage) -> tuple[Path, ...]:
    """Return the directory or devices of an active storage, which can back guests and groups."""
    folder = storage.folder(name)
    if folder is None:
        return tuple(storage.devices())
    return () if storage.MOUNTED and not is_mounted(name) else (folder,)


def disconnect(name: str, storage: Storage, *, explain: bool = False) -> None:
    """Deactivate the storage. Raises SlipwayError if a guest has a disk on it."""
    users = [guest.name for guest in hypervisor.guests() if is_used_by(name, storage, guest.xml)]
    if users:
        raise SlipwayError(
            f"these guests have disks on it: {', '.join(users)}",
            where=f"storage {name}",
            hint="move their disks, or remove the guests, first",
        )
    take_back(name, storage, explain=explain)


def take_back(name: str, storage: Storage, *, explain: bool = False) -> None:
    """Undo `connect`, even if guests have disks on the storage."""
    execute(plan.disconnect(name, storage, state_of(name)), explain=explain)


def connect_all() -> dict[str, str]:
    """Try to connect every inactive storage, and return the error of each that failed."""
    waiting, failed = unused(), {}
    for name in waiting:
        try:
            connect(name, registry.load()[name])
        except SlipwayError as error:
            failed[name] = error.message if isinstance(error, NotThere) else str(error)
    if len(failed) < len(waiting):
        execute(_retries())
    return failed


def unused() -> tuple[str, ...]:
    """Return the names of the configured storages that are inactive. Raises Retry."""
    declared = registry.load()
    pools = hypervisor.pools() if declared else {}
    return tuple(
        name for name, storage in declared.items() if not pools.get(name) or is_bare(name, storage)
    )


def state_of(name: str) -> plan.PoolState:
    """Read the state of the storage's pool and mount. Raises Retry."""
    pools = hypervisor.pools()
    return plan.PoolState(name in pools, pools.get(name, False), is_mounted(name))
