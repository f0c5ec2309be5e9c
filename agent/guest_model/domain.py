"""Finds the parts in a domain's XML; see libvirt's formatdomain.rst. Pure.

Devices and settings that work alike on every node and hold no state are not parts. They are listed
here by name, so that anything else is a part of the kind UNKNOWN.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import PurePosixPath
from xml.etree.ElementTree import Element

from agent.guest_model.device_names import get_pci_device, is_mapping, split_share
from agent.guest_model.document import (
    get_attribute,
    get_text,
    is_element,
    list_children,
)
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.storage.sources import DeviceSource

# fmt: off
PLAIN_SETTINGS = frozenset({
    "name", "uuid", "hwuuid", "title", "description", "metadata", "memory", "currentMemory",
    "maxMemory", "vcpus", "iothreads", "iothreadids", "defaultiothread", "blkiotune", "memtune",
    "resource", "features", "cpu", "clock", "on_poweroff", "on_reboot", "on_crash",
    "on_lockfailure", "pm", "perf", "keywrap", "throttlegroups",
})
PLAIN_BOOT_SETTINGS = frozenset({
    "type", "firmware", "boot", "bootmenu", "bios", "smbios", "cmdline",
})
PLAIN_DEVICES = frozenset({
    "controller", "video", "sound", "watchdog", "memballoon", "panic", "hub", "iommu", "vsock",
    "redirfilter",
})
CHARACTER_DEVICES = frozenset({
    "serial", "parallel", "console", "channel", "redirdev", "smartcard",
})
PLAIN_CHARACTER_TYPES = frozenset({
    "pty", "vc", "null", "spicevmc", "spiceport", "qemu-vdagent", "dbus",
})
# fmt: on
PLAIN_NICS = ("bridge", "network", "direct", "user", "null")
RANDOM_SOURCES = ("", "/dev/urandom", "/dev/random")
PINS = ("vcpupin", "emulatorpin", "iothreadpin", "cachetune", "memorytune")
EMULATOR = re.compile(r"/usr/bin/(kvm|qemu-system-\w+)")
# Firmware from Debian's packages, which every node has.
FIRMWARE_FOLDERS = tuple(
    f"/usr/share/{name}" for name in ("OVMF", "ovmf", "AAVMF", "qemu", "seabios")
) + ("/usr/lib/ipxe",)
# Where libvirt itself puts the sockets of a VM.
SOCKET_FOLDERS = ("/run/libvirt/qemu", "/var/lib/libvirt/qemu/channel")
VNC_SOCKET = re.compile(r"/var/lib/libvirt/qemu/domain-[^/]+/(vnc|spice)\.sock")
PCI_KEYS = ("domain", "bus", "slot", "function")
# See agent.guest_model.host_devices.
HOST_DEVICES_RECORD, GENERATED_ALIAS = "host-devices", "ua-slipway-"
QEMU_NAMESPACE = "http://libvirt.org/schemas/domain/qemu/1.0"
SMBIOS_UUID = re.compile(r"type=1,uuid=([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})")


def list_devices_and_settings(domain: Element) -> Iterator[DeviceOrSetting]:
    """Yield the parts in the order of the definition."""
    has_record = any(map(is_host_devices_record, domain.findall("metadata/*")))
    for index, element in list_children(domain):
        if element.tag == "devices":
            for inner, device in list_children(element):
                if not (has_record and is_generated(device)):
                    yield from _placed(_foreign(device) or list(_device(device)), index, inner)
        elif element.tag == "metadata":
            for inner, record in list_children(element):
                if is_host_devices_record(record):
                    yield from _placed(_recorded_devices(record), index, inner)
        elif parse_smbios_uuid(element):
            yield DeviceOrSetting(DeviceKind.SMBIOS, "UUID", position=(index,))
        else:
            yield from _placed(_foreign(element) or list(_setting(element)), index)


def is_host_devices_record(element: Element) -> bool:
    """Return whether a child of <metadata> is the record of host devices."""
    return f"urn:slipway:{HOST_DEVICES_RECORD}" in element.attrib.values()


def is_generated(device: Element) -> bool:
    """Return whether a device's element follows from that record, which then stands for it."""
    return get_attribute(device, "alias", "name").startswith(GENERATED_ALIAS)


def _recorded_devices(record: Element) -> list[DeviceOrSetting]:
    """Every record has a part, so that its generated elements are never overlooked."""
    parts = []
    with suppress(ValueError, RecursionError, AttributeError, TypeError):
        values = json.loads(get_text(record))
        for kind in ("pci", "usb"):
            for name in values.get(kind, ()):
                device = DeviceOrSetting(DeviceKind.HOST_DEVICE, f"{kind.upper()} {name}")
                parts.append(_unless_mapping(get_pci_device(name), device))
        for tag, source, *_ in map(split_share, values.get("shares", ())):
            share = DeviceOrSetting(DeviceKind.SHARED_DIRECTORY, tag, DeviceSource(source))
            parts.append(_unless_mapping(source, share))
    return parts or [_unknown(record)]


def _unless_mapping(name: str, part: DeviceOrSetting) -> DeviceOrSetting:
    return DeviceOrSetting(DeviceKind.MAPPING, name) if is_mapping(name) else part


def parse_smbios_uuid(element: Element) -> str:
    """Return the UUID if the element gives QEMU nothing but one for SMBIOS; otherwise "".

    libvirt 11.3 cannot show a guest another UUID than the domain's, which is the VM's identity.
    """
    arguments = [each.get("value", "") for each in element if each.tag == "qemu:arg"]
    if element.tag != "qemu:commandline" or len(element) != 2 or arguments[:1] != ["-smbios"]:
        return ""
    found = all(len(x.attrib) == 1 for x in element) and SMBIOS_UUID.fullmatch(arguments[-1])
    return found[1] if found else ""


def parse_source(element: Element) -> DeviceSource | None:
    """Return the source of a <disk>, <backingStore> or <dataStore>; None for an empty drive."""
    found = element.find("source")
    if found is None:
        return None
    known = found.attrib
    form = get_attribute(element, "driver", "type") or get_attribute(element, "format", "type")
    # libvirt reads only the attribute that belongs to the type.
    implied = next((kind for kind, key in _SOURCE_KEYS.items() if key in known), "file")
    kind = element.get("type", implied)
    value = known.get(_SOURCE_KEYS.get(kind, ""), "")
    if not value:
        return None
    if kind == "network":
        hosts = tuple(host.get("name", "") for host in found.findall("host"))
        return DeviceSource(protocol=value, name=known.get("name", ""), format=form, hosts=hosts)
    if kind == "volume":
        return DeviceSource(pool=value, name=known.get("volume", ""), format=form)
    return DeviceSource(path=value, format=form)


_SOURCE_KEYS = {
    "file": "file",
    "block": "dev",
    "dir": "dir",
    "volume": "pool",
    "network": "protocol",
}


def _placed(parts: list[DeviceOrSetting], *position: int) -> Iterator[DeviceOrSetting]:
    """Parts arrive with positions relative to their element; (-1,) means that it implies them."""
    for part in parts:
        implied = part.position == _IMPLIED
        yield replace(part, position=() if implied else (*position, *part.position))


_IMPLIED = (-1,)


def _foreign(element: Element) -> list[DeviceOrSetting]:
    """libvirt ignores prefixes in some places, so a prefixed name could stand for any other."""
    names = (
        name for each in element.iter() if is_element(each) for name in (each.tag, *each.attrib)
    )
    if any(":" in name and not name.startswith("xmlns:") for name in names):
        return [_unknown(element)]
    return []


def _unknown(element: Element) -> DeviceOrSetting:
    kind = f" type='{element.get('type')}'" if "type" in element.attrib else ""
    return DeviceOrSetting(DeviceKind.UNKNOWN, f"<{element.tag}{kind}>")


def _is_below(path: str, folders: tuple[str, ...]) -> bool:
    pure = PurePosixPath(path)
    return ".." not in pure.parts and any(map(pure.is_relative_to, folders))


def _file(name: str, path: str, *position: int) -> Iterator[DeviceOrSetting]:
    if path and not _is_below(path, FIRMWARE_FOLDERS):
        yield DeviceOrSetting(DeviceKind.HOST_FILE, name, DeviceSource(path), position)


def _setting(element: Element) -> Iterator[DeviceOrSetting]:
    match element.tag:
        case "os":
            yield from _boot(element)
        case "genid":
            yield DeviceOrSetting(DeviceKind.GENERATION_ID)
        case "sysinfo" if element.get("type") == "smbios":
            yield DeviceOrSetting(DeviceKind.SMBIOS)
        case "sysinfo":
            for index, entry in list_children(element):
                yield from _file("fw_cfg", entry.get("file", ""), index)
        case "memoryBacking":
            if element.find("hugepages") is not None:
                yield DeviceOrSetting(DeviceKind.HUGEPAGES)
        case "vcpu":
            if element.get("cpuset"):
                yield DeviceOrSetting(
                    DeviceKind.PINNING,
                    f"cpuset={element.get('cpuset')}",
                    position=_IMPLIED,
                )
        case "cputune":
            if any(child.tag in PINS for child in element):
                yield DeviceOrSetting(DeviceKind.PINNING, "<cputune>")
        case "numatune":
            if any("nodeset" in child.attrib for child in element):
                yield DeviceOrSetting(DeviceKind.PINNING, "<numatune>")
        case "seclabel":
            # A running VM shows the labels that libvirt has generated.
            dynamic = element.get("type", "dynamic") == "dynamic"
            if not dynamic or element.find("baselabel") is not None:
                yield DeviceOrSetting(
                    DeviceKind.SECURITY_OVERRIDE,
                    f"<seclabel type='{element.get('type')}'>",
                )
        case "launchSecurity":
            yield DeviceOrSetting(
                DeviceKind.HOST_DEVICE, f"memory encryption ({element.get('type')})"
            )
        case tag if tag not in PLAIN_SETTINGS:
            yield _unknown(element)


def _boot(os: Element) -> Iterator[DeviceOrSetting]:
    for index, element in list_children(os):
        match element.tag:
            case "nvram":
                path = get_text(element).strip()
                source = parse_source(element) or (DeviceSource(path) if path else None)
                yield DeviceOrSetting(DeviceKind.UEFI_VARIABLES, "", source, (index,))
                yield from _file("UEFI template", element.get("template", ""), index)
            case "loader" | "kernel" | "initrd" | "dtb" | "shim":
                yield from _file(element.tag, get_text(element).strip(), index)
            case "acpi":
                for inner, table in list_children(element):
                    yield from _file("ACPI table", get_text(table).strip(), index, inner)
            case tag if tag not in PLAIN_BOOT_SETTINGS:
                yield replace(_unknown(element), position=(index,))
    uefi = os.get("firmware") == "efi" or get_attribute(os, "loader", "type") == "pflash"
    stateless = get_attribute(os, "loader", "stateless") == "yes"
    if uefi and not stateless and os.find("nvram") is None:
        yield DeviceOrSetting(DeviceKind.UEFI_VARIABLES, position=_IMPLIED)


def _device(device: Element) -> Iterator[DeviceOrSetting]:
    kind = device.get("type", "")
    match device.tag:
        case "disk":
            yield from _disk(device)
        case "interface":
            yield from _interface(device)
        case "hostdev":
            yield DeviceOrSetting(DeviceKind.HOST_DEVICE, describe_host_address(device, kind))
        case "filesystem":
            folder = get_attribute(device, "source", "dir")
            target = get_attribute(device, "target", "dir")
            yield DeviceOrSetting(
                DeviceKind.SHARED_DIRECTORY,
                target,
                DeviceSource(folder) if folder else None,
            )
        case "tpm":
            yield from _tpm(device)
        case "emulator":
            if not EMULATOR.fullmatch(path := get_text(device).strip()):
                yield DeviceOrSetting(DeviceKind.HOST_FILE, "emulator", DeviceSource(path))
        case "graphics":
            yield from _graphics(device)
        case "input":
            if kind in ("passthrough", "evdev"):
                path = get_attribute(device, "source", "evdev") or get_attribute(
                    device, "source", "dev"
                )
                yield DeviceOrSetting(DeviceKind.HOST_DEVICE, f"input {path}")
        case "audio":
            if kind == "file":
                yield DeviceOrSetting(
                    DeviceKind.HOST_OUTPUT, "audio", DeviceSource(device.get("path", ""))
                )
            elif kind not in ("none", "spice", "dbus"):
                yield DeviceOrSetting(DeviceKind.HOST_DEVICE, f"audio {kind}")
        case "rng":
            for backend in device.findall("backend"):
                path = get_text(backend).strip()
                if backend.get("model") == "egd" or path not in RANDOM_SOURCES:
                    yield DeviceOrSetting(
                        DeviceKind.HOST_DEVICE, f"random number generator {path}".strip()
                    )
        case "memory":
            if device.find("source/path") is not None:
                yield DeviceOrSetting(
                    DeviceKind.HOST_DEVICE,
                    f"memory {get_text(device.find('source/path'))}",
                )
            elif device.find("source/pagesize") is not None:
                yield DeviceOrSetting(DeviceKind.HUGEPAGES)
        case "shmem":
            yield DeviceOrSetting(DeviceKind.HOST_DEVICE, f"shared memory {device.get('name', '')}")
        case tag if tag in CHARACTER_DEVICES:
            yield from _character_device(device)
        case tag if tag not in PLAIN_DEVICES:
            yield _unknown(device)


def _disk(disk: Element) -> Iterator[DeviceOrSetting]:
    target, source, kind = (
        get_attribute(disk, "target", "dev"),
        parse_source(disk),
        disk.get("type"),
    )
    role = disk.get("device", "disk")
    if kind in ("nvme", "vhostuser", "vhostvdpa"):
        yield DeviceOrSetting(DeviceKind.HOST_DEVICE, f"{kind} disk {target}")
    elif kind not in (None, *_SOURCE_KEYS) or role not in ("disk", "lun", "cdrom", "floppy"):
        yield _unknown(disk)
    elif source is None:
        return
    elif kind == "dir":
        yield DeviceOrSetting(DeviceKind.SHARED_DIRECTORY, target, source)
    elif role == "disk":
        yield DeviceOrSetting(
            DeviceKind.NETWORK_DISK if source.protocol else DeviceKind.DISK,
            target,
            source,
        )
    else:
        yield DeviceOrSetting(DeviceKind.LUN if role == "lun" else DeviceKind.MEDIA, target, source)
    for layer in disk.iter():
        if layer.tag in ("backingStore", "dataStore") and (below := parse_source(layer)):
            yield DeviceOrSetting(DeviceKind.BACKING_FILE, target, below, _IMPLIED)


def _interface(interface: Element) -> Iterator[DeviceOrSetting]:
    kind, mac = interface.get("type", ""), get_attribute(interface, "mac", "address")
    if kind == "hostdev":
        yield DeviceOrSetting(DeviceKind.HOST_DEVICE, describe_host_address(interface, "pci"))
    elif kind in ("vdpa", "vhostuser", "ethernet"):
        yield DeviceOrSetting(DeviceKind.HOST_DEVICE, f"{kind} interface {mac}".strip())
    elif kind not in PLAIN_NICS:
        yield _unknown(interface)
    else:
        yield DeviceOrSetting(DeviceKind.NIC, mac)
        for index, element in list_children(interface):
            if element.tag in ("script", "downscript"):
                yield from _file("network script", element.get("path", ""), index)
            elif element.tag == "rom":
                yield from _file("option ROM", element.get("file", ""), index)
            elif element.tag == "backend":
                for path in filter(None, map(element.get, ("tap", "vhost", "logFile"))):
                    yield DeviceOrSetting(
                        DeviceKind.HOST_OUTPUT,
                        "network backend",
                        DeviceSource(path),
                        (index,),
                    )


def describe_host_address(device: Element, kind: str) -> str:
    """Name the node's device that a <hostdev> passes through, such as "PCI 0000:3b:00.0"."""
    found = device.find("source/address")
    address = {} if found is None else found.attrib
    if kind == "pci":
        try:
            numbers = [int(address.get(key, "0"), 0) for key in PCI_KEYS]
        except ValueError:
            return "PCI " + ":".join(address.get(key, "0") for key in PCI_KEYS)
        return "PCI {:04x}:{:02x}:{:02x}.{:x}".format(*numbers)
    ids = [get_attribute(device, f"source/{each}", "id") for each in ("vendor", "product")]
    if all(ids):
        return "USB " + ":".join(each.removeprefix("0x") for each in ids)
    return " ".join((kind.upper(), *(f"{key} {value}" for key, value in address.items())))


def _tpm(tpm: Element) -> Iterator[DeviceOrSetting]:
    backend = get_attribute(tpm, "backend", "type")
    if backend != "emulator":
        yield DeviceOrSetting(DeviceKind.HOST_DEVICE, f"TPM ({backend})")
        return
    yield DeviceOrSetting(DeviceKind.TPM_STATE)
    for index, element in list_children(tpm):
        for inner, source in list_children(element):
            if source.tag == "source":
                yield DeviceOrSetting(
                    DeviceKind.HOST_FILE,
                    "TPM",
                    DeviceSource(source.get("path", "")),
                    (index, inner),
                )


def _graphics(graphics: Element) -> Iterator[DeviceOrSetting]:
    if graphics.get("type") not in ("vnc", "spice", "dbus"):
        yield DeviceOrSetting(DeviceKind.HOST_DEVICE, f"display {graphics.get('type')}")
    elif get_attribute(graphics, "gl", "enable") == "yes":
        yield DeviceOrSetting(DeviceKind.HOST_DEVICE, "GPU for OpenGL")
    else:
        sockets = {each.get("socket", "") for each in (graphics, *graphics.findall("listen"))}
        for path in sorted(sockets - {""}):
            if not VNC_SOCKET.fullmatch(path):
                yield DeviceOrSetting(DeviceKind.HOST_OUTPUT, "display", DeviceSource(path))


def _character_device(device: Element) -> Iterator[DeviceOrSetting]:
    kind, path = device.get("type", "pty"), get_attribute(device, "source", "path")
    if kind == "dev" or device.get("mode", "").startswith("host"):
        yield DeviceOrSetting(DeviceKind.HOST_DEVICE, f"{device.tag} {path}".strip())
    elif kind in ("file", "pipe", "unix"):
        if path and not (kind == "unix" and _is_below(path, SOCKET_FOLDERS)):
            yield DeviceOrSetting(DeviceKind.HOST_OUTPUT, device.tag, DeviceSource(path))
    elif kind in ("tcp", "udp"):
        yield DeviceOrSetting(DeviceKind.HOST_OUTPUT, f"{device.tag} on {kind}")
    elif kind not in PLAIN_CHARACTER_TYPES:
        yield _unknown(device)
    for index, log in list_children(device):
        if log.tag == "log":
            yield DeviceOrSetting(
                DeviceKind.HOST_OUTPUT,
                device.tag,
                DeviceSource(log.get("file", "")),
                (index,),
            )
