"""Chooses QEMU's nearest equivalents of the devices of VMware and VirtualBox. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace

from agent.importing.model import (
    MAX_DRIVES,
    MAX_NICS,
    Controller,
    Drive,
    ForeignVm,
    Nic,
    SourceError,
    parse_mac,
)
from agent.importing.settings import keep_one_line

NIC_MODELS = {
    **{name: name for name in ("e1000", "e1000e", "vmxnet3", "rtl8139", "virtio")},
    **dict.fromkeys(("pcnet32", "vlance"), "pcnet"),
    **dict.fromkeys(("virtio-net", "virtionet"), "virtio"),
}
# The SCSI controllers that QEMU has, with libvirt's names.
SCSI_MODELS = {
    **dict.fromkeys(("pvscsi", "virtualscsi"), "vmpvscsi"),
    **dict.fromkeys(("lsilogicsas", "lsisas1068"), "lsisas1068"),
    **dict.fromkeys(("virtio-scsi", "virtioscsi"), "virtio-scsi"),
}
# Windows XP, Server 2003 ("winNet") and their predecessors; and Vista and Server 2008.
WINDOWS_WITHOUT_AHCI = re.compile(
    r"(?i)(windows|win)[ _]?(xp|net|nt|me|31|9[58]|(server )?200[03])"
)
WINDOWS_6 = re.compile(r"(?i)vista|longhorn|2008(?! ?r2)")
SATA_PORTS, IDE_DRIVES = 6, 4
MAX_SCSI_TARGETS = {"vmpvscsi": 64, "lsisas1068": 8, "virtio-scsi": 256}


@dataclass(frozen=True)
class Attachment:
    """Where a drive is in the source.

    Attributes:
        kind: "ide", "sata", "nvme", "virtio", or the lowercase model of a SCSI controller.
        controller: Distinguishes the controllers of that kind.
    """

    kind: str
    controller: int
    unit: int
    drive: Drive


def read_system(vm: ForeignVm, system: str) -> None:
    """Adapt the VM to an operating system, by one of its names in VMware or VirtualBox."""
    vm.is_windows = bool(re.search(r"(?<!dar)win|longhorn", system, re.IGNORECASE))
    vm.has_local_clock = vm.is_windows
    vm.needs_ide = vm.is_windows and bool(WINDOWS_WITHOUT_AHCI.search(system))
    vm.has_hyperv = vm.is_windows and not vm.needs_ide and not WINDOWS_6.search(system)


def add_nic(vm: ForeignVm, model: str, mac: str, network: str, *, is_connected: bool) -> None:
    """Add a NIC of the same model, if QEMU has it. Raises SourceError."""
    name = f"net{len(vm.nics)}"
    if len(vm.nics) >= MAX_NICS:
        raise SourceError(f"the VM has more than {MAX_NICS} NICs")
    same = NIC_MODELS.get(model.lower())
    default = "rtl8139" if vm.needs_ide else "e1000e"
    if model and not same:
        vm.warnings.append(f"The model of {name} is not available, so it becomes {default}.")
    if not mac:
        vm.warnings.append(f"The source has no MAC address for {name}, so it gets a new one.")
    nic = Nic(name=name, network=keep_one_line(network), model=same or default)
    nic.mac, nic.is_connected = parse_mac(mac, name), is_connected
    vm.nics.append(nic)


def attach_drives(vm: ForeignVm, attachments: Sequence[Attachment], bus: str = "") -> None:
    """Add the drives in this order, and choose the chipset; the firmware must be chosen already.

    A disk keeps its type of controller if QEMU has it and the firmware boots from it. Otherwise it
    gets SATA, which every current system supports, or IDE if the system is older. `bus` overrides
    that. Raises SourceError.
    """
    if len(attachments) > MAX_DRIVES:
        raise SourceError(f"the VM has more than {MAX_DRIVES} drives")
    if bus == "ide" or (vm.needs_ide and not bus):
        attachments, bus = _move_to_ide(vm, attachments), ""
    ide = [each for each in attachments if each.kind == "ide"]
    needs_ide = any(not each.drive.is_cdrom for each in ide) and len(ide) <= IDE_DRIVES
    vm.chipset = "i440fx" if needs_ide and not (bus or vm.has_secure_boot_keys) else "q35"
    vm.has_smm = vm.has_uefi and vm.chipset == "q35"
    scsi: dict[tuple[str, int], list[int]] = {}
    changed = set()
    for each in attachments:
        drive = each.drive
        kind = each.kind if drive.is_cdrom or not bus else bus.replace("scsi", "virtio-scsi")
        model = SCSI_MODELS.get(kind, "")
        units = scsi.get((model, each.controller), [])
        if kind == "virtio" and not drive.is_cdrom:
            drive.bus = "virtio"
        elif kind == "ide" and vm.chipset == "i440fx":
            position = sum(other.bus == "ide" for other in vm.drives)
            drive.bus, drive.address = "ide", {"bus": position // 2, "unit": position % 2}
        elif (
            _is_usable(model, vm) and each.unit < MAX_SCSI_TARGETS[model] and each.unit not in units
        ):
            if not units:
                vm.controllers.append(Controller(bus="scsi", index=len(scsi), model=model))
            scsi[model, each.controller] = [*units, each.unit]
            index = list(scsi).index((model, each.controller))
            drive.bus, drive.address = "scsi", {"controller": index, "target": each.unit}
        else:
            index, port = divmod(sum(other.bus == "sata" for other in vm.drives), SATA_PORTS)
            drive.bus, drive.address = "sata", {"controller": index, "unit": port}
            if kind != "sata" and not drive.is_cdrom:
                changed.add(keep_one_line(kind)[:40])
        vm.drives.append(drive)
    _warn_about_sata(vm, changed)
    # The source's firmware tries its disks in turn, or knows the right one from its own variables.
    for position, drive in enumerate(vm.disks, 1):
        drive.boot = position


def _warn_about_sata(vm: ForeignVm, kinds: set[str]) -> None:
    vm.warnings += (f"The disks on the {kind} controller move to SATA." for kind in sorted(kinds))
    if kinds and vm.is_windows:
        vm.warnings.append(
            "If Windows stops with INACCESSIBLE_BOOT_DEVICE, its SATA driver is not enabled; see "
            "docs/windows.md."
        )


def _move_to_ide(vm: ForeignVm, attachments: Sequence[Attachment]) -> list[Attachment]:
    """The disks get IDE's four places first. Further disks get SATA, and further CD drives none."""
    if vm.has_secure_boot_keys:
        raise SourceError("a VM with Secure Boot cannot have IDE disks", hint="use --disk-bus sata")
    ordered = sorted(attachments, key=lambda each: each.drive.is_cdrom)
    first, others = ordered[:IDE_DRIVES], ordered[IDE_DRIVES:]
    kinds = {keep_one_line(x.kind)[:40] for x in first if not x.drive.is_cdrom} - {"ide"}
    vm.warnings += (f"The disks on the {kind} controller move to IDE." for kind in sorted(kinds))
    vm.left_out += ["a CD drive"] * any(each.drive.is_cdrom for each in others)
    if disks := [replace(each, kind="sata") for each in others if not each.drive.is_cdrom]:
        vm.warnings.append(f"IDE has {IDE_DRIVES} places, so the other disks need a SATA driver.")
    return [*(replace(each, kind="ide") for each in first), *disks]


def _is_usable(model: str, vm: ForeignVm) -> bool:
    if model == "virtio-scsi":
        return True
    # Debian's UEFI firmware has no drivers for the others. For Windows, SATA is safer than LSI SAS.
    return bool(model) and not vm.has_uefi and not (vm.is_windows and model == "lsisas1068")
