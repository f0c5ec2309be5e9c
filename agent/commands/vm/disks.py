"""`slipway vm disk` and `slipway vm cdrom`."""

from __future__ import annotations

import argparse

from agent.commands.calls import add_no_wait_option, call_change, call_operation
from agent.commands.output import (
    print_json,
)
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.commands.request_options import add_request_options, read_request, read_values
from agent.commands.vm.common import add_vm_arguments, select_vm
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.sizes import format_bytes, parse_size
from agent.guest_model.drives import DriveOptions
from agent.guests.vm.disks import model, operations
from agent.guests.vm.model import SetRequest, VmQuery
from agent.guests.vm.operations import change_vm_settings, read_vm_configuration
from agent.storage.volumes.model import MIB


def add_parsers(commands: Subcommands) -> None:
    """Add `disk` and its subcommands."""
    actions = add_command_group(
        commands,
        "disk",
        "manage the disks of a VM",
        "Manage the disks of a running, stopped or HA-managed VM.",
        "slipway vm disk list web",
    )
    parser = add_command(
        actions,
        "list",
        "list the disks of a VM",
        "List the disks of a VM, including detached ones.",
        "slipway vm disk list web",
    )
    parser.add_argument("name", metavar="NAME", help="name of the VM")
    add_json_option(parser)
    set_handler(parser, list_disks)
    _add_attaching(actions)
    _add_changing(actions)
    _add_removing(actions)

    parser = add_command(
        commands,
        "cdrom",
        "add, change or remove one CD drive",
        "Change the CD drive in a slot. `slipway vm set --iso` replaces the media of all drives.",
        "slipway vm cdrom web sata2 --iso local:drivers.iso",
    )
    add_vm_arguments(parser)
    parser.add_argument("slot", metavar="SLOT", help="its place, such as sata2")
    choice = parser.add_mutually_exclusive_group(required=True)
    choice.add_argument("--iso", metavar="STORAGE:NAME", help="its medium, or none")
    choice.add_argument("--cloud-init", action="store_true", help="use it for cloud-init's seed")
    choice.add_argument("--remove", action="store_true", help="remove the drive")
    set_handler(parser, change_cd_drive, report="Changed drive {slot} of VM {name}.")


def _add_attaching(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "add",
        "add a new disk",
        "Create a disk and attach it, also while the VM runs.",
        "slipway vm disk add web 50G --storage nas",
    )
    add_vm_arguments(parser)
    parser.add_argument("size", metavar="SIZE", help="size, such as 50G")
    add_request_options(parser, model.AddRequest)
    add_no_wait_option(parser)
    set_handler(parser, add_disk, report="Added a disk to VM {name}.")

    parser = add_command(
        actions,
        "attach",
        "attach an existing volume or LUN",
        "Attach a detached disk, or a volume or LUN that no guest uses.",
        "slipway vm disk attach web local/web-vdb.qcow2",
        "slipway vm disk attach web san/unit:0:0:1",
    )
    add_vm_arguments(parser)
    parser.add_argument("volume", metavar="VOLUME", help="STORAGE/NAME; see virsh vol-list STORAGE")
    add_request_options(parser, model.AttachRequest)
    set_handler(parser, attach_disk, report="Attached {volume} to VM {name}.")

    parser = add_command(
        actions,
        "reassign",
        "give a detached disk to another VM",
        "Attach a detached disk to another VM of the same node, to which it then belongs.",
        "slipway vm disk reassign web local/web-vdb.qcow2 db",
    )
    add_vm_arguments(parser)
    parser.add_argument("volume", metavar="VOLUME", help="the volume, as the list shows it")
    parser.add_argument("to", metavar="NEW_VM", help="the VM that gets the disk")
    add_request_options(parser, model.ReassignRequest)
    set_handler(parser, reassign_disk, report="Gave {volume} to VM {to}.")


def _add_changing(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "resize",
        "enlarge a disk",
        "Enlarge a disk, also while the VM runs. The guest must then enlarge its file system.",
        "slipway vm disk resize web vda +10G",
    )
    _add_disk_arguments(parser)
    parser.add_argument("size", metavar="SIZE", help="new size, such as 50G; or +10G to add")
    set_handler(parser, resize_disk, report="Resized {disk} of VM {name}.")

    parser = add_command(
        actions,
        "move",
        "move a disk to another storage",
        "Copy a disk to another storage, also while the VM runs, and delete the old volume.",
        "slipway vm disk move web vda nas",
    )
    _add_disk_arguments(parser)
    parser.add_argument("storage", metavar="STORAGE", help="the new storage")
    add_request_options(parser, model.MoveRequest)
    set_handler(parser, move_disk, report="Moved {disk} of VM {name} to {storage}.")

    parser = add_command(
        actions,
        "set",
        "change the options of a disk",
        "Change how the VM sees a disk, from its next start, or whether backups contain the disk. "
        "A restored VM lacks an excluded disk.",
        "slipway vm disk set web vda --cache writeback --ssd --limits total_iops_sec=500",
        "slipway vm disk set web vdb --no-backup",
    )
    add_vm_arguments(parser)
    parser.add_argument("disk", metavar="DISK", help="the disk's target, such as vdb")
    add_request_options(parser, DriveOptions)
    parser.set_defaults(reject=parser.error)
    set_handler(parser, change_disk, report="Changed {disk} of VM {name}.")


def _add_removing(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "detach",
        "detach a disk, and keep its data",
        "Detach a disk, also while the VM runs. Its volume stays with the VM.",
        "slipway vm disk detach web vdb",
    )
    _add_disk_arguments(parser)
    set_handler(parser, detach_disk, report="Detached {disk} from VM {name}.")

    parser = add_command(
        actions,
        "delete",
        "delete a detached disk",
        "Delete a detached disk with all its data.",
        "slipway vm disk delete web local/web-vdb.qcow2",
    )
    add_vm_arguments(parser)
    parser.add_argument("volume", metavar="VOLUME", help="the volume, as the list shows it")
    add_no_wait_option(parser)
    set_handler(
        parser,
        delete_disk,
        question="Delete {volume} with all its data?",
        report="Removed {volume} from VM {name}.",
    )


def _add_disk_arguments(parser: argparse.ArgumentParser) -> None:
    add_vm_arguments(parser)
    parser.add_argument("disk", metavar="DISK", help="the disk's target, such as vda")
    add_no_wait_option(parser)


def list_disks(options: argparse.Namespace) -> int:
    """Print the disks of a VM."""
    rows = call_operation(options, operations.list_vm_disks, VmQuery(name=options.name))
    if options.json:
        return print_json(rows)
    print(f"{'DISK':<6} {'BUS':<7} {'SIZE':>11}  {'STATE':<10} VOLUME")
    for row in rows:
        size = "unknown" if row.size_bytes is None else format_bytes(row.size_bytes)
        print(
            f"{row.target or '-':<6} {row.bus or '-':<7} {size:>11}  {row.state:<10} {row.volume}"
            + (" (no backup)" if row.target and not row.backup else "")
        )
    return 0


def add_disk(options: argparse.Namespace) -> int:
    """Add a new disk."""
    request = read_request(model.AddRequest, options, size_bytes=parse_size(options.size, MIB))
    return call_change(options, operations.add_disk, request)


def attach_disk(options: argparse.Namespace) -> int:
    """Attach an existing volume."""
    request = read_request(model.AttachRequest, options, volume=options.volume)
    return call_change(options, operations.attach_disk, request)


def reassign_disk(options: argparse.Namespace) -> int:
    """Give a detached disk to another VM."""
    request = read_request(model.ReassignRequest, options, volume=options.volume, to=options.to)
    return call_change(options, operations.reassign_disk, request)


def resize_disk(options: argparse.Namespace) -> int:
    """Enlarge a disk."""
    request = model.ResizeRequest(
        **select_vm(options),
        disk=options.disk,
        size_bytes=parse_size(options.size.removeprefix("+"), MIB),
        relative=options.size.startswith("+"),
    )
    return call_change(options, operations.resize_disk, request)


def change_disk(options: argparse.Namespace) -> int:
    """Change the given options of a disk, and keep its others. Raises SlipwayError."""
    values = read_values(DriveOptions, options)
    if not values:
        options.reject("give an option to change, such as --no-backup")
    if values.keys() == {"backup"}:
        request = read_request(model.SetDiskRequest, options, disk=options.disk, **values)
        return call_change(options, operations.change_disk, request)
    vm = call_operation(options, read_vm_configuration, VmQuery(name=options.name))
    drive = next((x for x in vm.next.drives.values() if x.target == options.disk), None)
    if drive is None:
        raise SlipwayError(
            f"the VM {vm.name} has no disk {options.disk}",
            hint=f"To list its disks, run: slipway vm disk list {vm.name}",
            code=ErrorCode.NOT_FOUND,
        )
    drives = {drive.slot: {"options": drive.options.model_dump() | values}}
    change = SetRequest(**select_vm(options), drives=drives, revision=vm.revision)
    return call_change(options, change_vm_settings, change)


def change_cd_drive(options: argparse.Namespace) -> int:
    """Add, change or remove a CD drive."""
    drive = {"iso": "" if options.iso == "none" else options.iso, "seed": options.cloud_init}
    drives = {options.slot: None if options.remove else drive}
    return call_change(options, change_vm_settings, SetRequest(**select_vm(options), drives=drives))


def move_disk(options: argparse.Namespace) -> int:
    """Move a disk to another storage."""
    request = read_request(model.MoveRequest, options, disk=options.disk, storage=options.storage)
    return call_change(options, operations.move_vm_disk, request)


def detach_disk(options: argparse.Namespace) -> int:
    """Detach a disk."""
    request = model.DetachRequest(**select_vm(options), disk=options.disk)
    return call_change(options, operations.detach_disk, request)


def delete_disk(options: argparse.Namespace) -> int:
    """Delete a detached disk."""
    request = model.VolumeRequest(**select_vm(options), volume=options.volume)
    return call_change(options, operations.delete_disk, request)
