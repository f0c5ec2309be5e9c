"""Plans the clone of a VM: its new volumes, firmware state and definition."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from uuid import uuid4

from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import warn
from agent.guest_model import firmware
from agent.guest_model.cloud_init import as_new_instance
from agent.guest_model.disks import list_disks, with_cache_mode
from agent.guest_model.live import copy_disks_from_running_vm
from agent.guest_model.metadata import read_metadata, with_metadata
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guest_model.port_policy import without_exceptions
from agent.guest_model.restore import replace_drive_sources
from agent.guest_model.volume_record import (
    Link,
    update_volume_record,
    without_volume_record,
)
from agent.guests.vm.definition import VmState, plan_new_definition
from agent.guests.vm.disks import checks, live
from agent.guests.vm.disks.ownership import is_managed, name_disk, relax_format
from agent.guests.vm.firmware import plan_restore_non_disk_data, read_firmware_state
from agent.guests.vm.model import VolumeNaming
from agent.node.hypervisor import choose_vm_identifier
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.model import UnsupportedError, Volume
from agent.storage.volumes.query import DEFAULT_STORAGE, NodeStorages, inspect_existing


@dataclass(frozen=True)
class DiskCopy:
    """A disk of the original, and the clone's volume for it. `size` is in bytes."""

    old: Volume
    new: Volume
    size: int


def choose_volumes(
    vm: VmState,
    name: str,
    storage: str | None,
    storages: NodeStorages,
    naming: VolumeNaming,
    *,
    keeps_format: bool = False,
) -> dict[str, DiskCopy]:
    """Name the clone's volumes, by target. Both VMs use a read-only disk. Raises SlipwayError.

    keeps_format: the copy of a raw file is raw, unless `naming` has a format.
    """
    copies: dict[str, DiskCopy] = {}
    for disk in list_disks(vm.running or vm.stored):
        if not (disk.read_only or disk.is_independent):
            checks.check_plain(disk)
            old = storages.find_volume(disk.source)
            place = storage or (old.storage if is_managed(old) else DEFAULT_STORAGE)
            planned = (each.new for each in copies.values())
            kept = old.format if keeps_format and isinstance(old, FileVolume) else None
            own = naming.model_copy(update={"format": relax_format(naming.format or kept)})
            new = name_disk(storages, place, name, disk.target, planned, own)
            copies[disk.target] = DiskCopy(old, new, inspect_existing(old).size)
    return copies


def plan_volumes(vm: VmState, copies: Mapping[str, DiskCopy], *, linked: bool) -> Iterator[Command]:
    """Create the clone's volumes. Those of a running VM are filled later."""
    for target, each in copies.items():
        if linked and each.new.storage != each.old.storage:
            raise UnsupportedError(
                f"{each.old} cannot have a linked clone, because it is in none of the storages",
                hint="Create a full clone, without --linked.",
            )
        if linked:
            yield from each.new.plan_link(each.old, each.size)
        elif vm.running:
            live.check_same_size(vm.name, target, each.new, each.size)
            yield from each.new.plan_allocate(each.size)
        else:
            yield from each.old.plan_open()
            yield from each.new.plan_fill(each.old.image, each.size, f"Copying {target}")


def plan_live_copy(vm: VmState, copies: Mapping[str, DiskCopy]) -> Iterator[Command]:
    """Copy the disks of a running VM. A short pause ends all copies at the same instant."""
    if vm.running and copies:
        pause, resume = live.plan_pause(vm, freeze=True)
        yield from (
            live.plan_mirror(vm.name, target, x.new, x.old, x.size) for target, x in copies.items()
        )
        yield from pause
        for target, each in copies.items():
            yield live.plan_end_mirror(vm.name, target, each.new, switch=False)
        yield from resume


def plan_definition(
    vm: VmState, name: str, copies: Mapping[str, DiskCopy], description: str | None, *, linked: bool
) -> tuple[Command, ...]:
    """Define the clone, and warn about the parts that it lacks. Raises SlipwayError."""
    old = copy_disks_from_running_vm(vm.stored, vm.running) if vm.running else vm.stored
    verdict = group_devices_by_action(old.parts, GuestOperation.CLONE)
    if verdict.refused:
        domain = choose_vm_identifier(vm.name, old.uuid)
        raise SlipwayError(
            f"the VM {vm.name} cannot be cloned, because it has the "
            + "; ".join(map(str, verdict.refused)),
            hint=f"Two VMs may not be able to share that. Remove it with: virsh edit {domain}",
            code=ErrorCode.CONFLICT,
        )
    independent = {disk.target for disk in list_disks(old) if disk.is_independent}
    omitted = (*verdict.omitted, *(x for x in old.parts if x.source and x.name in independent))
    for part in omitted:
        warn(f"left out of the clone: {part}")
    sources = {target: each.new.source for target, each in copies.items()}
    new = replace_drive_sources(without_volume_record(old.without(omitted)), sources)
    for target in (target for target, each in copies.items() if not each.new.is_direct):
        new = with_cache_mode(new, target, direct=False)
    new = without_exceptions(as_new_instance(new.as_clone(name, str(uuid4()))))
    new = new.with_variables_at(firmware.get_default_nvram_path(new.uuid))
    ordinary = read_metadata(new).for_clone()
    if description is not None:
        ordinary = ordinary.model_copy(update={"description": description})
    on_servers = [each for each in copies.values() if linked and each.new.source.protocol]
    links = tuple(Link(disk=each.new.source, base=each.old.source) for each in on_servers)
    new = update_volume_record(with_metadata(new, ordinary), links=links)
    return *plan_restore_non_disk_data(new, read_firmware_state(vm), {}), *plan_new_definition(
        new, vm.cluster
    )
