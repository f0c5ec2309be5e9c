"""Reads and replaces a VM's UEFI variables and TPM state, which HA copies between members."""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.guest_model import firmware
from agent.guest_model.vm import Vm
from agent.guests.definitions.firmware_sharing import parse_announced_version
from agent.guests.definitions.firmware_state import FirmwareState
from agent.guests.vms.definition import VmState


def read_firmware_state(vm: VmState) -> dict[str, bytes]:
    """Return the VM's current state. Raises SlipwayError, OSError."""
    state = firmware.read_state(vm.stored)
    if vm.resource and not vm.running:
        # This node may own a VM that last ran on a member that was removed.
        own = local_node_name()
        if (newest := FirmwareState(vm.stored, own).newest()) and newest.node != own:
            state |= newest.read()
    return state


def replace_firmware_state(vm: VmState, definition: Vm, state: Mapping[str, bytes]) -> None:
    """Replace the state of a stopped VM, whose definition is now this one.

    The next synchronization sends an HA-managed VM's state. Raises SlipwayError, OSError.
    """
    firmware.write_state(definition, state)
    if vm.resource and state:
        announced = parse_announced_version(Cib().texts(), vm.key)
        FirmwareState(definition, local_node_name()).begin(announced)
