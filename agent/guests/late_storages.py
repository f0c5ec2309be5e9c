"""Starts the guests of a storage that became available after libvirt and LXC had tried them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress

from agent.core.errors import SlipwayError
from agent.core.progress import warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.disk_locations import is_storage_used_by_vm
from agent.guest_model.lxc import query as containers
from agent.guest_model.lxc.model import ContainerStorage
from agent.guests.shutdown import schedule_guest_start
from agent.node import hypervisor
from agent.node.storage import GuestStorage
from agent.ownership import query as definitions
from agent.ownership.keys import make_guest_key
from agent.storage.model import Storage


def start_guests_on_pool(name: str, pool: GuestStorage, vm_pool: GuestStorage) -> None:
    """Have systemd start a data pool's autostart guests. libvirt knows it as `vm_pool`."""
    vms = (
        make_guest_key("vm", vm.name)
        for vm in hypervisor.list_domain_definitions()
        if vm.autostart and is_storage_used_by_vm(name, vm_pool, vm.xml)
    )
    _schedule([*vms, *_list_autostart_containers(pool)])


def start_containers_on_storage(name: str, storage: Storage) -> None:
    """Have systemd start the autostart containers of a storage."""
    recorded = containers.describe_storage(name, storage)
    if recorded is None:
        return
    try:
        _schedule(_list_autostart_containers(recorded))
    except (SlipwayError, OSError) as error:
        # The storage is connected nevertheless.
        warn(f"the autostart containers on the storage {name} were not started: {error}")


def _list_autostart_containers(storage: ContainerStorage) -> Iterator[str]:
    for name in containers.list_containers():
        # One damaged container must not keep the others off.
        with suppress(SlipwayError, OSError, UnicodeError):
            text = containers.read_configuration(name)
            disks = containers.find_metadata(name, text).disks
            if ContainerConfig(text).starts_at_boot and any(x.storage == storage for x in disks):
                yield make_guest_key("container", name)


def _schedule(keys: Iterable[str]) -> None:
    schedule_guest_start(set(keys) - definitions.list_ha_markers())
