"""Reads and replaces a VM's UEFI variables and TPM state, which HA copies between members."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.core.command_plan import Command, plan_create_with_undo, plan_write_secret
from agent.guest_model import firmware
from agent.guest_model.vm import Vm
from agent.guests.vm.definition import VmState
from agent.ownership.firmware_sharing import parse_announced_version
from agent.ownership.firmware_state import FirmwareState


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
        vm.cluster.refresh()
        announced = parse_announced_version(vm.cluster.texts(), vm.key)
        FirmwareState(definition, local_node_name()).begin(announced)


def plan_restore_non_disk_data(
    vm: Vm, state: Mapping[str, bytes], copies: Mapping[Path, Path]
) -> Iterator[Command]:
    """Plan to write a restored VM's files. `copies` maps each new file to its saved file."""
    for new, saved in copies.items():
        yield plan_create_with_undo("cp", "--update=none-fail", saved, new, undo=("rm", new))
    for name, path in firmware.state_files(vm).items():
        if name in state:
            # State that a deleted VM left behind does not match the restored disks.
            yield plan_write_secret(path, state[name])
