"""Describes a VM from an OVF descriptor, version 1 or 2. Pure.

Exporters disagree about prefixes and namespaces, so only the local names are compared.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from uuid import UUID
from xml.etree.ElementTree import Element, TreeBuilder
from xml.parsers import expat

from agent.guests.images.formats import MAX_DISK_BYTES
from agent.guests.metadata import MAX_DESCRIPTION_CHARACTERS
from agent.importing.hardware import Attachment, add_nic, attach_drives, read_system
from agent.importing.model import (
    MAX_CORES,
    MAX_MEMORY_MIB,
    Drive,
    ForeignVm,
    SourceError,
    make_guest_name,
)
from agent.importing.settings import (
    Settings,
    decode_configuration,
    keep_one_line,
    keep_printable,
    parse_number,
)

MAX_DEPTH = 64
MAX_NUMBER = 1 << 63
ITEM_TAGS = ("Item", "StorageItem", "EthernetPortItem")
# The values of ResourceType.
CPU, MEMORY, IDE, SCSI, NIC, OTHER_STORAGE, SERIAL = "3", "4", "5", "6", "10", "20", "21"
CDROMS, DISKS = ("15", "16"), ("17", "31")
# Every imported VM has a display and a USB controller.
DISPLAY, USB = "24", "23"
UNIT_PREFIXES = {"": 0, "k": 10, "kilo": 10, "m": 20, "mega": 20, "g": 30, "giga": 30}
# Sections that only describe the product.
DESCRIPTIVE = ("Info", "Name", "AnnotationSection", "OperatingSystemSection", "EulaSection")


@dataclass(frozen=True)
class FileReference:
    """A file of an OVF package. Sizes are in bytes, and 0 if not stated."""

    name: str
    size: int
    chunk_size: int
    is_compressed: bool


def parse_xml(data: bytes) -> Element:
    """Parse a document without its prefixes. Raises SourceError."""
    builder, parser, depth = TreeBuilder(), expat.ParserCreate(), 0

    def start(name: str, attributes: dict[str, str]) -> None:
        nonlocal depth
        depth += 1
        if depth > MAX_DEPTH:
            raise SourceError(f"the OVF file is nested more than {MAX_DEPTH} levels deep")
        kept = (pair for pair in attributes.items() if not pair[0].startswith("xmlns"))
        builder.start(name.rpartition(":")[2], {k.rpartition(":")[2]: v for k, v in kept})

    def end(name: str) -> None:
        nonlocal depth
        depth -= 1
        builder.end(name.rpartition(":")[2])

    def reject_doctype(*_declaration: object) -> None:
        raise SourceError("the OVF file has a DOCTYPE, which could name other files")

    parser.StartElementHandler, parser.EndElementHandler = start, end
    parser.CharacterDataHandler, parser.StartDoctypeDeclHandler = builder.data, reject_doctype
    try:
        parser.Parse(decode_configuration(data).strip().rstrip("\0"), True)
    except (expat.ExpatError, ValueError) as error:
        raise SourceError(f"the OVF file is truncated or damaged: {error}") from None
    root = builder.close()
    if root.tag != "Envelope":
        raise SourceError("the file is XML, but not an OVF descriptor")
    return root


def describe_vm(
    data: bytes, wanted: str = "", bus: str = "", firmware: str = ""
) -> tuple[ForeignVm, dict[str, FileReference]]:
    """Return the VM, and the package's files by the IDs that are its disks' contents.

    `wanted` chooses among several VMs; `bus` and `firmware` ("bios" or "uefi") override the
    source's. Raises SourceError.
    """
    root = parse_xml(data)
    system = _choose_system(root, wanted)
    hardware = system.find("VirtualHardwareSection")
    if hardware is None:
        raise SourceError("the OVF file describes no virtual hardware")
    vm = ForeignVm(name=make_guest_name(_get_text(system, "Name") or system.get("id", "")))
    notes = keep_printable(_get_text(system, "AnnotationSection/Annotation"))
    vm.metadata = {"description": notes[:MAX_DESCRIPTION_CHARACTERS]}
    _read_platform(system, hardware, vm, firmware)
    files = {each.get("id", ""): _read_file(each) for each in root.findall("References/File")}
    items = list(_list_items(root, hardware))
    attach_drives(vm, _list_drives(root, items, files, vm), bus)
    adapters = system.findall("Machine/Hardware/Network/Adapter[@enabled='true']")
    for item in items:
        _read_item(item, vm, adapters)
    _list_left_out(system, vm)
    return vm, files


def _get_text(element: Element, path: str) -> str:
    return element.findtext(path, "").strip()


def _choose_system(root: Element, wanted: str) -> Element:
    systems = {each.get("id", ""): each for each in root.iter("VirtualSystem")}
    if not systems and root.find("Content") is not None:
        raise SourceError(
            "the file has OVF version 0.9, which is not supported",
            hint="convert it with VMware's ovftool, or import its disk image",
        )
    if not systems:
        raise SourceError("the OVF file describes no VM")
    if len(systems) == 1 and not wanted:
        return next(iter(systems.values()))
    if not wanted or wanted not in systems:
        raise SourceError(
            (
                f"the OVF file has no VM {wanted!r}"
                if wanted
                else "the OVF file describes several VMs"
            ),
            hint=f"choose one with --system: {', '.join(map(repr, systems))[:1000]}",
        )
    return systems[wanted]


def _read_platform(system: Element, hardware: Element, vm: ForeignVm, firmware: str) -> None:
    section = system.find("OperatingSystemSection")
    if section is not None:
        names = (_get_text(section, "OSType"), _get_text(section, "Description"))
        read_system(vm, section.get("osType") or " ".join(names))
    extras = (each for each in hardware if each.tag in ("Config", "ExtraConfig"))
    settings = Settings({each.get("key", ""): each.get("value", "") for each in extras})
    has_uefi = settings.take_choice("firmware", {"efi": True, "bios": False}, False)
    has_uefi |= any("EFI" in x.get("type", "") for x in system.findall("Machine/Hardware/Firmware"))
    vm.has_uefi = firmware == "uefi" if firmware else has_uefi
    secure = ("bootOptions.efiSecureBootEnabled", "uefi.secureBoot.enabled")
    vm.has_secure_boot_keys = any([settings.take_flag(key) for key in secure]) and vm.has_uefi
    # VirtualBox adds its own description of the VM.
    machine = system.find("Machine")
    text = settings.take("uuid") or ("" if machine is None else machine.get("uuid", ""))
    try:
        vm.uuid = str(UUID(text)) if text and UUID(text).int else ""
    except ValueError:
        raise SourceError("the VM's UUID is invalid") from None
    vm.left_out += (x for x in settings.list_left_out() if settings.values.get(x) != "false")


def _read_file(element: Element) -> FileReference:
    compression = element.get("compression", "identity")
    if compression not in ("", "identity", "gzip"):
        raise SourceError(f"the compression {compression[:40]!r} is not supported")
    size, chunk_size = (
        parse_number(element.get(name) or "0", f"File {name}", 0, MAX_NUMBER)
        for name in ("size", "chunkSize")
    )
    return FileReference(element.get("href", ""), size, chunk_size, compression == "gzip")


def _list_items(root: Element, hardware: Element) -> Iterator[Settings]:
    """Yield the devices of the default configuration. Items with the same ID add to each other."""
    offered = root.findall("DeploymentOptionSection/Configuration")
    default = [x for x in offered if x.get("default") in ("true", "1")] or offered
    chosen = default[0].get("id") if default else None
    merged: dict[object, dict[str, str]] = {}
    for item in hardware:
        is_chosen = not item.get("configuration") or chosen in item.attrib["configuration"].split()
        if item.tag in ITEM_TAGS and is_chosen and item.get("bound", "normal") == "normal":
            values = {child.tag: (child.text or "").strip() for child in item}
            number = values.setdefault("InstanceID", values.get("InstanceId", ""))
            # Some exporters give different devices the same ID.
            is_variant = "configuration" in item.attrib
            key = (number, values.get("ResourceType"))
            merged.setdefault(key if is_variant or key not in merged else item, {}).update(values)
    return (Settings(values) for values in merged.values())


def _read_item(item: Settings, vm: ForeignVm, adapters: list[Element]) -> None:
    kind, subtype = item.take("ResourceType"), item.take("ResourceSubType")
    if kind == CPU:
        vm.cores = item.take_number("VirtualQuantity", 1, 1, MAX_CORES)
        per_socket = item.take_number("CoresPerSocket", 0, 0, MAX_CORES) or vm.cores
        vm.sockets = 1 if vm.cores % per_socket else vm.cores // per_socket
    elif kind == MEMORY:
        size = _parse_size(item.take("VirtualQuantity"), item.take("AllocationUnits", "MB"))
        vm.memory_mib = parse_number(str(size >> 20), "memory in MiB", 4, MAX_MEMORY_MIB)
    elif kind == NIC:
        adapter = adapters[len(vm.nics)].attrib if len(vm.nics) < len(adapters) else {}
        model = "virtio" if adapter.get("type") == "virtio" else subtype
        mac = item.take("Address") or adapter.get("MACAddress", "")
        is_connected = item.take_flag("AutomaticAllocation", True)
        add_nic(vm, model, mac, item.take("Connection"), is_connected=is_connected)
    elif kind == SERIAL and len(vm.serial_ports) < 4:
        vm.serial_ports.append(len(vm.serial_ports))
    elif subtype.lower() == "vmware.vtpm":
        vm.tpm = "2.0"
        vm.left_out.append("the state of the TPM")
    elif kind not in (IDE, SCSI, OTHER_STORAGE, DISPLAY, USB, *CDROMS, *DISKS):
        name = item.take("ElementName") or item.take("Caption") or f"of type {kind}"
        vm.left_out.append(f"the device {keep_one_line(name)[:100]}")


def _list_drives(
    root: Element, items: list[Settings], files: dict[str, FileReference], vm: ForeignVm
) -> list[Attachment]:
    disks = {each.get("diskId", ""): each for each in root.findall("DiskSection/Disk")}
    controllers = {
        item.take("InstanceID"): (position, kind)
        for position, item in enumerate(items)
        if (kind := _name_controller(item))
    }
    found = []
    for position, item in enumerate(items):
        kind, resource = item.take("ResourceType"), item.take("HostResource")
        if kind in CDROMS:
            drive = Drive(bus="sata", is_cdrom=True)
            if resource:
                vm.left_out.append("the medium in a CD drive")
        elif kind in DISKS:
            drive = _read_disk(item, disks, files)
        else:
            continue
        controller, name = controllers.get(item.take("Parent"), (len(items), "sata"))
        unit = item.take_number("AddressOnParent", position, 0, 65535)
        found.append(Attachment(name, controller, unit, drive))
    # The first disk in the file is the system's, so its controller comes first.
    order = {x.controller: n for n, x in reversed(list(enumerate(found))) if not x.drive.is_cdrom}
    return sorted(found, key=lambda x: (order.get(x.controller, len(found)), x.controller, x.unit))


def _name_controller(item: Settings) -> str:
    subtype = item.take("ResourceSubType").lower()
    if item.take("ResourceType") == OTHER_STORAGE:
        return (
            "nvme"
            if "nvme" in subtype
            else subtype if "scsi" in subtype or "sas" in subtype else "sata"
        )
    return {IDE: "ide", SCSI: subtype or "lsilogic"}.get(item.take("ResourceType"), "")


def _read_disk(item: Settings, disks: dict[str, Element], files: dict[str, FileReference]) -> Drive:
    resource = item.take("HostResource")
    if not resource:
        amount = item.take("Reservation") or item.take("VirtualQuantity")
        return _make_disk("", _parse_size(amount, item.take("AllocationUnits", "byte")))
    match = re.fullmatch("(?:ovf:)?/?(disk|file)/(.+)", resource)
    if match and match[1] == "file" and match[2] in files:
        return _make_disk(match[2], 0)
    disk = disks.get(match[2]) if match and match[1] == "disk" else None
    if disk is None or (disk.get("fileRef") and disk.get("fileRef") not in files):
        raise SourceError(f"the disk {resource[:100]!r} is not a part of the package")
    if disk.get("parentRef"):
        raise SourceError("a disk has a backing file", hint="export the VM without its snapshots")
    capacity = disk.get("capacity", "0")
    # The capacity may be a property that the user chooses; the image knows its own.
    capacity = "0" if capacity.startswith("${") and disk.get("fileRef") else capacity
    size = _parse_size(capacity, disk.get("capacityAllocationUnits", "byte"))
    return _make_disk(disk.get("fileRef", ""), size)


def _make_disk(content: str, size: int) -> Drive:
    if size > MAX_DISK_BYTES or not (size or content):
        raise SourceError(f"a disk is empty or larger than {MAX_DISK_BYTES >> 40} TiB")
    return Drive(bus="sata", content=content, size_bytes=size)


def _parse_size(amount: str, units: str) -> int:
    """Return bytes. The units are as in "byte * 2^20", "MegaBytes" or "MB"."""
    number, text = parse_number(amount.strip(), "size", 0, MAX_NUMBER), "".join(
        units.lower().split()
    )
    if match := re.fullmatch(r"bytes?\*(2|10)\^([0-9]{1,2})", text):
        return int(number * int(match[1]) ** int(match[2]))
    if (match := re.fullmatch("([a-z]*?)(?:bytes?|i?b)", text)) and match[1] in UNIT_PREFIXES:
        return number << UNIT_PREFIXES[match[1]]
    raise SourceError(f"the unit {units[:40]!r} is not supported")


def _list_left_out(system: Element, vm: ForeignVm) -> None:
    for section in system:
        if section.tag == "ProductSection":
            keys = (keep_one_line(each.get("key", "")) for each in section.iter("Property"))
            vm.left_out += (f"the property {key[:100]}" for key in keys)
        elif section.tag == "Machine":
            vm.left_out.append("VirtualBox's own settings")
        elif section.tag not in (*DESCRIPTIVE, "VirtualHardwareSection"):
            vm.left_out.append(f"the section {section.tag[:100]}")
