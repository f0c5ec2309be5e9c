"""Carries the disks of a running VM into a stored definition. Pure.

An external snapshot, a block copy or a hot-plug changes only the running VM when libvirt has no
stored definition of it, which is the case under HA.
"""

from __future__ import annotations

from copy import deepcopy
from xml.etree.ElementTree import Element

from agent.guest_model.document import get_attribute, parse, remove_children, serialize
from agent.guest_model.domain import parse_source
from agent.guest_model.vm import Vm


def copy_disks_from_running_vm(stored: Vm, running: Vm) -> Vm:
    """Return the stored definition with the running VM's disks; itself if it has them already."""
    root, live = parse(stored.xml, "domain"), parse(running.xml, "domain")
    before, now = _disks(root), _disks(live)
    stale = [target for target, disk in before.items() if not _is_current(disk, now.get(target))]
    added = [target for target in now if target not in before]
    if not stale and not added:
        return stored
    devices = root.find("devices")
    if devices is None:
        root.append(devices := Element("devices"))
    for target in stale:
        index = list(devices).index(before[target])
        devices[index : index + 1] = [_as_stored(now[target])] if target in now else []
    known = {_controller_id(each) for each in devices.findall("controller")}
    controllers = live.findall("devices/controller[@type='scsi']") if added else []
    for device in (*controllers, *(now[target] for target in added)):
        if device.tag == "disk" or _controller_id(device) not in known:
            _plug(devices, _as_stored(device))
    return Vm(serialize(root))


def _disks(domain: Element) -> dict[str, Element]:
    found = domain.findall("devices/disk")
    written = (disk for disk in found if disk.get("device", "disk") in ("disk", "lun"))
    return {get_attribute(disk, "target", "dev"): disk for disk in written}


def _is_current(stored: Element, running: Element | None) -> bool:
    if running is None:
        return False
    # A transient disk runs from an overlay that libvirt deletes.
    if stored.find("transient") is not None:
        return True
    # Below the layers that a definition names, libvirt reads the images' headers.
    named = _layers(stored)
    return named == _layers(running)[: len(named)]


def _layers(disk: Element) -> list[tuple[str, ...]]:
    """Return where the disk and each of its backing files are; () is the end of the chain."""
    layers: list[tuple[str, ...]] = []
    layer: Element | None = disk
    while layer is not None:
        hosts = (host.get("name", "") for host in layer.findall("source/host"))
        source = parse_source(layer)
        layers.append((source.protocol, str(source), *hosts) if source else ())
        layer = layer.find("backingStore")
    return layers


def _as_stored(running: Element) -> Element:
    """Return a device without what libvirt adds for the time that it runs."""
    device = deepcopy(running)
    remove_children(device, ".", "mirror")
    if not get_attribute(device, "alias", "name").startswith("ua-"):
        remove_children(device, ".", "alias")
    for element in (*device.iter("source"), *device.iter("backingStore")):
        element.attrib.pop("index", None)
    return device


def _controller_id(controller: Element) -> tuple[str, str]:
    return controller.get("type", ""), controller.get("index", "0")


def _plug(devices: Element, device: Element) -> None:
    """A device that was unplugged from the running VM may still have the address here."""
    address = device.find("address")
    taken = [each.attrib for each in devices.findall("*/address")]
    if address is not None and address.attrib in taken:
        device.remove(address)
    devices.append(device)
