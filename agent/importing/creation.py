"""Creates the guest that a source describes. A failure undoes every step."""

from __future__ import annotations

from pathlib import Path

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command
from agent.core.operation import Plan, apply_plan
from agent.guest_model.disks import list_disks
from agent.guest_model.firmware import has_uefi_or_tpm_state
from agent.guest_model.nics import with_ovs_ports
from agent.guest_model.volume_record import update_volume_record
from agent.guests.images.store import read_storage_folders
from agent.guests.networking import disconnect_vm_copy
from agent.guests.numbers.holding import reserving_number
from agent.guests.settings.events import creating
from agent.guests.vm.cloud_init import with_node_name_servers
from agent.guests.vm.definition import plan_new_definition
from agent.guests.vm.disks.ownership import name_disk
from agent.importing import adaptation, domain, firmware
from agent.importing.bundle import Scratch
from agent.importing.container_creation import create_container
from agent.importing.container_source import ContainerSource
from agent.importing.firewall import prepare_firewall
from agent.importing.image_source import Choices, ImageSource
from agent.importing.model import Drive
from agent.importing.request import ImportRequest, ImportResult
from agent.importing.sources import VmSource, derive_name, open_source
from agent.node.guest_lock import lock_guests
from agent.node.hypervisor import VIRSH
from agent.node.ovs import query as ovs
from agent.ownership.names import check_name_free
from agent.storage.volumes.model import Volume
from agent.storage.volumes.query import DEFAULT_STORAGE, read_storages

FALLBACK_SCRATCH_FOLDER = Path("/var/tmp")


def import_file(request: ImportRequest) -> ImportResult:
    """Import the guest in a file. Raises SlipwayError or OSError."""
    folders = read_storage_folders()
    folder = folders.get(request.storage or "") or folders.get(DEFAULT_STORAGE)
    with Scratch(folder or FALLBACK_SCRATCH_FOLDER) as scratch:
        choices = Choices(request.system, request.disk_bus, request.firmware)
        source = open_source(request.file, scratch, choices)
        guest = source.container if isinstance(source, ContainerSource) else source.vm
        guest.name = request.name or guest.name or derive_name(request.file)
        adaptation.assign_identity(guest, is_copy=request.new_identity)
        adaptation.assign_number(guest, request)
        are_bridges = not isinstance(source, ImageSource)
        adaptation.map_networks(guest, request.bridges, are_bridges=are_bridges)
        adaptation.separate_from_original(guest, request)
        if isinstance(source, ContainerSource):
            plan = create_container(source, request.storage, dry_run=request.dry_run)
        else:
            plan = _create_vm(source, request.storage, dry_run=request.dry_run)
    return ImportResult(
        commands=plan.commands,
        kind="container" if isinstance(source, ContainerSource) else "vm",
        name=guest.name,
        left_out=tuple(dict.fromkeys(guest.left_out)),
        warnings=tuple(guest.warnings),
    )


def _create_vm(source: VmSource, storage: str | None, *, dry_run: bool) -> Plan:
    """Create a stopped VM with its disks. Raises SlipwayError or OSError."""
    vm = source.vm
    # Two imports of one source under different names would share the directory of its TPM state.
    with (
        lock_guests({vm.name, vm.uuid}, "guest import", skip=dry_run),
        reserving_number(vm.number or None, "vm", vm.name, ClusterSnapshot(), dry_run=dry_run),
    ):
        check_name_free("vm", vm.name, ClusterSnapshot())
        adaptation.check_identity_unused(vm)
        vm.cloud_init = vm.cloud_init and with_node_name_servers(vm.cloud_init)
        has_kvm, storages = adaptation.adapt_to_hypervisor(vm), read_storages()
        disks: list[tuple[Drive, Volume]] = []
        for target, drive in domain.name_targets(vm):
            if not drive.is_cdrom:
                planned = (volume for _, volume in disks)
                volume = name_disk(storages, storage or DEFAULT_STORAGE, vm.name, target, planned)
                if volume.is_direct:
                    drive.driver.setdefault("cache", "none")
                disks.append((drive, volume))
        definition = domain.render_definition(vm, [x.source for _, x in disks], has_kvm=has_kvm)
        definition = with_ovs_ports(definition, ovs.list_bridges())
        definition = disconnect_vm_copy(definition) if vm.is_disconnected else definition
        definition = definition.with_variables_at(firmware.choose_variables_path(vm))
        # A VM only uses a read-only disk, unless its record names it.
        read_only = (disk.source for disk in list_disks(definition) if disk.read_only)
        definition = update_volume_record(definition, detached=tuple(read_only))
        commands = list(source.plan_disks(disks))
        if has_uefi_or_tpm_state(definition):
            commands.append(firmware.plan_write_state(definition, source.read_state))
        *define, publish = plan_new_definition(definition, ClusterSnapshot())
        autostart = [Command((*VIRSH, "autostart", vm.uuid))] if vm.start_at_boot else []
        with creating(
            "vm", vm.name, None, ClusterSnapshot(), dry_run=dry_run, settings=prepare_firewall(vm)
        ):
            return apply_plan((*commands, *define, *autostart, publish), dry_run=dry_run, undo=True)
