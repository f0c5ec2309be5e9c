"""Reads the VM that a route names, and where its disks are."""

from __future__ import annotations

from agent.api.guests import find_guest
from agent.api.qemu.options import VmParameters
from agent.api.storages.catalogue import list_storages
from agent.guests.vm.configuration import VmConfiguration, VolumeSummary
from agent.guests.vm.model import VmQuery
from agent.guests.vm.operations import read_vm_configuration
from agent.runtime.dispatch.router import call


def read_vm(params: VmParameters) -> VmConfiguration:
    """Return all settings of the VM. Raises ApiError or SlipwayError."""
    guest = find_guest(params.vmid, "vm", params.node)
    return call(read_vm_configuration, VmQuery(name=guest.name))


def list_local_disks(vm: VmConfiguration, node: str, target: str) -> list[VolumeSummary]:
    """Return the attached and detached disks that the target does not share with the VM's node."""
    shared = {each.name for each in list_storages(node) if each.is_shared_with(target)}
    disks = [x for slot, x in vm.next.volumes.items() if vm.next.drives[slot].kind == "disk"]
    return [each for each in (*disks, *vm.detached) if each.storage not in shared]
