"""A VM's drives by slot, their options, and the order in which the firmware tries them. Pure.

A slot is a bus and a number, such as scsi0. A drive that was given a slot has it as its alias.
The slot of any other drive follows from its address.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import count
from string import ascii_lowercase
from typing import Annotated, ClassVar, Literal, cast
from xml.etree.ElementTree import Element, SubElement

from pydantic import Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.request_fields import NONE, OPEN, Option
from agent.guest_model.cd_drives import is_seed
from agent.guest_model.devices import read_chipset
from agent.guest_model.disks import TARGET_PREFIXES, Bus, find_free_target, list_targets
from agent.guest_model.document import (
    ensure_child,
    get_attribute,
    get_text,
    remove_children,
    serialize,
)
from agent.guest_model.domain import parse_source
from agent.guest_model.excluded_disks import list_excluded_disks, with_exclusion
from agent.guest_model.hardware import read_hardware
from agent.guest_model.nics import list_interfaces
from agent.guest_model.vm import Vm
from agent.storage.sources import DeviceSource

SLOT = r"ide[0-3]|sata[0-5]|virtio(?:[0-9]|1[0-5])|scsi(?:[12]?[0-9]|30)"
Slot = Annotated[str, Field(pattern=f"^(?:{SLOT})$")]
DriveKind = Literal["disk", "cdrom", "seed"]
# libvirt gives each controller this many drives.
UNITS = {"scsi": 7, "sata": 6, "ide": 4}
Limit = Annotated[str, Field(pattern=r"^(total|read|write)_(bytes|iops)_sec(_max(_length)?)?$")]
_DRIVER_OPTIONS = ("cache", "io", "error_policy", "rerror_policy")


class DriveOptions(LenientModel):
    """How QEMU presents a drive. An empty text selects QEMU's default."""

    OPTION_GROUP: ClassVar[str] = "drive"

    cache: Annotated[
        Literal["", "none", "writethrough", "writeback", "directsync", "unsafe"],
        OPEN,
        Option("cache mode", empty=("default",)),
    ] = ""
    io: Annotated[
        Literal["", "threads", "native", "io_uring"],
        OPEN,
        Option("how QEMU performs I/O", empty=("default",)),
    ] = ""
    error_policy: Annotated[
        Literal["", "stop", "report", "ignore", "enospace"],
        OPEN,
        Option("what a failed write does", empty=("default",)),
    ] = ""
    rerror_policy: Annotated[
        Literal["", "stop", "report", "ignore"],
        OPEN,
        Option("what a failed read does", name="read-error-policy", empty=("default",)),
    ] = ""
    discard: Annotated[bool, OPEN, Option("pass discards on to the storage")] = False
    ssd: Annotated[bool, OPEN, Option("present it as an SSD")] = False
    io_thread: Annotated[bool, OPEN, Option("serve it in an I/O thread; SCSI drives share one")] = (
        False
    )
    read_only: Annotated[bool, OPEN, Option("refuse writes")] = False
    serial: Annotated[
        str,
        Field(pattern=r"^[A-Za-z0-9_.+ -]{0,255}$"),
        OPEN,
        Option("serial number", "TEXT", empty=NONE),
    ] = ""
    wwn: Annotated[
        str,
        Field(pattern=r"^((0x)?[0-9a-fA-F]{16})?$"),
        OPEN,
        Option("World Wide Name", "HEX", empty=NONE),
    ] = ""
    limits: Annotated[
        dict[Limit, Annotated[int, Field(ge=0, le=10**15)]],
        OPEN,
        Option("I/O limit of libvirt, such as total_iops_sec=500", "LIMIT=NUMBER", empty=NONE),
    ] = {}
    backup: Annotated[bool, OPEN, Option("include it in backups")] = True


class Drive(LenientModel):
    """A disk, a CD drive, or the drive of cloud-init's seed."""

    slot: str
    target: str
    kind: DriveKind
    source: DeviceSource | None
    options: DriveOptions


def split_slot(slot: str) -> tuple[Bus, int]:
    """Return a slot's bus and number."""
    bus = slot.rstrip("0123456789")
    return cast(Bus, bus), int(slot[len(bus) :])


def list_drives(vm: Vm) -> dict[str, Drive]:
    """Return the drives by slot. Floppy and USB drives have none."""
    root, excluded = vm.root, list_excluded_disks(vm)
    return {
        slot: Drive(
            slot=slot,
            target=get_attribute(each, "target", "dev"),
            kind="seed" if is_seed(each) else "cdrom" if each.get("device") == "cdrom" else "disk",
            source=parse_source(each),
            options=_read_options(root, each, excluded),
        )
        for slot, each in _list_elements(root).items()
    }


def _list_elements(root: Element) -> dict[str, Element]:
    found: dict[str, Element] = {}
    others = []
    for drive in root.findall("devices/disk"):
        if alias := re.fullmatch(f"ua-({SLOT})", get_attribute(drive, "alias", "name")):
            found[alias[1]] = drive
        elif get_attribute(drive, "target", "bus") in TARGET_PREFIXES:
            others.append(drive)
    for drive in sorted(others, key=is_seed):
        found[next(slot for slot in _suggest_slots(drive) if slot not in found)] = drive
    return dict(sorted(found.items(), key=lambda item: split_slot(item[0])))


def _suggest_slots(drive: Element) -> Iterator[str]:
    bus, target = get_attribute(drive, "target", "bus"), get_attribute(drive, "target", "dev")
    if is_seed(drive):
        yield from ("ide2", "ide0", "ide1", "ide3")
    if drive.find("address[@type='drive']") is not None:
        controller, channel, unit = (
            int(get_attribute(drive, "address", key, "0")) for key in ("controller", "bus", "unit")
        )
        slot = f"{bus}{controller * UNITS.get(bus, 0) + 2 * channel + unit}"
    else:
        slot = f"{bus}{_read_index(target)}"
    if re.fullmatch(SLOT, slot):
        yield slot
    yield from (f"{bus}{number}" for number in count())


def _read_index(target: str) -> int:
    """Return 0 for "sda", and 26 for "sdaa"."""
    index = 0
    for letter in target[2:]:
        index = index * 26 + ascii_lowercase.find(letter) + 1
    return index - 1


def _find_thread_holder(root: Element, drive: Element) -> Element | None:
    bus = get_attribute(drive, "target", "bus")
    if bus != "scsi":
        return drive if bus == "virtio" else None
    default = _read_index(get_attribute(drive, "target", "dev")) // UNITS["scsi"]
    index = int(get_attribute(drive, "address", "controller") or default)
    return root.find(f"devices/controller[@type='scsi'][@model='virtio-scsi'][@index='{index}']")


def _read_options(root: Element, drive: Element, excluded: Collection[str]) -> DriveOptions:
    holder = _find_thread_holder(root, drive)
    driver = {name: get_attribute(drive, "driver", name) for name in _DRIVER_OPTIONS}
    limits = {str(each.tag): get_text(each) for each in drive.findall("iotune/*")}
    return DriveOptions.model_validate(
        {
            **{name: value for name, value in driver.items() if value != "default"},
            "discard": get_attribute(drive, "driver", "discard") == "unmap",
            "backup": get_attribute(drive, "target", "dev") not in excluded,
            "ssd": get_attribute(drive, "target", "rotation_rate") == "1",
            "io_thread": holder is not None and bool(get_attribute(holder, "driver", "iothread")),
            "read_only": drive.find("readonly") is not None,
            "serial": get_text(drive.find("serial")),
            "wwn": get_text(drive.find("wwn")),
            "limits": {
                name: int(text)
                for name, text in limits.items()
                if name.startswith(("total_", "read_", "write_")) and int(text)
            },
        }
    )


def choose_place(vm: Vm, slot: str, taken: Collection[str] = ()) -> tuple[Bus, str]:
    """Return the bus and target of a new drive. Raises SlipwayError if the slot is not free.

    taken: further targets that are in use.
    """
    if slot in list_drives(vm):
        raise SlipwayError(f"the VM {vm.name} already has a drive {slot}", code=ErrorCode.CONFLICT)
    bus, number = split_slot(slot)
    wanted = [("", "a")[number // 26] + ascii_lowercase[number % 26]]
    if bus == "ide" and read_chipset(vm.root) == "q35":
        # This chipset has no IDE. The last SATA ports leave the first targets to the disks.
        bus, wanted = "sata", list("cdef"[number:] + "fedc")
    used = {*list_targets(vm), *taken}
    targets = (TARGET_PREFIXES[bus] + each for each in wanted)
    return bus, next((x for x in targets if x not in used), "") or find_free_target(vm, bus, taken)


def with_slot(vm: Vm, target: str, slot: str) -> Vm:
    """Give a drive a slot, and add the SCSI controllers that it needs."""
    root = vm.copy_root()
    devices, drive = ensure_child(root, "devices"), _find_drive(root, target)
    ensure_child(drive, "alias").set("name", f"ua-{slot}")
    if get_attribute(drive, "target", "bus") == "scsi" and drive.find("address") is None:
        model = get_attribute(devices, "controller[@type='scsi']", "model", "virtio-scsi")
        for index in range(_read_index(target) // UNITS["scsi"] + 1):
            if devices.find(f"controller[@type='scsi'][@index='{index}']") is None:
                SubElement(devices, "controller", type="scsi", index=str(index), model=model)
    return Vm(serialize(root))


def with_cd_drive(vm: Vm, slot: str) -> Vm:
    """Add an empty CD drive. Raises SlipwayError."""
    bus, target = choose_place(vm, slot)
    if bus == "virtio":
        raise SlipwayError("the virtio bus cannot have a CD drive", code=ErrorCode.INVALID)
    root = vm.copy_root()
    drive = SubElement(ensure_child(root, "devices"), "disk", type="file", device="cdrom")
    SubElement(drive, "driver", name="qemu", type="raw")
    SubElement(drive, "target", dev=target, bus=bus)
    SubElement(drive, "readonly")
    return with_slot(Vm(serialize(root)), target, slot)


def with_drive_options(vm: Vm, target: str, options: DriveOptions) -> Vm:
    """Replace a drive's options. Raises SlipwayError."""
    vm = with_exclusion(vm, target, excluded=not options.backup)
    root = vm.copy_root()
    drive = _find_drive(root, target)
    if options == _read_options(root, drive, list_excluded_disks(vm)):
        return vm
    values = {name: getattr(options, name) for name in _DRIVER_OPTIONS}
    for name, value in (values | {"discard": "unmap" if options.discard else ""}).items():
        _set_attribute(ensure_child(drive, "driver"), name, value)
    _set_attribute(ensure_child(drive, "target"), "rotation_rate", "1" if options.ssd else "")
    for tag in ("readonly", "serial", "wwn", "iotune"):
        remove_children(drive, ".", tag)
    if options.read_only:
        SubElement(drive, "readonly")
    texts = {f"iotune/{name}": str(value) for name, value in options.limits.items() if value}
    for path, text in (texts | {"serial": options.serial, "wwn": options.wwn}).items():
        if text:
            ensure_child(drive, path).text = text
    _set_io_thread(root, drive, enabled=options.io_thread)
    return Vm(serialize(root))


def with_io_thread(vm: Vm, target: str) -> Vm:
    """Serve a drive in the VM's I/O thread, if its bus allows that."""
    root = vm.copy_root()
    if _find_thread_holder(root, drive := _find_drive(root, target)) is not None:
        _set_io_thread(root, drive, enabled=True)
    return Vm(serialize(root))


def _set_io_thread(root: Element, drive: Element, *, enabled: bool) -> None:
    holder = _find_thread_holder(root, drive)
    if not enabled:
        # Other drives may need a controller's thread.
        _set_attribute(ensure_child(drive, "driver"), "iothread", "")
    elif holder is None:
        raise SlipwayError(
            "only a drive on the virtio bus or on a virtio-scsi controller can have an I/O thread",
            code=ErrorCode.INVALID,
        )
    elif not get_attribute(holder, "driver", "iothread"):
        threads = ensure_child(root, "iothreads")
        threads.text = threads.text or "1"
        first = get_attribute(root, "iothreadids/iothread", "id", "1")
        ensure_child(holder, "driver").set("iothread", first)


def _set_attribute(element: Element, name: str, value: str) -> None:
    element.attrib.pop(name, None)
    if value:
        element.set(name, value)


def _find_drive(root: Element, target: str) -> Element:
    return next(x for x in root.findall("devices/disk") if _has_target(x, target))


def _has_target(drive: Element, target: str) -> bool:
    return get_attribute(drive, "target", "dev") == target


def read_boot_order(vm: Vm) -> tuple[str, ...]:
    """Return the slots and NICs from which the firmware tries to boot."""
    root = vm.copy_root()
    devices = _list_elements(root) | list_interfaces(root)
    ranks = {name: int(get_attribute(each, "boot", "order", "0")) for name, each in devices.items()}
    if any(ranks.values()):
        return tuple(sorted(filter(ranks.get, ranks), key=ranks.__getitem__))
    # libvirt then boots from the first device of each kind.
    first: dict[str, str] = {"network": name for name in list(list_interfaces(root))[:1]}
    for slot, drive in sorted(list_drives(vm).items(), key=lambda item: item[1].target):
        first.setdefault(drive.kind, slot)
    return tuple(first[kind] for kind in read_hardware(vm).boot or ("disk",) if kind in first)


def with_boot_order(vm: Vm, order: Sequence[str]) -> Vm:
    """Boot from those of these slots and NICs that the VM has; without any, from all kinds."""
    root = vm.copy_root()
    remove_children(root, "devices/*", "boot")
    remove_children(root, "os", "boot")
    devices = _list_elements(root) | list_interfaces(root)
    present = [devices[name] for name in dict.fromkeys(order) if name in devices]
    for rank, device in enumerate(present, 1):
        SubElement(device, "boot", order=str(rank))
    for kind in () if present else ("hd", "cdrom", "network"):
        SubElement(ensure_child(root, "os"), "boot", dev=kind)
    return Vm(serialize(root))
