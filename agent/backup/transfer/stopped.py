"""Presents the disks of a stopped VM. No bitmap tracks them, so all their data is read."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from agent.backup import local_guests
from agent.backup.transfer.segments import SegmentedDisk, stamp_all
from agent.core.command_plan import run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.disks import SOURCE_LAYERS, list_disks
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.model import Volume
from agent.storage.volumes.nbd import open_image
from agent.storage.volumes.query import inspect_existing, read_storages

# libvirt appends to a VM's log at each start.
LOG_DIR = Path("/var/log/libvirt/qemu")


def find_volumes(vm: Vm, targets: list[str]) -> dict[str, Volume]:
    """Return the volumes of these disks. Raises SlipwayError if one cannot be read."""
    storages, volumes = read_storages(), {}
    for disk in (each for each in list_disks(vm) if each.target in targets):
        if disk.layer in SOURCE_LAYERS.values():
            raise SlipwayError(
                f"the disk {disk.target} is {disk.layer}, so only the running VM can read it",
                hint="Start the VM, and run the backup again.",
            )
        volumes[disk.target] = storages.find_volume(disk.source)
    return volumes


def watch_for_start(name: str, volumes: dict[str, Volume], *, known: bool) -> Callable[[], None]:
    """Return a function that raises SlipwayError if the VM has started since this call.

    A lock on the disks would make the start fail, and the VM is more important than its backup.
    `known` is whether libvirt knows the VM; if not, it is HA-managed and can start on any member.
    """
    files = [str(each.path) for each in volumes.values() if isinstance(each, FileVolume)]
    log = LOG_DIR / f"{name}.log"

    def read_marker() -> object:
        elsewhere = None if known else local_guests.read_vm_start_marker(name, files)
        return elsewhere, log.stat().st_mtime_ns if log.exists() else None

    def check() -> None:
        if name in hypervisor.list_active_vms() or read_marker() != before:
            raise SlipwayError(
                f"{name} has started during the backup",
                hint="run the backup again",
                code=ErrorCode.CONFLICT,
            )

    before = read_marker()
    check()
    return check


@contextmanager
def open_stopped_disks(
    volumes: dict[str, Volume], stamp: int
) -> Iterator[dict[str, SegmentedDisk]]:
    """Yield the disks by target. Raises SlipwayError."""
    with ExitStack() as stack:
        disks = {}
        for target, volume in volumes.items():
            run_plan(volume.plan_open())
            inspect_existing(volume)
            disks[target] = stamp_all(stack.enter_context(open_image(volume.image)), stamp)
        yield disks
