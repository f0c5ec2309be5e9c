"""Plans what happens to the disks of a running VM."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from functools import partial

from agent.core.command_plan import Command, command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.progress import Meter
from agent.core.wait import poll_until
from agent.guest_model import disks
from agent.guest_model.disks import Bus, Disk
from agent.guest_model.vm import Vm
from agent.guests.vm.definition import VmState
from agent.node import hypervisor
from agent.node.hypervisor import make_vm_argv
from agent.node.qemu_monitor import find_block_node, monitor_argv, parse_reply
from agent.storage.volumes.model import QUERY_SECONDS, Commands, Volume, estimate_image_data

# The time that a guest has to release a disk.
UNPLUG_SECONDS = 60.0


def plan_plug(running: Vm, new: Vm, bus: Bus, target: str) -> Iterator[Command]:
    """Hot-plug a drive of the definition `new`. Undo unplugs it, if the guest releases it."""
    attach = make_vm_argv("attach-device", running.name, "--file", "/dev/stdin", "--live")
    if disks.needs_scsi_controller(running, bus):
        yield Command(attach, input=disks.SCSI_CONTROLLER)
    detach = _unplug_argv(running.name, target)
    yield Command(attach, undo=detach, input=disks.format_disk(new, target), makes=True)


def plan_unplug(name: str, target: str) -> Command:
    """Unplug a disk, and wait for the guest. virsh also succeeds if the guest ignores it."""

    def is_gone() -> bool:
        xml = hypervisor.read_definition(name) if name in hypervisor.list_active_vms() else None
        return xml is None or target not in disks.list_targets(Vm(xml))

    def guard(call: Callable[[], object]) -> None:
        call()
        if not poll_until(bool, is_gone, UNPLUG_SECONDS):
            raise SlipwayError(
                f"the VM {name} has not released {target} within {UNPLUG_SECONDS:g} seconds",
                hint="It may still do so. Unmount the disk or stop the VM, and try again.",
                code=ErrorCode.UNAVAILABLE,
            )

    return Command(_unplug_argv(name, target), guard=guard)


def _unplug_argv(name: str, target: str) -> tuple[str, ...]:
    return make_vm_argv("detach-disk", name, "--target", target, "--live")


def check_same_size(name: str, target: str, volume: Volume, size: int) -> None:
    """Raise SlipwayError unless the volume can have exactly this size, as a mirror requires."""
    if (rounded := volume.round_size(size)) != size:
        raise SlipwayError(
            f"{volume.storage} has no volumes of exactly {size} bytes, as a live copy requires",
            hint=f"Stop the VM, or run: slipway vm disk resize {name} {target} {rounded >> 20}M",
            code=ErrorCode.CONFLICT,
        )


def plan_mirror(
    name: str, target: str, volume: Volume, source: Volume | None = None, size: int = 0
) -> Command:
    """Copy a disk into a new volume, which then receives the VM's writes too.

    The writes are synchronous, so a busy guest cannot outrun the copy, and a pause leaves nothing
    to write. AppArmor would deny that: the end of one copy revokes the access to the others.
    With the disk's `source` and `size`, the space is checked first.
    """
    options = ("--xml", "/dev/stdin", "--reuse-external", "--transient-job", "--synchronous-writes")
    copy = Command(
        make_vm_argv("blockcopy", name, "--path", target, *options, "--wait"),
        undo=plan_abort_mirror(name, target).argv,
        input=disks.format_copy_destination(volume.source),
        meter=Meter(f"Copying {target} of {name}", lambda: _read_progress(name, target)),
    )
    estimate = partial(estimate_image_data, source.image) if source else None
    return volume.destination.guard(copy, size, estimate)


def plan_end_mirror(name: str, target: str, volume: Volume, *, switch: bool) -> Command:
    """Leave the new volume as a complete copy, or switch the VM to it.

    libvirt also ends a job that has failed, or that is not complete, without an error.
    """

    def guard(call: Callable[[], object]) -> None:
        if not disks.is_mirror_ready(_read_running(name), target):
            raise SlipwayError(f"the copy of {target} to {volume} has failed")
        call()
        used = {disk.source for disk in disks.list_disks(_read_running(name))}
        if switch and volume.source not in used:
            raise SlipwayError(f"the VM {name} has not switched to {volume}")

    return Command(_job_argv(name, target, "--pivot" if switch else "--abort"), guard=guard)


def plan_abort_mirror(name: str, target: str) -> Command:
    """End a disk's block copy, if it has one. The VM keeps its current volume."""
    return Command(_job_argv(name, target, "--abort"), may_fail=True)


def _read_running(name: str) -> Vm:
    return Vm(run(make_vm_argv("dumpxml", name), timeout=QUERY_SECONDS).stdout)


def _job_argv(name: str, target: str, option: str) -> tuple[str, ...]:
    return make_vm_argv("blockjob", name, "--path", target, option)


def _read_progress(name: str, target: str) -> tuple[int, int]:
    output = run(_job_argv(name, target, "--raw"), timeout=QUERY_SECONDS).stdout
    if found := re.search(r"cur=(\d+)\s+end=(\d+)", output):
        return int(found[1]), int(found[2])
    raise SlipwayError(f"{target} is not being copied")


def plan_pause(vm: VmState, *, freeze: bool) -> tuple[Commands, Commands]:
    """Return the commands that pause a VM and flush its disks, and those that resume it.

    There are none for a VM that is stopped or paused. freeze: have its guest agent, if it has one,
    make its file systems consistent first.
    """
    name = vm.name
    if not vm.running or not hypervisor.list_active_vms().get(name):
        return (), ()
    resume, thaw = make_vm_argv("resume", name), make_vm_argv("domfsthaw", name)
    before, after = [command(*make_vm_argv("suspend", name), undo=resume)], [Command(resume)]
    if freeze and disks.has_connected_agent(vm.running):
        error = r"error: (.+)"
        step = Command(make_vm_argv("domfsfreeze", name), undo=thaw, may_fail=True, warnings=error)
        before.insert(0, step)
        after.append(Command(thaw, may_fail=True, warnings=error))
    return tuple(before), tuple(after)


def plan_activate(name: str) -> Command:
    """Let QEMU write to its disks. After it has saved or received memory, only resuming does."""
    return _plan_monitor(name, "blockdev-set-active", active=True)


def plan_internal_snapshot(name: str, disk: Disk, label: str, *, delete: bool = False) -> Commands:
    """Create or delete a snapshot inside a qcow2 image that QEMU has open.

    libvirt can do neither without its own metadata, nor without the VM's memory.
    """
    verb = "blockdev-snapshot-delete-internal-sync" if delete else "blockdev-snapshot-internal-sync"
    node = find_block_node(name, disk.alias)["node-name"]
    return plan_activate(name), _plan_monitor(name, verb, device=node, name=label)


def _plan_monitor(domain: str, verb: str, **arguments: object) -> Command:
    argv = monitor_argv(domain, verb, arguments)
    return Command(argv, guard=lambda call: parse_reply(call()))
