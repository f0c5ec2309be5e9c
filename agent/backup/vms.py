"""Reads what the backup or the restore of a VM needs, checks it, and calls the planners."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from itertools import count
from pathlib import Path
from uuid import uuid4

from agent.backup import definition
from agent.backup import files as backup_files
from agent.backup import local_guests, lz4_disks, plan
from agent.backup.definition import RAW
from agent.backup.extras import MAX_MEDIUM_BYTES, VmNonDiskData
from agent.backup.model import Backup
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import warn
from agent.guest_model import firmware, restore
from agent.guest_model.excluded_disks import list_excluded_disks
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.guests.vm.disks.activation import plan_activate_disks
from agent.node import hypervisor
from agent.ownership.disk_dependencies import resolve_disk_path
from agent.storage.mounts import get_mount_name
from agent.storage.reachability import is_dead_share
from agent.storage.sources import DeviceSource
from agent.storage.volumes.model import Volume

# Plans to create a volume with the data of a saved disk.
Fill = Callable[[Volume], Iterable[Command]]


def plan_backup(name: str, place: Path, time: str) -> tuple[Command, ...]:
    """Plan a backup, and warn about the parts that it will lack. Raises SlipwayError."""
    xml, known = local_guests.read_vm_definition(name)
    vm = Vm(xml)
    extras = read_non_disk_data(vm)
    formats = definition.list_disk_formats(xml, extras.stored)
    warn_of_omitted_parts(vm, extras)
    activate = plan_activate_disks(vm)
    if not formats:
        # virtnbdbackup refuses a VM without disks. A start cannot spoil such a backup.
        *commands, end = plan.plan_offline_vm_backup(place, name, time, xml, {}, extras=extras)
        return (*commands, replace(end, preconditions=()))
    if known:
        for disk in (disk for disk, form in formats.items() if form not in (RAW, "qcow2")):
            warn(f"{name}: {disk} cannot be restored from this backup; convert it to qcow2 or raw")
        raw = [disk for disk, form in formats.items() if form == RAW]
        excluded = list_excluded_disks(vm, extras.stored)
        backup = plan.plan_vm_backup(
            place, name, time, raw, disks=formats, extras=extras, excluded=excluded
        )
        return (*activate.values(), *backup)
    paths = {
        part.name: resolve_disk_path(str(part.source))
        for part in vm.parts_of(DeviceKind.DISK, DeviceKind.LUN)
        if part.name in formats
    }
    disks = {target: (form, paths[target]) for target, form in formats.items()}
    present = [path for path in paths.values() if path not in activate]
    before = local_guests.read_vm_start_marker(name, present)

    def unless_started(call: Callable[[], object]) -> object:
        if local_guests.read_vm_start_marker(name, present) != before:
            raise SlipwayError(
                f"{name} has started during the backup",
                hint="run the backup again",
                code=ErrorCode.CONFLICT,
            )
        return call()

    *commands, end = plan.plan_offline_vm_backup(place, name, time, xml, disks, extras=extras)
    return (*activate.values(), *commands, replace(end, guard=unless_started))


def read_non_disk_data(vm: Vm) -> VmNonDiskData:
    """Read what a backup saves besides the disks. Raises SlipwayError, OSError."""
    stored = local_guests.read_stored_definition(vm.name, vm.xml)
    autostart = any(each.autostart for each in hypervisor.list_vms() if each.name == vm.name)
    return VmNonDiskData(stored, firmware.read_state(vm), dict(_find_media(vm)), autostart)


def warn_of_omitted_parts(vm: Vm, extras: VmNonDiskData) -> None:
    """Name each part that the VM's backup will lack."""
    for part in definition.list_devices_not_backed_up(vm, extras.media):
        warn(f"{vm.name}: not in the backup: {part}")
    for target in list_excluded_disks(vm, extras.stored):
        warn(f"{vm.name}: not in the backup: the excluded disk {target}")


def _find_media(vm: Vm) -> Iterator[tuple[str, Path]]:
    """Yield the target and file of each medium that is small enough for every backup."""
    for part in vm.parts_of(DeviceKind.MEDIA):
        if part.source and not part.source.protocol and part.source.format in ("", RAW):
            path = Path(resolve_disk_path(str(part.source)))
            if is_dead_share(get_mount_name(path)):
                continue
            if path.is_file() and path.stat().st_size <= MAX_MEDIUM_BYTES:
                yield part.name, path


def read_folder_disks(backup: Backup, name: str) -> dict[str, Fill]:
    """Check the disks of a backup in a directory, and return their plans. Raises SlipwayError."""
    disks = _find_disks(backup, *backup_files.read_definitions(backup.path))
    return {
        target: partial(
            plan.plan_restore_disk, backup, name, target, form, read_disk_size(backup, target, form)
        )
        for target, form in disks.items()
    }


def prepare_restored_vm(
    backup: Backup, name: str, disks: Mapping[str, DeviceSource], files: Path, *, dry_run: bool
) -> plan.RestoredVm:
    """Return the VM with these new disks, and its other files in `files`. Raises SlipwayError."""
    running, stored = backup_files.read_definitions(backup.path)
    sources, copies, boot_files = dict(disks), {}, {}
    for part in running.parts_of(DeviceKind.MEDIA):
        if (saved := backup_files.medium_path(backup.path, part.name)).is_file():
            new = _name_new_file(files, f"{name}-{part.name}", restore.MEDIUM_SUFFIX)
            # QEMU follows no header in a raw file, so this one cannot name other files.
            copies[new], sources[part.name] = saved, DeviceSource(str(new), format=RAW)
    for role, path in restore.list_boot_files(running).items():
        saved = backup_files.boot_file_path(backup.path, role)
        if saved.is_file() or (saved := backup.path / path.name).is_file():
            new = _name_new_file(files, f"{name}-{role}")
            copies[new], boot_files[role] = saved, new
    is_copy = backup.is_copy(name) if backup.restored_as else stored.name != name
    vm, omitted = definition.make_restored_definition(
        stored, name, backup.restored_as or str(uuid4()), sources, boot_files, is_copy=is_copy
    )
    _check_identity(vm, name)
    state = backup_files.read_firmware_state(backup.path, running)
    notes = [f"left out of the restored VM: {part}" for part in omitted]
    notes += _describe_changes(vm, running, disks, state)
    lacks_secrets = backup_files.has_only_virtnbdbackup_files(backup.path)
    if lacks_secrets and restore.has_exposed_passwordless_console(vm):
        vm = restore.reset_exposed_console_addresses(vm)
        notes.append("this backup has no console password, so the console is now local")
    for note in notes:
        warn(f"{name}: {note}")
    xml = (restore.mask_passwords(vm) if dry_run else vm).xml
    # A copy beside the original must not start with the node.
    autostart = not is_copy and (backup.path / backup_files.AUTOSTART_MARKER).exists()
    return plan.RestoredVm(xml, state, copies, autostart)


def _name_new_file(folder: Path, stem: str, suffix: str = "") -> Path:
    """An earlier VM of the same name may have left such a file."""
    paths = (folder / f"{stem}{f'-{n}' if n > 1 else ''}{suffix}" for n in count(1))
    return next(path for path in paths if not path.exists())


def _find_disks(backup: Backup, vm: Vm, stored: Vm) -> dict[str, str]:
    """Return how the backup stores each disk, by its target. Raises SlipwayError."""
    found = {}
    luns = {part.name for part in vm.parts_of(DeviceKind.LUN)}
    for target, form in definition.list_disk_formats(vm.xml, stored).items():
        image, data = plan.disk_image_path(backup.path, target), plan.get_virtnbdbackup_file_path(
            backup.path, target
        )
        if image.is_file():
            backup_files.read_image_size(image)
            found[target] = plan.QCOW2_IMAGE_FORMAT
        elif not data.is_file():
            # The backup of a stopped HA-managed VM may lack its LUNs.
            if target not in luns:
                raise SlipwayError(f"the backup lacks the disk {target}", where=str(backup.path))
        elif form != RAW:
            backup_files.read_disk_size_from_stream(data, target)
            found[target] = "qcow2"
        elif backup_files.has_only_virtnbdbackup_files(backup.path) and lz4_disks.is_compressed(
            data
        ):
            found[target] = plan.LZ4_FORMAT
            if missing := lz4_disks.count_lost_bytes(data):
                what = f"{missing} bytes of {target} are not in this backup"
                warn(f"{what}: check its file systems, and the largest files")
        else:
            found[target] = RAW
    return found


def _check_identity(vm: Vm, name: str) -> None:
    """Raise SlipwayError if the restore would overwrite another VM's firmware state."""
    files = set(firmware.state_files(vm).values())
    for other in local_guests.list_vms() if files else ():
        # A definition of the same name is a leftover of the lost or deleted VM.
        if other.name != name and files & set(firmware.state_files(other).values()):
            raise SlipwayError(
                f"the VM {other.name} has the same UUID or the same file of UEFI variables",
                hint="restore under another name with --as",
                code=ErrorCode.CONFLICT,
            )


def _describe_changes(
    vm: Vm, saved: Vm, disks: Collection[str], state: Mapping[str, bytes]
) -> Iterator[str]:
    for part in saved.parts_of(DeviceKind.LUN):
        if part.name in disks:
            yield f"an ordinary disk with the saved data replaces the {part}"
    if vm.parts_of(DeviceKind.UEFI_VARIABLES) and firmware.VARIABLES not in state:
        yield "this backup has no UEFI variables, so the VM's boot entries may be missing"
    if vm.parts_of(DeviceKind.TPM_STATE) and not state.keys() & firmware.TPM_FILES:
        yield "this backup has no TPM state, so encrypted disks may need their recovery keys"


def read_disk_size(backup: Backup, target: str, form: str) -> int:
    """Return the disk's size in bytes. Raises SlipwayError."""
    path = plan.get_virtnbdbackup_file_path(backup.path, target)
    size: int | None
    if form == plan.QCOW2_IMAGE_FORMAT:
        size = backup_files.read_image_size(plan.disk_image_path(backup.path, target))
    elif form == plan.LZ4_FORMAT:
        size = lz4_disks.measure_disk(path)
    elif form == RAW:
        size = path.stat().st_size
    else:
        size = backup_files.read_disk_size_from_stream(path, target)
    if size is None:
        raise SlipwayError("the backup does not record the disk's size", where=str(path))
    return size
