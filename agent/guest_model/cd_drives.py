"""A VM's CD drives: those for ISOs, and the one for cloud-init's seed. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from string import ascii_lowercase
from xml.etree.ElementTree import Element, SubElement

from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.document import ensure_child, get_attribute, serialize
from agent.guest_model.vm import SEED_FOLDER, Vm, get_seed_path
from agent.storage.sources import DeviceSource

SCSI_CONTROLLER = "controller[@type='scsi'][@model='virtio-scsi']"


def list_iso_drives(root: Element) -> dict[str, Element]:
    """Return the CD drives by target, such as "sda", without that of the seed."""
    drives = (x for x in root.findall("devices/disk[@device='cdrom']") if not is_seed(x))
    return {get_attribute(drive, "target", "dev"): drive for drive in drives}


def with_isos(vm: Vm, isos: Sequence[Path]) -> Vm:
    """Put the ISOs into the first drives, which are added if needed, and empty the others."""
    root = vm.copy_root()
    devices, is_q35 = ensure_child(root, "devices"), "q35" in get_attribute(
        root, "os/type", "machine"
    )
    for _ in isos[len(list_iso_drives(root)) :]:
        drive = _make_drive(devices, "sata" if is_q35 else "ide", ascii_lowercase)
        # The firmware boots from the first CD drive, which must not be the seed's.
        seed = next((x for x, each in enumerate(devices) if is_seed(each)), len(devices))
        devices.insert(seed, drive)
    vm = Vm(serialize(root))
    sources = (DeviceSource(str(iso), format="raw") for iso in isos)
    for target in list_iso_drives(root):
        vm = vm.with_source(target, next(sources, None))
    return vm


def with_seed_drive(vm: Vm, *, present: bool) -> Vm:
    """Add or remove the drive of the seed."""
    root = vm.copy_root()
    devices = ensure_child(root, "devices")
    drives = [each for each in devices.findall("disk") if is_seed(each)]
    if present:
        source = ensure_child(drives[0] if drives else _add_seed_drive(devices), "source")
        # The VM also starts on a node that has not written the seed.
        source.attrib.update(file=str(get_seed_path(vm.uuid)), startupPolicy="optional")
    for drive in () if present else drives:
        devices.remove(drive)
    return Vm(serialize(root))


def with_new_seed_drive(vm: Vm) -> Vm:
    """Connect the seed's drive, if there is one, to a controller that suits it now."""
    old = next(filter(is_seed, vm.copy_root().findall("devices/disk")), None)
    if old is None:
        return vm
    root = with_seed_drive(with_seed_drive(vm, present=False), present=True).copy_root()
    next(filter(is_seed, root.findall("devices/disk"))).extend(old.findall("alias"))
    return Vm(serialize(root))


def is_seed(drive: Element) -> bool:
    """Return whether a drive holds cloud-init's seed."""
    return Path(get_attribute(drive, "source", "file")).parent == SEED_FOLDER


def _add_seed_drive(devices: Element) -> Element:
    """The kernels of some cloud images have no SATA driver, and Windows has none for virtio."""
    controller = devices.find(SCSI_CONTROLLER)
    if controller is None and devices.find("disk/target[@bus='virtio']") is None:
        devices.append(drive := _make_drive(devices, "sata", "fedcba" + ascii_lowercase))
        return drive
    if controller is None:
        used = [int(x.get("index", 0)) for x in devices.findall("controller[@type='scsi']")]
        index = str(max(used, default=-1) + 1)
        controller = SubElement(
            devices, "controller", type="scsi", model="virtio-scsi", index=index
        )
    devices.append(drive := _make_drive(devices, "scsi", ascii_lowercase[::-1]))
    # libvirt assigns only addresses with target 0 to disks.
    place = {"controller": controller.get("index", "0"), "bus": "0", "target": "1", "unit": "0"}
    SubElement(drive, "address", {"type": "drive", **place})
    return drive


def _make_drive(devices: Element, bus: str, letters: str) -> Element:
    used = {each.get("dev") for each in devices.findall("disk/target")}
    names = [f"hd{x}" for x in "abcd"] if bus == "ide" else [f"sd{x}" for x in letters]
    target = next((name for name in names if name not in used), None)
    if target is None:
        raise SlipwayError("the VM has no room for another CD drive", code=ErrorCode.CONFLICT)
    drive = Element("disk", type="file", device="cdrom")
    SubElement(drive, "driver", name="qemu", type="raw")
    SubElement(drive, "target", dev=target, bus=bus)
    SubElement(drive, "readonly")
    return drive
