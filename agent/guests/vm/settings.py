"""Changes the settings and NICs of an existing VM."""

from __future__ import annotations

import secrets

from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.progress import report_note
from agent.guest_model import firmware
from agent.guest_model.cd_drives import with_isos
from agent.guest_model.cloud_init import read_cloud_init
from agent.guest_model.device_change import DeviceChange, with_devices
from agent.guest_model.devices import read_devices
from agent.guest_model.document import get_attribute
from agent.guest_model.drives import with_boot_order
from agent.guest_model.hardware_change import HardwareChange, with_hardware
from agent.guest_model.lxc.query import list_bridges
from agent.guest_model.nics import (
    choose_nic_name,
    find_nic,
    is_on_bridge,
    list_interfaces,
    list_nics,
    read_tag,
    with_nic,
    with_ovs_ports,
)
from agent.guest_model.vm import Vm
from agent.guests.images.lookup import find_iso
from agent.guests.networking import DEFAULT_BRIDGE, check_new_tag, check_trunks, provide_vlan
from agent.guests.vm import capabilities, cloud_init
from agent.guests.vm.definition import Edit, VmState, plan_definition_change, read_vm
from agent.guests.vm.drives import prepare_drives_edit
from agent.guests.vm.host_devices import check_new_devices, with_local_addresses
from agent.guests.vm.live import plan_live_changes
from agent.guests.vm.model import NicSettings, SetRequest
from agent.guests.vm.pending import list_pending_changes
from agent.ha.query import check_still_fails_over
from agent.network.baseline.enforcement import update_ports
from agent.network.baseline.query import list_running_vm_ports
from agent.network.firewall.bridges import check_filterable
from agent.node.ovs import query as ovs
from agent.node.vm_calls import call_vm


def prepare_edit(request: SetRequest, vm: Vm) -> Edit:
    """Check a request against this node, and return its change of the definition."""
    hardware, devices = request.hardware, _prepare_devices(request.devices, vm)
    kind = with_devices(vm, devices).root.get("type", "kvm")
    if kind != "kvm" and hardware.cpu == "host-passthrough":
        # This is the nearest equivalent for an emulated CPU.
        hardware = hardware.model_copy(update={"cpu": "maximum"})
    capabilities.check_hardware(hardware, kind)
    check_new_devices(hardware, vm)
    is_common = hardware.cpu == capabilities.CLUSTER_CPU
    cpu = capabilities.compute_cluster_cpu(kind) if is_common else ""
    flag = capabilities.find_nesting_flag() if hardware.nested else ""
    isos = None if request.isos is None else [find_iso(each) for each in request.isos]
    values = cloud_init.prepare_values(request.cloud_init, read_cloud_init(vm))
    if request.nic.addresses is not None and request.cloud_init.enabled is None:
        values["enabled"] = True
    first = next((nic.name for nic in list_nics(vm)), "net0")
    edit_nic = prepare_nic_edit(vm, first, request.nic) if request.nic != NicSettings() else None
    nic_edits = [_prepare_named_nic(vm, *each) for each in request.nics.items()]
    edit_drives = prepare_drives_edit(request.drives)

    def edit(definition: Vm) -> Vm:
        definition = request.apply_metadata(definition)
        if hardware != HardwareChange():
            definition = with_hardware(definition, hardware, cpu, flag)
        if hardware.pci:
            definition = with_local_addresses(definition)
        definition = definition if isos is None else with_isos(definition, isos)
        definition = with_devices(definition, devices)
        for step in (*nic_edits, edit_drives):
            definition = step(definition)
        definition = cloud_init.with_values(definition, values)
        for name, addresses in (request.cloud_init.networks or {}).items():
            definition = cloud_init.with_addresses(definition, name, addresses)
        if request.boot_order is not None:
            definition = with_boot_order(definition, request.boot_order)
        return edit_nic(definition) if edit_nic else definition

    return edit


def _prepare_devices(change: DeviceChange, vm: Vm) -> DeviceChange:
    if change == DeviceChange():
        return change
    before = read_devices(vm)
    if change.cpu_flags:
        capabilities.check_cpu_flags(change.cpu_flags)
    if change.kvm and not before.kvm:
        capabilities.require_kvm()
    has_variables = firmware.VARIABLES in firmware.read_state(vm)
    if has_variables and change.secure_boot not in (None, before.secure_boot):
        raise SlipwayError(
            f"the VM {vm.name} already has UEFI variables, so Secure Boot cannot be changed",
            hint="Change it in the setup menu of the VM's firmware.",
            code=ErrorCode.CONFLICT,
        )
    if change.chipset and change.chipset != before.chipset and not change.machine_version:
        # libvirt would choose the version again at each start of an HA-managed VM.
        version = capabilities.find_machine_version(change.chipset)
        return change.model_copy(update={"machine_version": version})
    return change


def _prepare_named_nic(vm: Vm, name: str, settings: NicSettings | None) -> Edit:
    if settings is None:
        return lambda definition: with_nic(definition, name, None)
    if any(nic.name == name for nic in list_nics(vm)):
        return prepare_nic_edit(vm, name, settings)
    models = [nic.model for nic in list_nics(vm)]
    defaults = {
        "mac": "52:54:00:" + secrets.token_bytes(3).hex(":"),
        "bridge": DEFAULT_BRIDGE,
        "model": next(filter(None, models), "virtio"),
    }
    settings = settings.model_copy(update=defaults | settings.model_dump(exclude_none=True))
    return prepare_nic_edit(with_nic(vm, name, settings), name, settings)


def prepare_nic_edit(vm: Vm, name: str, settings: NicSettings) -> Edit:
    """Check new settings of an existing NIC, and return their change of the definition."""
    before = find_nic(vm, name)
    vlan = before.vlan if settings.vlan is None else settings.vlan
    if settings.bridge:
        check_filterable(vm.name, settings.bridge)
    if any(nic.mac == settings.mac and nic.name != name for nic in list_nics(vm)):
        raise SlipwayError(
            f"another NIC of the VM has the MAC address {settings.mac}",
            code=ErrorCode.CONFLICT,
            field="mac",
        )
    trunks = before.trunks if settings.trunks is None else settings.trunks
    if settings.bridge or (settings.vlan is not None and before.bridge in list_bridges()):
        check_new_tag(settings.bridge or before.bridge, vlan, trunks)
        bridge, tag = provide_vlan(settings.bridge or before.bridge, vlan)
        # Further tags that another tool has given the NIC stay, unless its VLAN is set.
        is_kept = settings.vlan is None and tag == read_tag(list_interfaces(vm.root)[name])
        settings = settings.model_copy(update={"bridge": bridge, "vlan": None if is_kept else tag})
    source = get_attribute(list_interfaces(vm.root)[name], "source", "bridge")
    check_trunks(settings.bridge or source, trunks)
    ovs_bridges = ovs.list_bridges()

    def edit(definition: Vm) -> Vm:
        change = settings
        if settings.bridge in ovs_bridges and is_on_bridge(definition, name, settings.bridge):
            # Setting the bridge would discard the port's ID and profile.
            change = settings.model_copy(update={"bridge": None})
        definition = with_ovs_ports(with_nic(definition, name, change), ovs_bridges)
        return cloud_init.with_addresses(definition, name, settings)

    return edit


def set_vm(vm: VmState, request: SetRequest) -> Plan:
    """Change a VM's settings."""
    if request.revision not in ("", vm.revision):
        raise SlipwayError(
            f"the VM {vm.name} was changed after its settings were read", code=ErrorCode.CONFLICT
        )
    if request.start_at_boot is not None and vm.resource:
        raise SlipwayError(
            f"the VM {vm.name} is HA-managed, so Pacemaker decides when it starts",
            hint=f"Use `slipway vm start {vm.name}` and `slipway vm stop {vm.name}`.",
            code=ErrorCode.CONFLICT,
        )
    last = (
        () if request.start_at_boot is None else (plan_autostart(vm.name, request.start_at_boot),)
    )
    resize = bool(request.hardware.memory_bytes or request.hardware.balloon_bytes)
    edit = prepare_edit(request, vm.stored)
    return _change(vm, edit, *last, resize=resize, dry_run=request.dry_run)


def plan_autostart(name: str, enabled: bool) -> Command:
    """Plan to set whether a VM starts when its node boots."""
    options = () if enabled else ("--disable",)
    return Command(call_vm("autostart", name, *options, function=lambda x: x.setAutostart(enabled)))


def add_nic(vm: VmState, settings: NicSettings, *, dry_run: bool) -> Plan:
    """Add a NIC, of the same model as the VM's first one."""
    edit = _prepare_named_nic(vm.stored, choose_nic_name(vm.stored), settings)
    return _change(vm, edit, dry_run=dry_run)


def set_nic(vm: VmState, name: str, settings: NicSettings, *, dry_run: bool) -> Plan:
    """Change a NIC."""
    return _change(vm, prepare_nic_edit(vm.stored, name, settings), dry_run=dry_run)


def remove_nic(vm: VmState, name: str, *, dry_run: bool) -> Plan:
    """Remove a NIC."""
    find_nic(vm.stored, name)

    def edit(definition: Vm) -> Vm:
        return cloud_init.with_addresses(with_nic(definition, name, None), name, None)

    return _change(vm, edit, dry_run=dry_run)


def _change(vm: VmState, edit: Edit, *last: Command, resize: bool = False, dry_run: bool) -> Plan:
    """The definition changes first, so that libvirt checks it before the running VM changes."""
    new = edit(vm.stored)
    if vm.resource:
        check_still_fails_over(vm.name, vm.stored.parts, new.parts)
    live = plan_live_changes(vm.running, vm.stored, new, resize=resize) if vm.running else ()
    commands = (*plan_definition_change(vm, edit), *live, *last)
    plan = apply_plan(commands, dry_run=dry_run, undo=True)
    if live and not dry_run:
        update_ports(list_running_vm_ports(vm.name))
    if (
        vm.running
        and not dry_run
        and (pending := list_pending_changes(read_vm(vm.name, vm.cluster)))
    ):
        report_note(
            f"These changes wait for a restart: {', '.join(each.setting for each in pending)}. "
            f"To apply them, run: slipway vm reboot {vm.name}"
        )
    return plan
