"""The conditions under which a VM's volumes may change. Each check raises SlipwayError."""

from __future__ import annotations

from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.disks import Disk
from agent.guest_model.volume_record import read_volume_record
from agent.guests.vm.definition import VmState
from agent.ha.model import build_ha_status, parse_ha_resources
from agent.node import hypervisor
from agent.storage.volumes.model import UnsupportedError, Volume


def check_settled(vm: VmState, *, libvirt_snapshots: bool = False) -> None:
    """Refuse a VM that may start automatically, or whose disks must match libvirt's state.

    libvirt_snapshots: accept a VM with snapshots or checkpoints from virsh or Cockpit.
    """
    if vm.resource and not vm.running:
        check_stays_stopped(vm)
        return
    for state in hypervisor.list_vm_snapshots_and_saved_state(vm.name):
        if state == hypervisor.SAVED_MEMORY:
            hint = f"Start it first: slipway vm start {vm.name}"
        elif libvirt_snapshots:
            continue
        else:
            hint = "Delete that first, in Cockpit or with virsh snapshot-delete."
        raise SlipwayError(
            f"libvirt keeps state of the VM {vm.name}: {state}", hint=hint, code=ErrorCode.CONFLICT
        )


def is_stopped_by_ha(vm: VmState) -> bool:
    """Return whether Pacemaker has stopped an HA-managed VM, and will not start it."""
    resource = parse_ha_resources(vm.cluster.configuration)[vm.key]
    (seen,) = build_ha_status({vm.key: resource}, vm.cluster.status)
    return seen.wanted == "stopped" and seen.state == "stopped" and not seen.node


def check_stays_stopped(vm: VmState) -> None:
    """Refuse an HA-managed VM that does not run here, but that Pacemaker may start anywhere."""
    if vm.resource and not vm.running and not is_stopped_by_ha(vm):
        raise SlipwayError(
            f"the VM {vm.name} does not run here, but Pacemaker may start it at any time",
            hint=f"Wait until it runs, or stop it: slipway vm stop {vm.name}",
            code=ErrorCode.CONFLICT,
        )


def check_in_no_snapshot(vm: VmState, volume: Volume) -> None:
    """Refuse a volume that a snapshot of the VM needs."""
    names = [
        snapshot.name
        for snapshot in read_volume_record(vm.stored).snapshots
        if any(map(volume.is_at, snapshot.disks))
    ]
    if names:
        raise SlipwayError(
            f"{volume} is part of these snapshots: {', '.join(names)}",
            hint=f"Delete them first: slipway vm snapshot {vm.name} {names[-1]} --remove",
            code=ErrorCode.CONFLICT,
        )


def check_plain(disk: Disk) -> None:
    """Refuse a disk that cannot be copied or changed as its source alone."""
    if disk.layer:
        raise UnsupportedError(
            f"the disk {disk.target} is {disk.layer}, which Slipway does not support",
            hint="Use virsh and qemu-img for this disk.",
        )
    if disk.mirror:
        raise SlipwayError(
            f"the disk {disk.target} is being copied to {disk.mirror}",
            hint=f"If that was interrupted, run: virsh blockjob NAME {disk.target} --abort",
            code=ErrorCode.CONFLICT,
        )


def check_rollback_finished(vm: VmState) -> None:
    """Refuse a VM whose disks may be from different times."""
    if name := read_volume_record(vm.stored).rolling_back:
        raise SlipwayError(
            f"the rollback of the VM {vm.name} was interrupted",
            hint=f"To complete it, run: slipway vm rollback {vm.name} {name}",
            code=ErrorCode.CONFLICT,
        )
