"""What a backup saves of a VM's definition, and the definition of a restored VM. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.guest_model import firmware, restore
from agent.guest_model.cloud_init import as_new_instance
from agent.guest_model.excluded_disks import DISK_KINDS, list_excluded_disks
from agent.guest_model.nics import list_nics, with_nic_policies
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guest_model.vm import DRIVES, Vm
from agent.guest_model.volume_record import without_volume_record
from agent.storage.sources import DeviceSource

RAW = "raw"
# A target becomes a part of file names.
TARGET_PATTERN = re.compile(r"[a-z]+[0-9]*")


def list_saved_disks(vm: Vm, stored: Vm | None = None) -> list[str]:
    """Return the targets, such as "vda", of the disks and LUNs that `stored` does not exclude.

    Raises SlipwayError.
    """
    for part in vm.parts_of(*DRIVES):
        if not TARGET_PATTERN.fullmatch(part.name):
            raise SlipwayError(f"the VM's definition has a drive with the target {part.name!r}")
    excluded = list_excluded_disks(vm, stored)
    return [part.name for part in vm.parts_of(*DISK_KINDS) if part.name not in excluded]


def list_disk_formats(xml: str, stored: Vm | None = None) -> dict[str, str]:
    """Return the format of each of `list_saved_disks`, for a backup in a directory.

    Raises SlipwayError if such a backup cannot have one of them.
    """
    vm, found = Vm(xml), {}
    saved = list_saved_disks(vm, stored)
    refused = group_devices_by_action(vm.parts, GuestOperation.BACKUP).refused
    for part in (each for each in vm.parts_of(*DISK_KINDS) if each.name in saved):
        if part in refused or part.source is None or part.source.protocol:
            raise SlipwayError(
                f"the disk {part.name} cannot be backed up: network disks are not supported",
                hint="back it up to a repository; see: slipway backup repository create --help",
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
    *,
    is_copy: bool | None = None,
) -> tuple[Vm, tuple[DeviceOrSetting, ...]]:
    """Return the definition of a restored VM, and the parts that were left out of it.

    A backup is not trusted, so the result names only files that the restore creates: the sources of
    drives by their targets, and boot files by their names. A copy gets a new identity, with
    `uuid`. By default, a VM with another name is a copy.
    """
    replaced = {DeviceKind.HOST_FILE: boot_files.keys(), DeviceKind.NETWORK_DISK: sources.keys()}
    omitted = [
        part
        for part in group_devices_by_action(vm.parts, GuestOperation.RESTORE).omitted
        if part.name not in replaced.get(part.kind, ())
    ]
    omitted += [part for part in vm.parts_of(*DRIVES) if part.name not in sources]
    new = restore.with_boot_files(
        restore.replace_drive_sources(vm.without(omitted), sources), boot_files
    )
    # A backup has neither snapshots nor detached disks.
    new = without_volume_record(restore.restrict_host_access(new)).with_new_generation_id()
    nics = list_nics(new)
    new = with_nic_policies(new, {nic.mac: nic.policy.for_restore() for nic in nics})
    unguarded = (f"guard off of {nic.name}" for nic in nics if nic.guard == "off")
    omitted += [DeviceOrSetting(DeviceKind.SECURITY_OVERRIDE, each) for each in unguarded]
    if vm.name != name if is_copy is None else is_copy:
        new = as_new_instance(new.as_clone(name, uuid))
    # Another VM may have, or may get, the file that is named after the saved VM.
    is_changed = (vm.name == name) != (vm.uuid == new.uuid)
    variables = firmware.get_default_nvram_path(new.uuid) if is_changed else _choose_variables(new)
    return new.with_name(name).with_variables_at(variables), tuple(dict.fromkeys(omitted))


def _choose_variables(vm: Vm) -> Path:
    """Return the path for the UEFI variables. A path outside libvirt's directory is replaced."""
    path = Path(find_uefi_variables_path(vm.xml))
    own = path.parent == firmware.VARIABLES_FOLDER and path.name != ".."
    return path if own else firmware.get_default_nvram_path(vm.name)
