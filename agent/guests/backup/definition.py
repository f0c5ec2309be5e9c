"""What a backup saves of a VM's definition, and the definition of a restored VM. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.guest_model import firmware, restore
from agent.guest_model.parts import DeviceKind, DeviceOrSetting, DeviceSource
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guest_model.vm import DRIVES, Vm
from agent.guest_model.volume_record import without_volume_record

RAW = "raw"
# The types of <disk> that virtnbdbackup can read.
SUPPORTED_DISK_TYPES = ("file", "block", "volume")
# A target becomes a part of file names.
TARGET_PATTERN = re.compile(r"[a-z]+[0-9]*")


def list_disk_formats(xml: str) -> dict[str, str]:
    """Return the format of each disk and LUN by its target, such as "vda".

    Raises SlipwayError if a disk cannot be backed up.
    """
    vm, found = Vm(xml), {}
    for part in vm.parts_of(*DRIVES):
        if not TARGET_PATTERN.fullmatch(part.name):
            raise SlipwayError(f"the VM's definition has a drive with the target {part.name!r}")
    refused = group_devices_by_action(vm.parts, GuestOperation.BACKUP).refused
    for part in vm.parts_of(DeviceKind.DISK, DeviceKind.LUN, DeviceKind.NETWORK_DISK):
        if part in refused or part.source is None or part.source.protocol:
            raise SlipwayError(
                f"the disk {part.name} cannot be backed up: network disks are not supported",
                hint="back it up with the tools of its storage",
            )
        found[part.name] = part.source.format or RAW
    return found


def find_uefi_variables_path(xml: str) -> str:
    """Return the path of the VM's UEFI variables, or "" if the definition names none."""
    sources = (part.source for part in Vm(xml).parts_of(DeviceKind.UEFI_VARIABLES))
    return next((source.path for source in sources if source), "")


def list_devices_not_backed_up(vm: Vm, media: Mapping[str, Path]) -> tuple[DeviceOrSetting, ...]:
    """Return the parts that a backup lacks. `media` has the saved media by target."""
    boot_files = restore.list_boot_files(vm)
    omitted = group_devices_by_action(vm.parts, GuestOperation.BACKUP).omitted
    return (
        *(part for part in vm.parts_of(DeviceKind.MEDIA) if part.name not in media),
        *(part for part in omitted if part.name not in boot_files),
    )


def make_restored_definition(
    vm: Vm,
    name: str,
    uuid: str,
    sources: Mapping[str, DeviceSource],
    boot_files: Mapping[str, Path],
) -> tuple[Vm, tuple[DeviceOrSetting, ...]]:
    """Return the definition of a restored VM, and the parts that were left out of it.

    A backup is not trusted, so the result names only files that the restore creates: the sources of
    drives by their targets, and boot files by their names. Under another name the VM gets a new
    identity, with `uuid`.
    """
    omitted = [
        part
        for part in group_devices_by_action(vm.parts, GuestOperation.RESTORE).omitted
        if part.kind is not DeviceKind.HOST_FILE or part.name not in boot_files
    ]
    omitted += [part for part in vm.parts_of(*DRIVES) if part.name not in sources]
    new = restore.with_boot_files(
        restore.replace_drive_sources(vm.without(omitted), sources), boot_files
    )
    # A backup has neither snapshots nor detached disks.
    new = without_volume_record(restore.restrict_host_access(new)).with_new_generation_id()
    if vm.name != name:
        new = new.as_clone(name, uuid)
    return new.with_variables_at(_choose_variables(new)), tuple(dict.fromkeys(omitted))


def make_disk_source(place: Path) -> DeviceSource:
    """Return the source of a restored disk: a raw device, or a qcow2 file."""
    return DeviceSource(str(place), format=RAW if place.is_relative_to("/dev") else "qcow2")


def _choose_variables(vm: Vm) -> Path:
    """Return the path for the UEFI variables. A path outside libvirt's directory is replaced."""
    path = Path(find_uefi_variables_path(vm.xml))
    own = path.parent == firmware.VARIABLES_FOLDER and path.name != ".."
    return path if own else firmware.get_default_nvram_path(vm.name)
