"""Plans the commands of backups and restores. Pure."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from agent.backup import lz4_disks
from agent.backup.definition import RAW, find_uefi_variables_path
from agent.backup.extras import VmNonDiskData, plan_save_non_disk_data
from agent.backup.meters import meter_vm_backup
from agent.backup.model import (
    DEFINITION_FILES,
    PARTIAL_SUFFIX,
    Backup,
    BackupKind,
    guest_backup_dir,
)
from agent.backup.virtnbd import run_backup_tool, run_restore_tool
from agent.cluster.names import local_node_name
from agent.core.command_plan import (
    EVERY_LINE,
    Command,
    command,
    delete_tree_argv,
    destructive_command,
    plan_create_directory,
    plan_create_with_undo,
    plan_write_file,
    plan_write_secret,
)
from agent.core.preconditions import require_absent, require_output
from agent.guest_model.restore import list_boot_files
from agent.guest_model.vm import Vm
from agent.guests.vm.firmware import plan_restore_non_disk_data
from agent.node.hypervisor import KEEP_FIRMWARE, QEMU_USER, choose_vm_identifier
from agent.storage.space import UNKNOWN_SIZE, Destination
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.meters import meter_reading
from agent.storage.volumes.model import QCOW2, Image
from agent.storage.volumes.model import Volume as NewVolume

# Holds the blocks that a VM overwrites during its backup, on the file system of the disks. AppArmor
# lets QEMU use it (config-templates/package/etc/apparmor.d/local/abstractions/libvirt-qemu).
SCRATCH_DIR = Path("/var/lib/libvirt/images/.backup")
CREATE_SCRATCH_DIR = command(
    "install", "--directory", "--owner", QEMU_USER, "--mode=0700", SCRATCH_DIR
)
# Used instead of a disk's format when the backup has a qcow2 image, or a raw disk in LZ4 frames.
QCOW2_IMAGE_FORMAT, LZ4_FORMAT = "image", "pieces"
ROOTFS_ARCHIVE = "root.tar.zst"
# The cluster must know a restored guest before the next command, which may add it to HA. The unit
# keeps two synchronizations from running at once. A published guest is not undone.
SYNC_DEFINITIONS_COMMAND = Command(
    ("systemctl", "start", "slipway-guests.service"), may_fail=True, final=True
)
# Owners are saved as the node's numeric ids. Capabilities and ACLs are saved too.
TAR_OPTIONS = ("--numeric-owner", "--xattrs", "--xattrs-include=*", "--acls", "--zstd", "--sparse")
# Programs create their sockets again.
TAR_IGNORE_SOCKETS = "--warning=no-file-ignored"


def plan_vm_backup(
    place: Path,
    guest: str,
    time: str,
    raw: Sequence[str] = (),
    *,
    disks: Iterable[str] = (),
    extras: VmNonDiskData | None = None,
    excluded: Sequence[str] = (),
) -> tuple[Command, ...]:
    """Plan a point-in-time backup of all disks of a VM, running or stopped.

    Args:
        raw: The targets of raw disks. virtnbdbackup stores these as images. It would write
            compressed blocks into them, and it writes out all zeros of a volume.
        disks: The targets of all disks that the backup must contain.
        excluded: The targets of the other disks.
    """
    begin, end = plan_begin_and_commit(place, "vm", guest, time)
    partial = Path(get_partial_path(end))
    compress = () if raw else ("--compress",)
    exclude = ("--exclude", ",".join(excluded)) if excluded else ()
    options = ("--level", "copy", "--raw", *compress, *exclude, "--noprogress", "--nocolor")
    thin = (
        command("fallocate", "--dig-holes", get_virtnbdbackup_file_path(partial, disk))
        for disk in raw
    )
    socket, disks = SCRATCH_DIR / f"{guest}.socket", tuple(disks)
    scratch = ("--scratchdir", SCRATCH_DIR, "--socketfile", socket)
    copy = command("virtnbdbackup", "--domain", guest, *options, *scratch, "--output", partial)
    saved = tuple(
        require_output(
            "test",
            "-s",
            get_virtnbdbackup_file_path(partial, disk),
            contains="",
            otherwise=f"{disk} was not saved",
        )
        for disk in disks
    )
    return (
        CREATE_SCRATCH_DIR,
        *begin,
        *(plan_save_non_disk_data(extras, partial) if extras else ()),
        replace(
            meter_vm_backup(copy, guest, disks, partial),
            guard=functools.partial(run_backup_tool, guest, socket),
        ),
        # Not every file system can punch holes.
        *(replace(each, may_fail=True) for each in thin),
        plan_flush(end),
        replace(end, preconditions=saved),
    )


def plan_offline_vm_backup(
    place: Path,
    guest: str,
    time: str,
    xml: str,
    disks: Mapping[str, tuple[str, str]],
    *,
    extras: VmNonDiskData | None = None,
) -> tuple[Command, ...]:
    """Plan the backup of a stopped HA-managed VM, which libvirt does not know.

    The backup is discarded if the VM starts meanwhile. Its files are named as virtnbdbackup would
    name them. `disks` has the format and path of each disk, by target.
    """
    begin, end = plan_begin_and_commit(place, "vm", guest, time)
    partial = Path(get_partial_path(end))
    # A lock on the images would make a start fail, and the VM is more important than its backup.
    read = ("qemu-img", "convert", "--force-share", "-c", "-O", "qcow2")
    off = require_absent(
        "virsh", "domid", guest, otherwise=f"{guest} has started during the backup"
    )
    files = filter(
        None, [find_uefi_variables_path(xml), *map(str, list_boot_files(Vm(xml)).values())]
    )
    return (
        *begin,
        plan_write_secret(partial / DEFINITION_FILES["vm"], xml.encode()),
        *(plan_save_non_disk_data(extras, partial) if extras else ()),
        *(
            meter_reading(
                command(*read, "-f", form, path, disk_image_path(partial, disk)),
                f"backing up {guest}: {disk}",
                Path(path),
            )
            for disk, (form, path) in disks.items()
        ),
        *(
            replace(command("cp", file, partial), may_fail=True, warnings=EVERY_LINE)
            for file in files
        ),
        plan_flush(end),
        replace(end, preconditions=(off,)),
    )


def disk_image_path(folder: Path, disk: str) -> Path:
    """Return the path of a disk that qemu-img saved. `disk` is its target."""
    return folder / f"{disk}.qcow2"


def get_virtnbdbackup_file_path(folder: Path, disk: str) -> Path:
    """Return the path of a disk that virtnbdbackup saved. `disk` is its target."""
    return folder / f"{disk}.copy.data"


def always_undo(each: Command) -> Command:
    """Undo the command even if it did not finish. Nothing else uses the name that it creates."""
    return replace(each, makes=False)


def plan_begin_and_commit(
    place: Path, kind: BackupKind, guest: str, time: str
) -> tuple[tuple[Command, ...], Command]:
    """Return the first commands of a backup, and the last one, which gives it its final name.

    Only this node's partial backups are deleted first, because another node may be writing one.
    """
    folder, own = guest_backup_dir(place, kind, guest), f".{local_node_name()}{PARTIAL_SUFFIX}"
    partial, complete = folder / f"{time}{own}", folder / time
    old = ("-maxdepth", "1", "-name", f"*{own}", "-exec", *delete_tree_argv("{}"), "+")
    begin = (
        command("install", "--directory", "--mode=0700", folder),
        command("find", folder, *old),
        always_undo(plan_create_directory(partial, "0700")),
    )
    return begin, command("mv", "--no-target-directory", partial, complete)


def get_partial_path(end: Command) -> str:
    """Return the directory of an unfinished backup, given its last command."""
    return end.argv[-2]


def plan_flush(end: Command) -> Command:
    """Flush the backup. Older backups are pruned next, so this one must survive a power cut."""
    return command("sync", "--file-system", get_partial_path(end))


def insert_before_flush(
    commands: Sequence[Command], file_name: str, plan_write: Callable[[Path], Command]
) -> tuple[Command, ...]:
    """Add the step that writes one more file to a backup's plan, which ends with a flush."""
    *steps, flush, end = commands
    return *steps, plan_write(Path(get_partial_path(end), file_name)), flush, end


def plan_delete_backup(backup: Backup) -> tuple[Command, ...]:
    """Plan to delete one backup. It first becomes a partial one, so that no rest looks complete."""
    partial = backup.path.with_name(f"{backup.time}.{local_node_name()}{PARTIAL_SUFFIX}")
    return (
        command("mv", "--no-target-directory", backup.path, partial),
        destructive_command(*delete_tree_argv(partial), preconditions=()),
    )


@dataclass(frozen=True)
class RestoredVm:
    """What a restore creates besides the disks."""

    xml: str = field(repr=False)
    state: Mapping[str, bytes] = field(repr=False)
    copies: Mapping[Path, Path]
    autostart: bool


def plan_define_vm(name: str, restored: RestoredVm, disk: str) -> Iterator[Command]:
    """Plan to define a restored VM. A VM with the new `disk`, if any, is known to be this one."""
    free = require_absent("virsh", "domid", name, otherwise=f"a VM named {name} already exists")
    vm = Vm(restored.xml)
    domain = choose_vm_identifier(name, vm.uuid)
    defined = plan_create_with_undo(
        *("virsh", "define", "/dev/stdin"),
        # The firmware state is undone separately, because older state may have existed.
        undo=("virsh", "undefine", domain, *KEEP_FIRMWARE),
        mine=require_output("virsh", "domblklist", domain, contains=disk) if disk else None,
    )
    yield from plan_restore_non_disk_data(vm, restored.state, restored.copies)
    yield replace(defined, input=restored.xml, preconditions=(free,))
    if restored.autostart:
        yield command("virsh", "autostart", domain)


def plan_restore_disk(
    backup: Backup, name: str, target: str, form: str, size: int, volume: NewVolume
) -> Iterator[Command]:
    """Plan to create a volume of the VM `name` from a directory's disk, which is stored as `form`.

    The conversion drops zeros, which would otherwise fill the storage.
    """
    data = get_virtnbdbackup_file_path(backup.path, target)
    text = f"restoring {backup.guest}: {target}"
    if form in (QCOW2_IMAGE_FORMAT, RAW):
        path, form = (data, RAW) if form == RAW else (disk_image_path(backup.path, target), QCOW2)
        yield from volume.plan_fill(Image(str(path), form), size, text)
        return
    folder = (volume.folder if isinstance(volume, FileVolume) else SCRATCH_DIR) / f".restore-{name}"
    # This is safe to delete: one restore per name runs at a time, and it holds no VM's disk.
    removal = destructive_command(*delete_tree_argv(folder), preconditions=())
    yield from () if isinstance(volume, FileVolume) else (CREATE_SCRATCH_DIR,)
    yield from (removal, plan_create_directory(folder, "0700"))
    if form == LZ4_FORMAT:
        yield Destination.at(folder).guard(lz4_disks.plan_decompress(data, folder / target))
    else:
        yield from _restore_stream(backup.guest, data, folder)
    unpacked = Image(str(folder / target), RAW if form == LZ4_FORMAT else form)
    yield from volume.plan_fill(unpacked, size, text)
    yield replace(removal, may_fail=True)


def _restore_stream(guest: str, data: Path, folder: Path) -> Iterator[Command]:
    """virtnbdrestore creates the firmware files that the definition beside a stream names, and
    passes options from there to qemu-img. So it gets a folder with the stream and nothing else.
    """
    given = folder / f"{data.name}.input"
    options = ("--noprogress", "--nocolor", "--logfile", folder / "log", "--sequence", data.name)
    unpack_stream = command("virtnbdrestore", *options, "--input", given, "--output", folder)
    yield plan_create_directory(given)
    yield command("ln", "--symbolic", data, given / data.name)
    yield plan_write_file(given / DEFINITION_FILES["vm"], "<domain/>")
    metered = meter_reading(unpack_stream, f"unpacking {guest}: {data.name}", data)
    unpack = replace(metered, guard=functools.partial(run_restore_tool, guest, folder))
    yield Destination.at(folder).guard(unpack, UNKNOWN_SIZE, lambda: data.stat().st_size)
