"""Reads, adds and removes the disks of a VM's definition. Pure."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from string import ascii_lowercase
from typing import Literal
from xml.etree.ElementTree import Element, SubElement

from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.document import get_attribute, parse, serialize
from agent.guest_model.domain import parse_source
from agent.guest_model.excluded_disks import list_excluded_disks, with_exclusion
from agent.guest_model.vm import Vm
from agent.storage.sources import DeviceSource, is_independent

Bus = Literal["virtio", "scsi", "sata", "ide"]
TARGET_PREFIXES: dict[Bus, str] = {"virtio": "vd", "scsi": "sd", "sata": "sd", "ide": "hd"}
HOT_PLUG_BUSES = ("virtio", "scsi", "usb")
SCSI_CONTROLLER = "<controller type='scsi' index='0' model='virtio-scsi'/>"
# Settings of a source without which its data cannot be read, with their descriptions.
SOURCE_LAYERS = {"encryption": "encrypted", "slices": "a slice", "dataStore": "split in two files"}


@dataclass(frozen=True)
class Disk:
    """A disk or LUN of a VM, but not a removable medium.

    Attributes:
        target: Its name in the VM, such as "vda".
        alias: Its device's name in QEMU, while the VM runs.
        shareable: Other VMs may write to it too.
        layer: Why its data is not simply that of its source, such as "encrypted"; usually empty.
        mirror: The destination of a block copy that is in progress.
    """

    target: str
    source: DeviceSource
    bus: str = ""
    alias: str = ""
    read_only: bool = False
    shareable: bool = False
    layer: str = ""
    mirror: DeviceSource | None = None

    @property
    def is_own(self) -> bool:
        """Whether the volume belongs to the VM. It only uses some, such as read-only ones."""
        return not (self.read_only or self.shareable or self.is_independent)

    @property
    def is_independent(self) -> bool:
        """Whether the volume belongs to no guest, and so is in no snapshot, clone or backup."""
        return is_independent(str(self.source))


def list_disks(vm: Vm) -> tuple[Disk, ...]:
    """Return the disks and LUNs that have a source."""
    return tuple(
        _parse_disk(element, source)
        for element in vm.root.findall("devices/disk")
        if element.get("device", "disk") in ("disk", "lun") and element.get("type") != "dir"
        if (source := parse_source(element))
    )


def _parse_disk(disk: Element, source: DeviceSource) -> Disk:
    layers = (
        text
        for tag, text in SOURCE_LAYERS.items()
        if disk.find(tag) is not None or disk.find(f"source/{tag}") is not None
    )
    is_nested = source.path.startswith("/dev/") and source.format not in ("", "raw")
    mirror = disk.find("mirror")
    return Disk(
        target=get_attribute(disk, "target", "dev"),
        source=source,
        bus=get_attribute(disk, "target", "bus"),
        alias=get_attribute(disk, "alias", "name"),
        read_only=disk.find("readonly") is not None,
        shareable=disk.find("shareable") is not None,
        layer=next(layers, f"a {source.format} image on a device" if is_nested else ""),
        mirror=None if mirror is None else parse_source(mirror),
    )


def is_mirror_ready(vm: Vm, target: str) -> bool:
    """Return whether the block copy of a running VM's disk has all data."""
    disks = _find(vm.root, target)
    return any(get_attribute(disk, "mirror", "ready") == "yes" for disk in disks)


def has_connected_agent(vm: Vm) -> bool:
    """Return whether a running VM has started its guest agent."""
    path = "devices/channel/target[@name='org.qemu.guest_agent.0'][@state='connected']"
    return vm.root.find(path) is not None


def list_targets(vm: Vm) -> frozenset[str]:
    """Return the targets of all drives, including empty ones."""
    return frozenset(x.get("dev", "") for x in vm.root.findall("devices/disk/target"))


def find_free_target(vm: Vm, bus: Bus, taken: Collection[str] = ()) -> str:
    """Return the first unused target on a bus. Raises SlipwayError if there is none."""
    # An IDE controller has four ports.
    letters = "abcd" if bus == "ide" else ascii_lowercase
    pairs = [] if bus == "ide" else [first + second for first in letters for second in letters]
    suffixes = [*letters, *pairs]
    used = {*list_targets(vm), *taken}
    for suffix in suffixes:
        target = f"{TARGET_PREFIXES[bus]}{suffix}"
        if target not in used:
            return target
    raise SlipwayError(f"the {bus} bus of {vm.name} is full", code=ErrorCode.CONFLICT)


def needs_scsi_controller(vm: Vm, bus: Bus) -> bool:
    """Return whether a disk on this bus needs SCSI_CONTROLLER. libvirt would add an LSI one."""
    return bus == "scsi" and vm.root.find("devices/controller[@type='scsi']") is None


def with_new_disk(
    vm: Vm, source: DeviceSource, bus: Bus = "virtio", target: str = "", *, shared: bool = False
) -> Vm:
    """Add a disk that passes on discards. A target that exists already only gets the source.

    shared: the source is on shared storage. The node then caches none of it, like any device.
    """
    target, root = target or find_free_target(vm, bus), vm.copy_root()
    if target not in list_targets(vm):
        devices = root.find("devices")
        devices = SubElement(root, "devices") if devices is None else devices
        if needs_scsi_controller(vm, bus):
            SubElement(devices, "controller", type="scsi", index="0", model="virtio-scsi")
        disk = SubElement(devices, "disk", device="disk")
        driver = SubElement(disk, "driver", name="qemu", discard="unmap")
        if shared or source.protocol or source.path.startswith("/dev/"):
            driver.set("cache", "none")
        SubElement(disk, "target", dev=target, bus=bus)
    return with_exclusion(Vm(serialize(root)).with_source(target, source), target, excluded=False)


def with_cache_mode(vm: Vm, target: str, *, direct: bool) -> Vm:
    """Have a disk bypass the node's page cache, or use it. A special cache mode is kept."""
    root = vm.copy_root()
    for driver in (x for disk in _find(root, target) for x in disk.findall("driver")):
        if direct:
            driver.attrib.setdefault("cache", "none")
        elif driver.get("cache") == "none" and driver.get("io") != "native":
            del driver.attrib["cache"]
    return Vm(serialize(root))


def with_moved_disk(vm: Vm, target: str, source: DeviceSource) -> Vm:
    """Give a disk a copy of its data as its source, without the settings of another format."""
    root = vm.with_source(target, source).copy_root()
    for disk in _find(root, target):
        if disk.get("device") == "lun":
            disk.set("device", "disk")
            for name in ("sgio", "rawio"):
                disk.attrib.pop(name, None)
        for driver in disk.findall("driver") if source.format == "raw" else ():
            driver.attrib.pop("discard_no_unref", None)
            for cache in driver.findall("metadata_cache"):
                driver.remove(cache)
    return with_exclusion(Vm(serialize(root)), target, excluded=target in list_excluded_disks(vm))


def without_disk(vm: Vm, target: str) -> Vm:
    """Remove the drive with this target, if there is one."""
    root = vm.copy_root()
    gone = _find(root, target)
    for devices in root.findall("devices"):
        devices[:] = [each for each in devices if each not in gone]
    return with_exclusion(Vm(serialize(root)), target, excluded=False)


def format_disk(vm: Vm, target: str) -> str:
    """Return the XML of a drive, for hot-plugging."""
    return "".join(map(serialize, _find(vm.root, target)))


def format_copy_destination(source: DeviceSource) -> str:
    """Return the XML that names the destination of a block copy."""
    holder = Vm("<domain><devices><disk><target dev='copy'/></disk></devices></domain>")
    (disk,) = _find(holder.with_source("copy", source).copy_root(), "copy")
    del disk[0]
    return serialize(disk)


def list_snapshot_files(xml: str) -> dict[str, set[str]]:
    """Return a libvirt snapshot's overlay and base by target. The key "" has its memory."""
    root = parse(xml, "domainsnapshot")
    found = {"": {get_attribute(root, "memory", "file")}}
    bases = {get_attribute(x, "target", "dev"): x for x in root.findall("domain/devices/disk")}
    for overlay in root.findall("disks/disk[@snapshot='external']"):
        both = (overlay, bases.get(target := overlay.get("name", ""), overlay))
        found[target] = {get_attribute(each, "source", "file") for each in both}
    return {target: files - {""} for target, files in found.items()}


def format_memory_snapshot(running: Vm, path: Path) -> str:
    """Return the XML that requests a snapshot of the VM's memory, and of none of its drives."""
    request = Element("domainsnapshot")
    SubElement(request, "memory", snapshot="external", file=str(path))
    drives = SubElement(request, "disks")
    for target in sorted(list_targets(running)):
        SubElement(drives, "disk", name=target, snapshot="no")
    return serialize(request)


def _find(domain: Element, target: str) -> list[Element]:
    disks = domain.findall("devices/disk")
    return [disk for disk in disks if get_attribute(disk, "target", "dev") == target]
