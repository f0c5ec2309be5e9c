"""Plans the commands of backups and restores. Pure."""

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

# Holds the blocks that a VM overwrites during its backup, on the file system of the disks. AppArmor
# lets QEMU use it (config-templates/package/etc/apparmor.d/local/abstractions/libvirt-qemu).
SCRATCH = Path("/var/lib/libvirt/images/.backup")
QEMU_USER = "libvirt-qemu"
# Used instead of a disk's format when the backup has a qcow2 image, or the LZ4 frames of 0.1.0.
IMAGE, PIECES = "image", "pieces"
ARCHIVE = "root.tar.zst"
# The cluster must know a restored guest before the next command, which may add it to HA.
TELL = Command(("systemctl", "start", "slipway-guests.service"), may_fail=True)
# Owners are saved as the node's numeric ids. Capabilities and ACLs are saved too.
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
    """Plan a point-in-time backup of all disks of a VM, running or stopped.

    Args:
        raw: The targets of raw disks. virtnbdbackup stores these as images. It would write
            compressed blocks into them, and it writes out all zeros of a volume.
        disks: The targets of all disks that the backup must contain.
    """
    begin, end = _begin_and_commit(place, "vm", guest, time)
    partial = Path(_partial_path(end))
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
        # Not every file system can punch holes.
        *(replace(each, may_fail=True) for each in thin),
        _flush(end),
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
    """Plan the backup of a stopped HA-managed VM, which libvirt does not know.

    The backup is discarded if the VM starts meanwhile. Its files are named as virtnbdbackup would
    name them. `disks` has the format and path of each disk, by target.
    """
    begin, end = _begin_and_commit(place, "vm", guest, time)
    partial = Path(_partial_path(end))
    # A lock on the images would make a start fail, and the VM is more important than its backup.
    read = ("qemu-img", "convert", "--force-share", "-c", "-O", "qcow2")
    off = absent("virsh", "domid", guest, otherwise=f"{guest} has started during the backup")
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
        _flush(end),
        replace(end, proofs=(off,)),
    )


def image_of(folder: Path, disk: str) -> Path:
    """Return the path of a disk that qemu-img saved. `disk` is its target."""
    return folder / f"{disk}.qcow2"


def data_of(folder: Path, disk: str) -> Path:
    """Return the path of a disk that virtnbdbackup saved. `disk` is its target."""
    return folder / f"{disk}.copy.data"


def copy_of(container: str) -> str:
    """Return the name of the temporary clone that is archived. No container can have it."""
    return f"{container}_backup"


def backup_container(
    place: Path, seen: Seen, volumes: Volumes, time: str, *, leftover: bool = False
) -> tuple[Command, ...]:
    """Plan to archive a container's files, from a snapshot if the storage supports that.

    `leftover` says that the temporary clone of an interrupted backup still exists.
    """
    begin, end = _begin_and_commit(place, "container", seen.name, time)
    partial = _partial_path(end)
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
        *(_delete_clone(copy, volumes) if leftover else ()),
        # This is safe to delete, because no container can have this name.
        destroy(*remove_tree(own), proofs=()),
        *map(_always_undo, (make_folder(own), *cloning)),
        *volumes.open(source),
        replace(command("tar", "--create", *TAR, QUIET, *files), warnings=EVERY_LINE),
        *volumes.close(source),
        *(volumes.remove(copy, (), ()) if live else ()),
        destroy(*remove_tree(own), proofs=()),
        _flush(end),
        end,
    )


def _always_undo(each: Command) -> Command:
    """Undo the command even if it did not finish. Nothing else uses the name that it creates."""
    return replace(each, makes=False)


def _delete_clone(copy: str, volumes: Volumes) -> Iterator[Command]:
    """Delete the temporary clone, mounted or not."""
    for each in volumes.close(copy):
        yield replace(each, may_fail=True)
    yield from volumes.remove(copy, (), ())


def _begin_and_commit(
    place: Path, kind: Kind, guest: str, time: str
) -> tuple[tuple[Command, ...], Command]:
    """Return the first commands of a backup, and the last one, which gives it its final name.

    Only this node's partial backups are deleted first, because another node may be writing one.
    """
    folder, own = folder_of(place, kind, guest), f".{own_name()}{PARTIAL}"
    partial, complete = folder / f"{time}{own}", folder / time
    old = ("-maxdepth", "1", "-name", f"*{own}", "-exec", *remove_tree("{}"), "+")
    begin = (
        command("install", "--directory", "--mode=0700", folder),
        command("find", folder, *old),
        _always_undo(make_folder(partial, "0700")),
    )
    return begin, command("mv", "--no-target-directory", partial, complete)


def _partial_path(end: Command) -> str:
    return end.argv[-2]


def _flush(end: Command) -> Command:
    """Flush the backup. Older backups are pruned next, so this one must survive a power cut."""
    return command("sync", "--file-system", _partial_path(end))


def forget(backups: Sequence[Backup]) -> tuple[Command, ...]:
    """Plan to delete backups."""
    return tuple(destroy(*remove_tree(backup.path), proofs=()) for backup in backups)


@dataclass(frozen=True)
class Volume:
    """A volume to restore a disk to. `pool` is a libvirt pool, and `size` is in bytes."""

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
    """Plan to restore a VM as `name`. Its disks become qcow2 files, or volumes of a pool.

    Args:
        xml: The new definition.
        disks: The format of each saved disk, by target.
        images: The directory of the new files, or of the devices of the new volumes.
        volumes: The new volumes, by target.
        state: The UEFI variables and TPM state; by default, those in the backup.
        copies: The saved file for each new medium or boot file.
    """
    vm = Vm(xml)
    state = read_state(backup.path, vm) if state is None else state
    new = volumes or {}
    folder = (SCRATCH if volumes else images) / f".restore-{name}"
    # This is safe to delete: only one restore per name runs at a time, and it holds no VM's disk.
    remove = destroy(*remove_tree(folder), proofs=())
    free = absent("virsh", "domid", name, otherwise=f"a VM named {name} already exists")
    places = {target: disk_place(images, name, target, new.get(target)) for target in disks}
    # The VM is from this run if it has a disk that this run created.
    mine = [proof("virsh", "domblklist", name, says=str(place)) for place in places.values()]
    defined = make(
        *("virsh", "define", "/dev/stdin"),
        # The firmware state is undone separately, because older state may have existed.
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
    """Restore one disk. It gets its name only when complete, and never replaces another.

    The conversion drops zeros, which would otherwise fill the storage.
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
        create = ("vol-create-as", volume.pool, volume.name, f"{volume.size}B", "--allocation", "0")
        yield make(
            "virsh", *create, undo=("virsh", "vol-delete", "--pool", volume.pool, volume.name)
        )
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
    """Return the path of a restored VM's disk. `target` is its name in the VM."""
    return images / (volume.name if volume else f"{name}-{target}.qcow2")


def restore_container(
    backup: Backup, record: Record, volumes: Volumes, configuration: str = ""
) -> tuple[Command, ...]:
    """Plan to restore a container. LXC lists it only when it is complete.

    The default for `configuration` is the safe part of the saved configuration.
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
