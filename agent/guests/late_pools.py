"""Starts the guests of a data pool that was attached after libvirt and LXC had tried them."""

from __future__ import annotations

from pathlib import Path

from agent.core.files import write_atomically
from agent.definitions import query as definitions
from agent.definitions.disk_dependencies import list_container_disks
from agent.definitions.disk_locations import is_storage_used_by_vm
from agent.definitions.keys import make_guest_key
from agent.guests.shutdown import schedule_guest_restart
from agent.node import hypervisor
from agent.node.storage import GuestStorage

WAITING = Path("/run/slipway/late-guests")


def start_guests_on_pool(name: str, pool: GuestStorage, vm_pool: GuestStorage) -> None:
    """Have systemd start the pool's autostart guests. `vm_pool` is the pool as libvirt has it."""
    autostart = definitions.list_autostart_guests() - definitions.list_ha_markers()
    if not autostart:
        return
    vms = (
        make_guest_key("vm", vm.name)
        for vm in hypervisor.list_domain_definitions()
        if is_storage_used_by_vm(name, vm_pool, vm.xml)
    )
    containers = (
        make_guest_key("container", owner)
        for owner, disk in list_container_disks()
        if disk.storage == pool
    )
    for key in autostart & {*vms, *containers}:
        write_atomically(WAITING / key, "")
    schedule_guest_restart(WAITING)
