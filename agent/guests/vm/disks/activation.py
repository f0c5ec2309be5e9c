"""Activates a VM's volumes in shared volume groups. libvirt's hook calls the operations."""

from __future__ import annotations

from agent.core.caller import Role
from agent.core.command_plan import Command
from agent.core.operation import Request, Secret, operation
from agent.guest_model.vm import Vm
from agent.storage import activation


class VmVolumesRequest(Request):
    """Holds a VM's XML, which may contain a console password."""

    xml: Secret


def plan_activate_disks(vm: Vm) -> dict[str, Command]:
    """Plan to activate the VM's volumes until the operation ends, by path."""
    return activation.plan_activate_sources(x.source for x in vm.parts if x.source)


def activate_for_vm(vm: Vm) -> None:
    """Activate the VM's volumes until it stops or leaves. Raises SlipwayError."""
    activation.activate_sources(vm.name, (x.source for x in vm.parts if x.source))


@operation("guest.activate-disks", role=Role.ROOT, changes=True)
def activate_vm_volumes(request: VmVolumesRequest) -> None:
    """Activate the volumes in shared volume groups of a VM that starts or arrives."""
    activate_for_vm(Vm(request.xml.get_secret_value()))


@operation("guest.deactivate-disks", role=Role.ROOT, changes=True)
def deactivate_vm_volumes(request: VmVolumesRequest) -> None:
    """Deactivate the volumes in shared volume groups of a VM that has stopped or left."""
    activation.deactivate_for_vm(Vm(request.xml.get_secret_value()).name)
