"""Looks after the node's storages: their size, their deleted data, and what the node sees."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model.disks import list_disks
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guest_model.vm import Vm
from agent.guests.images.store import close_stored_images
from agent.node import config, hypervisor
from agent.node.guest_lock import GuestBusy, lock_guest
from agent.node.storage import LvmThin
from agent.ownership.disk_dependencies import list_container_disks, resolve_disk_path
from agent.ownership.identity import read_all_definitions
from agent.storage import registry
from agent.storage.drbd.state import list_mirrors
from agent.storage.guest_devices import hide_guest_devices
from agent.storage.management.local import lock_files
from agent.storage.model import Iscsi, Lvm, SharedLvm, secret_id
from agent.storage.partitions import locate_data
from agent.storage.plan import plan_withdraw_secret
from agent.storage.volumes.lvm import LvmFileSystem

# A definition that has none of these has no LUN.
LUN_MARKS = ("'/dev/disk/", "<source pool=")


def reconcile_guest_devices() -> None:
    """Hide the guests' disks from the node. Raises SlipwayError or OSError."""
    node = config.load()
    storages = (node.storage, *node.data_pools.values(), *registry.load().values())
    groups = {x.volume_group for x in storages if isinstance(x, LvmThin | Lvm | SharedLvm)}
    mirrored = [
        str(path)
        for each in list_mirrors().values()
        for path in (*each.physical_volumes, *map(locate_data, each.partitions))
    ]
    groups.update(hypervisor.list_pool_groups())
    hide_guest_devices(set(_list_disk_paths()), groups, mirrored)


def _list_disk_paths() -> Iterator[str]:
    for key, text in read_all_definitions().items():
        if key.startswith("vm-") and any(mark in text for mark in LUN_MARKS):
            sources = (disk.source for disk in list_disks(Vm(text)) if not disk.source.protocol)
            yield from map(resolve_disk_path, map(str, sources))


def reconcile_stored_secrets() -> None:
    """Close what 0.4.0 has left open in the storages. Raises SlipwayError or OSError."""
    withdraw_chap_secrets()
    close_stored_images()


def withdraw_chap_secrets() -> None:
    """Take the secrets of `iscsi` storages back from libvirt. Raises SlipwayError."""
    if not any(isinstance(each, Iscsi) for each in registry.load().values()):
        return
    with lock_files():
        known = run(["virsh", "secret-list"]).stdout
        for name, storage in registry.load().items():
            if isinstance(storage, Iscsi) and secret_id(name) in known:
                run_plan(plan_withdraw_secret(name, storage))


def reconcile_discard() -> None:
    """Have the thin volumes of older containers return their deleted data. Raises SlipwayError."""
    errors = []
    for name, disk in list_container_disks():
        volume = ContainerVolumes(disk.storage)[disk.name_for(name)]
        if isinstance(volume, LvmFileSystem) and volume.needs_discard():
            try:
                with suppress(GuestBusy), lock_guest(name, "trim", timeout=0):
                    run_plan(volume.plan_enable_discard())
            except SlipwayError as error:
                errors.append(f"{name}: {error.message}")
    if errors:
        raise SlipwayError("; ".join(errors))
