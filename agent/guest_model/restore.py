"""The changes that a definition from a backup needs beyond those of the policy table. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from xml.etree.ElementTree import Element

from agent.guest_model.disks import with_moved_disk
from agent.guest_model.document import get_attribute, parse, remove_children, serialize
from agent.guest_model.domain import CHARACTER_DEVICES, parse_source
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.storage.sources import DeviceSource

# A restored CD image may have secrets. With ".iso", every user could list and attach it.
MEDIUM_SUFFIX = ".medium"
LOOPBACK = ("127.0.0.1", "::1", "localhost")


def with_running_drives(stored: Vm, running: Vm) -> Vm:
    """Give the stored definition the drives of the running one, including hot-plugged ones."""
    root = parse(stored.xml, "domain")
    devices = root.find("devices")
    if devices is None:
        return running
    known = {_target(disk): disk for disk in devices.findall("disk")}
    for disk in parse(running.xml, "domain").findall("devices/disk"):
        old = known.get(_target(disk))
        if old is None:
            # The stored definition may use the same address or boot order for another device.
            for child in ("address", "alias", "boot"):
                remove_children(disk, ".", child)
            devices.append(disk)
        elif old in list(devices) and (
            parse_source(old) is None or old.get("device") != disk.get("device")
        ):
            devices[list(devices).index(old)] = disk
    return Vm(serialize(root))


def replace_drive_sources(vm: Vm, sources: Mapping[str, DeviceSource]) -> Vm:
    """Give drives new sources, by their targets. LUNs and shared disks become ordinary disks."""
    for target, source in sources.items():
        vm = with_moved_disk(vm, target, source)
    root = parse(vm.xml, "domain")
    for disk in root.findall("devices/disk"):
        if _target(disk) in sources:
            remove_children(disk, ".", "shareable")
    return Vm(serialize(root))


def with_boot_files(vm: Vm, paths: Mapping[str, Path]) -> Vm:
    """Set the paths of boot files, by their names, such as "kernel"."""
    root = parse(vm.xml, "domain")
    for element in root.findall("os/*"):
        if element.tag in paths:
            del element[:]
            element.text = str(paths[element.tag])
    return Vm(serialize(root))


def restrict_host_access(vm: Vm) -> Vm:
    """Keep the VM from writing to the node's firmware, from taking a NIC of the node for itself,
    and from using the sockets of other VMs. libvirt chooses new socket paths.
    """
    root = parse(vm.xml, "domain")
    for loader in root.findall("os/loader[@type='pflash']") + root.findall("os/loader[@readonly]"):
        loader.set("readonly", "yes")
    for source in root.findall("devices/interface[@type='direct']/source[@mode='passthrough']"):
        source.set("mode", "bridge")
    for device in root.findall("devices/*[@type='unix']"):
        if device.tag in CHARACTER_DEVICES:
            remove_children(device, ".", "source")
            # libvirt chooses a path only for a virtio channel.
            if device.tag != "channel" or get_attribute(device, "target", "type") != "virtio":
                device.set("type", "pty")
    for element in root.findall("devices/graphics") + root.findall("devices/graphics/listen"):
        element.attrib.pop("socket", None)
    return Vm(serialize(root))


def has_exposed_passwordless_console(vm: Vm) -> bool:
    """Return whether a graphical console listens on a network without a password."""
    return any(map(_is_open, parse(vm.xml, "domain").findall("devices/graphics")))


def reset_exposed_console_addresses(vm: Vm) -> Vm:
    """Reset exposed consoles without a password to the node's default listen address."""
    root = parse(vm.xml, "domain")
    for graphics in filter(_is_open, root.findall("devices/graphics")):
        remove_children(graphics, ".", "listen")
        graphics.attrib.pop("listen", None)
    return Vm(serialize(root))


def mask_passwords(vm: Vm) -> Vm:
    """Return a definition that may be printed."""
    root = parse(vm.xml, "domain")
    for graphics in root.findall("devices/graphics[@passwd]"):
        graphics.set("passwd", "***")
    return Vm(serialize(root))


def list_boot_files(vm: Vm) -> dict[str, Path]:
    """Return the VM's own kernel, initrd and firmware files, by their names."""
    return {
        part.name: Path(part.source.path)
        for part in vm.parts_of(DeviceKind.HOST_FILE)
        if part.source and part.name in ("loader", "kernel", "initrd")
    }


def _is_open(graphics: Element) -> bool:
    listens = graphics.findall("listen")
    places = [each.get("address") or each.get("network") for each in listens]
    exposed = any(place and place not in LOOPBACK for place in (graphics.get("listen"), *places))
    return exposed and not graphics.get("passwd")


def _target(disk: Element) -> str:
    return get_attribute(disk, "target", "dev")
