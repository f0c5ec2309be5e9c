"""Renames a stopped VM. Its UUID, MAC addresses and volumes stay."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from agent.core.command_plan import Command, command
from agent.core.file_calls import delete_files
from agent.core.library_call import LibraryCall
from agent.guest_model import firmware
from agent.guests.vm.definition import (
    VmState,
    make_identity_check,
    plan_definition_change,
    plan_publish,
)
from agent.guests.vm.power import require_stopped
from agent.guests.vm.removal import find_own_variables
from agent.node import hypervisor
from agent.node.vm_calls import call_libvirt
from agent.ownership.keys import make_guest_key


def plan_local_rename(vm: VmState, new: str) -> tuple[Command, ...]:
    """Plan to rename a VM once it has left HA. Raises SlipwayError."""
    require_stopped(vm)
    uuid, keys = vm.stored.uuid, (vm.key, make_guest_key("vm", new))
    mine = make_identity_check(new, uuid)
    rename = Command(_rename(uuid, new), undo=_rename(uuid, vm.name), makes=True, mine=mine)
    move, forget = _plan_move_variables(vm)
    return *move, rename, plan_publish(keys, vm.cluster), *forget


def _rename(uuid: str, name: str) -> LibraryCall:
    argv = (*hypervisor.VIRSH, "domrename", "--domain", uuid, "--new-name", name)
    return call_libvirt(argv, lambda connection: connection.lookupByUUIDString(uuid).rename(name))


def _plan_move_variables(vm: VmState) -> tuple[Sequence[Command], Sequence[Command]]:
    """libvirt would give the file with the old name to the next VM of that name."""
    old, new = map(firmware.get_default_nvram_path, (vm.name, vm.stored.uuid))
    # libvirt's own snapshots and saved memory name the old file.
    is_named = not vm.resource and hypervisor.list_vm_snapshots_and_saved_state(vm.name)
    if is_named or find_own_variables(vm.stored) != old:
        return (), ()
    # Under HA, the file may arrive only when the plan runs.
    copy = replace(
        command("cp", "--preserve", old, new), guard=lambda step: old.exists() and step()
    )
    outside_ha = replace(vm, resource="")
    store, _publish = plan_definition_change(outside_ha, lambda each: each.with_variables_at(new))
    return (copy, command("sync", "--file-system", old.parent), store), (
        Command(delete_files(old)),
    )
