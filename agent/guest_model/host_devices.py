"""The devices of a VM that libvirt's XML cannot name for every node and every start. Pure.

A record lists them. Slipway generates their elements from it, and gives those an alias with
GENERATED_ALIAS. USB devices have elements only while the VM runs.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from uuid import UUID, uuid5
from xml.etree.ElementTree import Element, SubElement

from agent.core.model import LenientModel
from agent.guest_model.device_names import (
    NO_ROM,
    SHARE_CACHES,
    PciName,
    Share,
    ShareName,
    UsbName,
    get_pci_device,
    split_share,
)
from agent.guest_model.document import (
    ensure_child,
    get_attribute,
    remove_children,
    serialize,
)
from agent.guest_model.domain import (
    GENERATED_ALIAS,
    HOST_DEVICES_RECORD,
    PCI_KEYS,
    describe_host_address,
)
from agent.guest_model.metadata import read_record, with_record
from agent.guest_model.vm import Vm

# While a VM runs, its shared directories are mounted below this one.
SHARES_FOLDER = Path("/run/slipway/shares")
_OTHER_RAM_USERS = ("devices/filesystem", "devices/*[@type='vhostuser']")


class HostDevices(LenientModel):
    """The record; see agent.guest_model.device_names for the spellings."""

    pci: tuple[PciName, ...] = ()
    usb: tuple[UsbName, ...] = ()
    shares: tuple[ShareName, ...] = ()

    @property
    def whole_pci(self) -> list[str]:
        """The PCI devices that the VM gets as a whole."""
        return [each for each in self.pci if "/" not in each]


def read_host_devices(vm: Vm) -> HostDevices:
    """Return the VM's record. Raises SlipwayError if it is damaged."""
    return read_record(vm, HOST_DEVICES_RECORD, HostDevices) or HostDevices()


def list_mediated_devices(vm: Vm) -> Iterator[tuple[str, str, str]]:
    """Yield the parent, the type and the UUID of each mediated device."""
    for number, each in enumerate(x for x in read_host_devices(vm).pci if "/" in x):
        parent, _, kind = each.partition("/")
        yield parent, kind, str(uuid5(UUID(vm.uuid), f"mdev{number}"))


def list_shares(vm: Vm) -> Iterator[tuple[Share, Path]]:
    """Yield each shared directory with its mount point on the node."""
    for share in map(split_share, read_host_devices(vm).shares):
        yield share, SHARES_FOLDER / str(UUID(vm.uuid)) / share.tag


def with_host_devices(vm: Vm, record: HostDevices) -> Vm:
    """Store the record, and generate the elements that are the same on every node."""
    if record == (before := read_host_devices(vm)):
        return vm
    vm = with_record(vm, HOST_DEVICES_RECORD, record)
    root = vm.copy_root()
    _replace(root, "mdev", [_make_mediated(uuid) for _, _, uuid in list_mediated_devices(vm)])
    _replace(root, "share", [_make_share(*each) for each in list_shares(vm)])
    if not record.whole_pci:
        _replace(root, "pci", [])
    if record.shares:
        # virtiofsd reads and writes the guest's RAM.
        ensure_child(root, "memoryBacking/access").set("mode", "shared")
        ensure_child(root, "memoryBacking/source").set("type", "memfd")
    elif before.shares and not any(map(root.findall, _OTHER_RAM_USERS)):
        # Shared RAM has no transparent hugepages.
        remove_children(root, "memoryBacking", "access")
        remove_children(root, "memoryBacking", "source")
    return Vm(serialize(root))


def with_pci_addresses(vm: Vm, resolve: Callable[[str], Sequence[str]]) -> Vm:
    """Give the recorded PCI devices their addresses on a node; the VM itself if it has them."""
    names = {
        x: name for name in read_host_devices(vm).whole_pci for x in resolve(get_pci_device(name))
    }
    new = [make_pci_device(address) for address in names]
    for device, name in zip(new, names.values(), strict=True):
        device.extend([Element("rom", bar="off")] if name.endswith(NO_ROM) else [])
    if list(map(_read_source, new)) == list(map(_read_source, list_generated(vm.root, "pci"))):
        return vm
    root = vm.copy_root()
    _replace(root, "pci", new)
    return Vm(serialize(root))


def list_pci_addresses(vm: Vm) -> list[str]:
    """Return the node's addresses of all PCI devices that the VM gets as a whole."""
    elements = vm.root.findall("devices/hostdev[@type='pci']")
    return [describe_host_address(each, "pci").partition(" ")[2] for each in elements]


def list_generated(root: Element, kind: str) -> list[Element]:
    """Return the generated elements of a kind: "pci", "mdev", "usb" or "share"."""
    prefix = GENERATED_ALIAS + kind
    return [x for x in root.findall("devices/*") if _read_alias(x).startswith(prefix)]


def make_pci_device(address: str) -> Element:
    """Return the element that passes through one function of a PCI device."""
    device = Element("hostdev", mode="subsystem", type="pci", managed="yes")
    numbers = (f"0x{each}" for each in address.replace(".", ":").split(":"))
    ensure_child(device, "source/address").attrib.update(zip(PCI_KEYS, numbers, strict=True))
    return device


def _make_mediated(uuid: str) -> Element:
    device = Element("hostdev", mode="subsystem", type="mdev", model="vfio-pci")
    ensure_child(device, "source/address").set("uuid", uuid)
    return device


def _make_share(share: Share, path: Path) -> Element:
    device = Element("filesystem", type="mount", accessmode="passthrough")
    SubElement(device, "driver", type="virtiofs")
    SubElement(device, "source", dir=str(path))
    SubElement(device, "target", dir=share.tag)
    device.extend([Element("readonly")] if share.read_only else [])
    if share.cache:
        ensure_child(device, "binary/cache").set("mode", SHARE_CACHES[share.cache])
    return device


def _replace(root: Element, kind: str, new: Sequence[Element]) -> None:
    """Each device keeps its address in the guest."""
    devices, old = ensure_child(root, "devices"), list_generated(root, kind)
    places = {_read_alias(each): each.findall("address") for each in old}
    for each in old:
        devices.remove(each)
    for number, each in enumerate(new):
        SubElement(each, "alias", name=(alias := f"{GENERATED_ALIAS}{kind}{number}"))
        each.extend(places.get(alias, ()))
        devices.append(each)


def _read_alias(device: Element) -> str:
    return get_attribute(device, "alias", "name")


def _read_source(device: Element) -> tuple[str, bool]:
    return describe_host_address(device, "pci"), get_attribute(device, "rom", "bar") == "off"
