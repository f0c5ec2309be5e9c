"""Checks and prepares the start of an HA-managed VM. As part of a hook, it never calls libvirt."""

from __future__ import annotations

import glob
from collections.abc import Iterator, Mapping
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.guest_model import firmware
from agent.guest_model.images import read_backing_chain
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.node.hypervisor import choose_vm_identifier
from agent.ownership.firmware_sharing import check_firmware_up_to_date
from agent.ownership.firmware_state import FirmwareState


def prepare_firmware_for_start(vm: Vm, own: str, owner: str, texts: Mapping[str, str]) -> None:
    """Give the VM its newest firmware state. Raises SlipwayError if a start here would do harm.

    owner: the node that the VM belongs to so far.
    """
    # `ha add` refuses such a VM, but it may be HA-managed already.
    if owner != own and (devices := vm.parts_of(DeviceKind.HOST_DEVICE)):
        raise SlipwayError(
            f"the VM {vm.name} cannot start on {own}, because it uses devices of {owner}: "
            + "; ".join(map(str, devices)),
            hint=f"run `slipway ha remove {vm.name}`, and remove the devices before adding it",
        )
    for disk in vm.parts_of(DeviceKind.DISK):
        for overlay in _newer_overlays(Path(disk.source.path if disk.source else "")):
            domain = choose_vm_identifier(vm.name, vm.uuid)
            raise SlipwayError(
                f"the VM {vm.name} would lose data: {overlay} is based on its {disk} and is newer",
                hint=f"if the VM wrote to that file last, run `slipway ha remove {vm.name}` and "
                f"make it the disk with `virsh edit {domain}`; otherwise move the file away",
            )
    if firmware.has_uefi_or_tpm_state(vm):
        state = FirmwareState(vm, own)
        check_firmware_up_to_date(state, texts)
        state.install()


def _newer_overlays(disk: Path) -> Iterator[Path]:
    """Find an external snapshot that a node took just before it failed, and could not record.

    libvirt and Cockpit name an overlay after its base, with another ending.
    """
    if not disk.is_file():
        return
    for path in sorted(disk.parent.glob(f"{glob.escape(disk.stem)}[._-]*")):
        if path.is_file() and path.stat().st_mtime_ns > disk.stat().st_mtime_ns:
            if str(disk) in (source.path for source in read_backing_chain(str(path), "qcow2")):
                yield path
