"""Plans for backups: pure, from what was seen to commands."""

from __future__ import annotations

import functools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from agent.cluster.names import own_name
from agent.core.commands import (
    EVERY_LINE,
    Command,
    command,
    destroy,
    make,
    make_folder,
    remove_tree,
    write_file,
)
from agent.core.proofs import absent, proof
from agent.guest_model.restore import list_boot_files
from agent.guest_model.vm import Vm
from agent.guests.backup import pieces
from agent.guests.backup.definition import RAW, variables_of
from agent.guests.backup.extras import Extras, restore_extras, save_extras, write_secret
from agent.guests.backup.folder import read_state
from agent.guests.backup.model import DEFINITIONS, PARTIAL, Backup, Kind, folder_of
from agent.guests.backup.virtnbd import show_warnings
from agent.guests.containers.guest import restore as unpack
from agent.guests.containers.lxc import restored
from agent.guests.containers.model import CONFIGURATION, Record
from agent.guests.containers.model import folder_of as container_folder
from agent.guests.containers.plan import RECORD, Seen, begin, bring_back
from agent.guests.containers.volumes import Volumes

# On the file system of the disks: what guests overwrite during their backup is kept here. AppArmor
# lets QEMU use it (config-templates/package/etc/apparmor.d/local/abstractions/libvirt-qemu).
SCRATCH = Path("/var/lib/libvirt/images/.backup")
QEMU_USER = "libvirt-qemu"
# In the place of a disk's format: the backup has an image of it, or pieces.
IMAGE, PIECES = "image", "pieces"
ARCHIVE = "root.tar.zst"
# The cluster knows a restored guest before the next command, which may put it under HA.
TELL = Command(("systemctl", "start", "slipway-guests.service"), may_fail=True)
# Owners as the node knows them, not their names; capabilities and access lists too.
TAR = ("--numeric-owner", "--xattrs", "--xattrs-include=*", "--acls", "--zstd", "--sparse")
# Programs create their sockets again.
QUIET = "--warning=no-file-ignored"


def backup_vm(
    place: Path,
    guest: str,
    time: str,
    raw: Sequence[str] = (),
    *,
    disks: Iterable[str] = (),
    extras: Extras | None = None,
) -> tuple[Command, ...]:
    """A copy of all disks of a virtual machine, as they are in one moment, running or not.

    raw: those with this format. virtnbdbackup keeps them as images, into which it would write
    compressed blocks, and all that is zero on a volume. disks: all that the backup must have.
    """
    begin, end = _frame(place, "vm", guest, time)
    partial = Path(_partial(end))
    compress = () if raw else ("--compress",)
    options = ("--level", "copy", "--raw", *compress, "--noprogress", "--nocolor")
    thin = (command("fallocate", "--dig-holes", data_of(partial, disk)) for disk in raw)
    scratch = ("--scratchdir", SCRATCH, "--socketfile", SCRATCH / f"{guest}.socket")
    copy = command("virtnbdbackup", "--domain", guest, *options, *scratch, "--output", partial)
    saved = tuple(
        proof("test", "-s", data_of(partial, disk), says="", otherwise=f"{disk} was not saved")
        for disk in disks
    )
    return (
        command("install", "--directory", "--owner", QEMU_USER, "--mode=0700", SCRATCH),
        *begin,
        *(save_extras(extras, partial) if extras else ()),
        replace(copy, guard=functools.partial(show_warnings, guest)),
        # Not every file system can.
        *(replace(each, may_fail=True) for each in thin),
        _on_disk(end),
        replace(end, proofs=saved),
    )


def backup_off_vm(
    place: Path,
    guest: str,
    time: str,
    xml: str,
    disks: Mapping[str, tuple[str, str]],
    *,
    extras: Extras | None = None,
) -> tuple[Command, ...]:
    """A copy of a machine that libvirt does not know, as Pacemaker alone starts it.

    disks: format and path of each, by its name in the machine. It may start meanwhile: then nothing
    is kept. The files have the names that virtnbdbackup would give them.
    """
    begin, end = _frame(place, "vm", guest, time)
    partial = Path(_partial(end))
    # A lock on the images would make a start fail, and the VM is more important than its backup.
    read = ("qemu-img", "convert", "--force-share", "-c", "-O", "qcow2")
    off = absent("virsh", "domid", guest, otherwise=f"{guest} has started meanwhile")
    files = filter(None, [variables_of(xml), *map(str, list_boot_files(Vm(xml)).values())])
    return (
        *begin,
        write_secret(partial / DEFINITIONS["vm"], xml.encode()),
        *(save_extras(extras, partial) if extras else ()),
        *(
            command(*read, "-f", form, path, image_of(partial, disk))
            for disk, (form, path) in disks.items()
        ),
        *(
            replace(command("cp", file, partial), may_fail=True, warnings=EVERY_LINE)
            for file in files
        ),
        _on_disk(end),
        replace(end, proofs=(off,)),
    )


def image_of(folder: Path, disk: str) -> Path:
    """What a backup has of a disk that was copied by itself."""
    return folder / f"{disk}.qcow2"


def data_of(folder: Path, disk: str) -> Path:
    """What a backup of a virtual machine has of a disk; disk: its name in the machine."""
    return folder / f"{disk}.copy.data"


def copy_of(container: str) -> str:
    """What the copy is called that a container is archived from: as no container can be."""
    return f"{container}_backup"


def backup_container(
    place: Path, seen: Seen, volumes: Volumes, time: str, *, leftover: bool = False
) -> tuple[Command, ...]:
    """An archive of a container's files, as they are in one moment where storage can do that.

    leftover: the copy of a backup that was interrupted is still there.
    """
    begin, end = _frame(place, "container", seen.name, time)
    partial = _partial(end)
    copy = copy_of(seen.name)
    live = volumes.copies_live
    source = copy if live else seen.name
    own = container_folder(copy)
    files = ("--file", Path(partial, ARCHIVE), "--directory", volumes.path(source), ".")
    cloning = volumes.linked_clone(seen.name, copy, seen.record.disk_bytes) if live else ()
    return (
        *begin,
        write_file(Path(partial, CONFIGURATION), seen.configuration),
        write_file(Path(partial, RECORD), seen.record.model_dump_json(indent=2) + "\n"),
        *bring_back(seen, volumes),
        *(_forget_copy(copy, volumes) if leftover else ()),
        # Nobody else's: no container can have this name.
        destroy(*remove_tree(own), proofs=()),
        *map(_surely_own, (make_folder(own), *cloning)),
        *volumes.open(source),
        replace(command("tar", "--create", *TAR, QUIET, *files), warnings=EVERY_LINE),
        *volumes.close(source),
        *(volumes.remove(copy, (), ()) if live else ()),
        destroy(*remove_tree(own), proofs=()),
        _on_disk(end),
        end,
    )


def _surely_own(each: Command) -> Command:
    """What it makes has a name that nobody else uses: it goes even if nobody heard it end."""
    return replace(each, makes=False)


def _forget_copy(copy: str, volumes: Volumes) -> Iterator[Command]:
    """Remove a copy, mounted or not."""
    for each in volumes.close(copy):
        yield replace(each, may_fail=True)
    yield from volumes.remove(copy, (), ())


def _frame(place: Path, kind: Kind, guest: str, time: str) -> tuple[tuple[Command, ...], Command]:
    """A backup has another name until it is complete; what this node left of others goes first:
    another node may be at work beside it.
    """
    folder, own = folder_of(place, kind, guest), f".{own_name()}{PARTIAL}"
    partial, complete = folder / f"{time}{own}", folder / time
    old = ("-maxdepth", "1", "-name", f"*{own}", "-exec", *remove_tree("{}"), "+")
    begin = (
        command("install", "--directory", "--mode=0700", folder),
        command("find", folder, *old),
        _surely_own(make_folder(partial, "0700")),
    )
    return begin, command("mv", "--no-target-directory", partial, complete)


def _partial(end: Command) -> str:
    return end.argv[-2]


def _on_disk(end: Command) -> Command:
    """Older backups go when this one has its name, so it must be there after a power cut."""
    return command("sync", "--file-system", _partial(end))


def forget(backups: Sequence[Backup]) -> tuple[Command, ...]:
    """Remove backups."""
    return tuple(destroy(*remove_tree(backup.path), proofs=()) for backup in backups)


@dataclass(frozen=True)
class Volume:
    """A volume that a disk is restored to. pool: libvirt's; size: in bytes."""

    pool: str
    name: str
    size: int


def restore_vm(
    backup: Backup,
    name: str,
    xml: str,
    disks: Mapping[str, str],
    images: Path,
    volumes: Mapping[str, Volume] | None = None,
    *,
    state: Mapping[str, bytes] | None = None,
    copies: Mapping[Path, Path] | None = None,
    autostart: bool = False,
) -> tuple[Command, ...]:
    """A virtual machine as it was, under this name; its disks become qcow2 files among the images,
    or volumes of a pool.

    xml: its new definition; disks: their formats, by their names in the machine; volumes: the same
    with the new volumes, which are devices in the folder `images` of their pool. state: UEFI
    variables and TPM state, by default those in the backup; copies: the backup's file for each new
    medium or boot file.
    """
    vm = Vm(xml)
    state = read_state(backup.path, vm) if state is None else state
    new = volumes or {}
    folder = (SCRATCH if volumes else images) / f".restore-{name}"
    # Nobody else's: one restore of a name goes on at a time, and no guest's disk lies in it.
    remove = destroy(*remove_tree(folder), proofs=())
    free = absent("virsh", "domid", name, otherwise=f"there is a machine {name} already")
    places = {target: disk_place(images, name, target, new.get(target)) for target in disks}
    # It has a disk that this run has made.
    mine = [proof("virsh", "domblklist", name, says=str(place)) for place in places.values()]
    defined = make(
        *("virsh", "define", "/dev/stdin"),
        # The firmware state is taken back separately: there may have been some before.
        undo=("virsh", "undefine", name, "--keep-nvram", "--keep-tpm"),
        mine=next(iter(mine), None),
    )
    return (
        remove,
        make_folder(folder, "0700"),
        *(
            each
            for target, form in disks.items()
            for each in _restore_disk(backup, target, form, folder, places[target], new.get(target))
        ),
        *restore_extras(vm, state, copies or {}),
        replace(defined, input=xml, proofs=(free,)),
        *([command("virsh", "autostart", name)] if autostart else []),
        replace(remove, may_fail=True),
    )


def _restore_disk(
    backup: Backup, target: str, form: str, folder: Path, disk: Path, volume: Volume | None
) -> Iterator[Command]:
    """The disk gets its name when it is complete, and never one that another disk has.

    What a backup holds as zeros would fill the disk; converting leaves it out.
    """
    data, whole = data_of(backup.path, target), folder / f"{disk.name}.complete"
    if form == IMAGE:
        data, form = image_of(backup.path, target), "qcow2"
    elif form == PIECES:
        yield pieces.unpack(data, folder / target)
        data, form = folder / target, RAW
    elif form != RAW:
        yield from _restore_stream(backup.guest, data, folder)
        data = folder / target
    if volume:
        made = ("vol-create-as", volume.pool, volume.name, f"{volume.size}B", "--allocation", "0")
        yield make("virsh", *made, undo=("virsh", "vol-delete", "--pool", volume.pool, volume.name))
        yield command("qemu-img", "convert", "-n", "-f", form, "-O", RAW, data, disk)
        return
    yield command("qemu-img", "convert", "-f", form, "-O", "qcow2", data, whole)
    yield make("ln", whole, disk, undo=("rm", disk))


def _restore_stream(guest: str, data: Path, folder: Path) -> Iterator[Command]:
    """virtnbdrestore creates the firmware files that the definition beside a stream names, and
    passes options from there to qemu-img. So it gets a folder with the stream and nothing else.
    """
    given = folder / f"{data.name}.input"
    options = ("--noprogress", "--nocolor", "--logfile", folder / "log", "--sequence", data.name)
    unpack_stream = command("virtnbdrestore", *options, "--input", given, "--output", folder)
    yield make_folder(given)
    yield command("ln", "--symbolic", data, given / data.name)
    yield write_file(given / DEFINITIONS["vm"], "<domain/>")
    yield replace(unpack_stream, guard=functools.partial(show_warnings, guest))


def disk_place(images: Path, name: str, target: str, volume: Volume | None = None) -> Path:
    """Where the disk of a restored machine lies; target: its name in the machine."""
    return images / (volume.name if volume else f"{name}-{target}.qcow2")


def restore_container(
    backup: Backup, record: Record, volumes: Volumes, configuration: str = ""
) -> tuple[Command, ...]:
    """A container as it was. It is listed by LXC once it is complete.

    configuration: without one, what may be taken over of the backup's.
    """
    name, folder = backup.guest, container_folder(backup.guest)
    if not configuration:
        text = (backup.path / CONFIGURATION).read_text()
        configuration, _ = restored(text, name, volumes.rootfs(name))
    return (
        *begin(name, record, volumes),
        *volumes.create(name, record.disk_bytes),
        *unpack(backup.path / ARCHIVE, volumes.path(name)),
        *volumes.limit(name, record.disk_bytes),
        *volumes.close(name),
        write_file(folder / CONFIGURATION, configuration),
    )
