"""The drives of a VM on Proxmox VE, at the controllers and addresses that they have there. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from urllib.parse import unquote

from agent.importing.model import Bus, Controller, Drive, ForeignVm, PciSlot
from agent.importing.settings import Settings, decode_configuration

DRIVES_PER_BUS: dict[Bus, int] = {"ide": 4, "scsi": 31, "virtio": 16, "sata": 6}
SCSI_MODELS = {
    "lsi": "lsilogic",
    "virtio-scsi-pci": "virtio-scsi",
    "virtio-scsi-single": "virtio-scsi",
    "pvscsi": "vmpvscsi",
    "megasas": "lsisas1078",
}
LSI_UNITS = 7
# q35 has no IDE; these drives are at the following ports of its own SATA controller.
Q35_IDE_PORTS = (0, 2, 1, 3)
CACHE_MODES = ("none", "writethrough", "writeback", "directsync", "unsafe")
SERIAL_CHARACTERS = 20
# Where and how the data was stored.
STORAGE_OPTIONS = "file|volume|size|format|media|backup|replicate"


def map_devices(config: bytes, devices: Mapping[str, int]) -> dict[str, str]:
    """Return the name of the archive's device for each key, such as "scsi0"."""
    lines = re.findall(
        r"^#qmdump#map:([^:\s]+):([^:\s]+):", decode_configuration(config), re.MULTILINE
    )
    keys = {name: name.removeprefix("drive-").removesuffix("-backup") for name in devices}
    keys |= {name: key for key, name in lines if name in devices}
    return {key: name for name, key in keys.items()}


def read_drives(
    settings: Settings, vm: ForeignVm, mapped: Mapping[str, str], sizes: Mapping[str, int]
) -> dict[str, Drive]:
    """Add the drives and their controllers to the VM, and return the drives by key."""
    scsi = settings.take_choice("scsihw", {name: name for name in SCSI_MODELS}, "lsi")
    drives: dict[str, Drive] = {}
    for bus, count in DRIVES_PER_BUS.items():
        for number, key in settings.list_numbered(bus, count):
            options = settings.take_options(key, "file")
            volume = options.take("file") or options.take("volume")
            drive = Drive(bus=bus, is_cdrom=options.take("media") == "cdrom")
            if key in mapped:
                drive.is_cdrom, drive.content = False, mapped[key]
                drive.size_bytes = sizes[drive.content]
                _read_disk_options(options, drive)
                if bus == "scsi" and not vm.is_windows:
                    # Linux names /dev/disk/by-id after QEMU's device ID, which this sets too.
                    drive.identity.setdefault("serial", f"drive-{key}")
            else:
                options.ignore()
                is_seed = bool(re.search(r"[:/]vm-[0-9]+-cloudinit(\.\w+)?$", volume))
                if not drive.is_cdrom or bus == "virtio":
                    vm.left_out.append(f"{key} (the disk is not in the backup)")
                    continue
                drive.is_seed = is_seed and not any(x.is_seed for x in drives.values())
                if volume != "none" and not is_seed:
                    vm.left_out.append(f"the medium in {key}")
            _place(drive, number, scsi, vm)
            drives[key] = drive
    vm.drives = list(drives.values())
    if vm.has_uefi and any(each.model not in ("", "virtio-scsi") for each in vm.controllers):
        vm.warnings.append(
            f"Debian's UEFI firmware cannot boot from the SCSI controller {scsi}. If the system is "
            "on it, switch to VirtIO SCSI or SATA on Proxmox VE, and import a new backup."
        )
    return drives


def _read_disk_options(options: Settings, drive: Drive) -> None:
    options.ignore(STORAGE_OPTIONS)
    if cache := options.take_match("cache", "|".join(CACHE_MODES)):
        drive.driver["cache"] = cache
    discard = options.take_choice("discard", {"on": "unmap", "ignore": "ignore"}, "ignore")
    drive.driver["discard"] = discard
    serial = unquote(options.values.get("serial", ""))
    # libvirt accepts only these characters.
    if re.fullmatch(r"[A-Za-z0-9_ .+-]{1,36}", serial) and options.take("serial"):
        drive.identity["serial"] = serial if drive.bus == "scsi" else serial[:SERIAL_CHARACTERS]
    if drive.bus != "virtio":
        drive.is_ssd = options.take_flag("ssd")
    if drive.bus in ("scsi", "virtio"):
        drive.is_read_only = options.take_flag("ro")
    if drive.bus == "scsi":
        patterns = {"wwn": "0x[0-9a-fA-F]{16}", "vendor": "[ -~]{1,8}", "product": "[ -~]{1,16}"}
        for name, pattern in patterns.items():
            if text := options.take_match(name, pattern):
                drive.identity[name] = text


def _place(drive: Drive, number: int, scsi: str, vm: ForeignVm) -> None:
    is_q35 = vm.chipset == "q35"
    if drive.bus == "virtio":
        drive.slot = (0, 0x0A + number) if number < 6 else (2, number - 5)
    elif drive.bus == "ide" and is_q35:
        drive.bus, drive.address = "sata", {"controller": 0, "unit": Q35_IDE_PORTS[number]}
    elif drive.bus == "ide":
        drive.address = {"controller": 0, "bus": number // 2, "unit": number % 2}
    elif drive.bus == "sata":
        index = _add_controller(vm, "sata", "", (0, 7), first=int(is_q35))
        drive.address = {"controller": index, "unit": number}
    else:
        slot, address = _locate_scsi_drive(number, scsi)
        index = _add_controller(vm, "scsi", SCSI_MODELS[scsi], slot)
        drive.address = {"controller": index, **address}


def _locate_scsi_drive(number: int, scsi: str) -> tuple[PciSlot, dict[str, int]]:
    """Return the slot of a drive's controller, and the drive's address on it."""
    if scsi == "lsi":
        controller, unit = divmod(number, LSI_UNITS)
        return (0, 5 + controller) if controller < 2 else (4, controller - 1), {"unit": unit}
    if scsi == "pvscsi":
        return (0, 5), {"target": number}
    return (3, number + 1) if scsi == "virtio-scsi-single" else (0, 5), {"unit": number}


def _add_controller(vm: ForeignVm, bus: Bus, model: str, slot: PciSlot, first: int = 0) -> int:
    """Return the index of the controller in a slot. libvirt would fill gaps between indexes."""
    same = {each.slot: each.index for each in vm.controllers if each.bus == bus}
    if slot not in same:
        same[slot] = first + len(same)
        vm.controllers.append(Controller(bus=bus, index=same[slot], model=model, slot=slot))
    return same[slot]
