"""Reads the VM that a route names."""

from __future__ import annotations

from agent.api.guests import find_guest
from agent.api.qemu.options import VmParameters
from agent.dispatch.router import call
from agent.guests.vms.configuration import VmConfiguration
from agent.guests.vms.model import VmQuery
from agent.guests.vms.operations import read_vm_configuration


def read_vm(params: VmParameters) -> VmConfiguration:
    """Return all settings of the VM. Raises ApiError or SlipwayError."""
    guest = find_guest(params.vmid, "vm", params.node)
    return call(read_vm_configuration, VmQuery(name=guest.name))
