"""Gives a VM the devices and directories of the node on which it starts."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable
from pathlib import Path

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.operation import Request, operation
from agent.core.process import run
from agent.core.progress import warn
from agent.guest_model import host_devices
from agent.guest_model.device_names import get_pci_device, split_share
from agent.guest_model.domain import HOST_DEVICES_RECORD
from agent.guest_model.hardware import read_hardware
from agent.guest_model.hardware_change import HardwareChange
from agent.guest_model.vm import Vm
from agent.guests.devices import directories, pci, usb
from agent.guests.model import GuestName
from agent.guests.operations import VmXmlRequest
from agent.guests.vm.usb import IN_USE
from agent.node import hypervisor
from agent.node.guest_lock import lock_guest
from agent.ownership.keys import definition_copy_path, make_guest_key
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR

# usr/lib/slipway/guest-agent starts an HA-managed VM from its definition in this directory.
MAPPED_COPIES = Path("/run/slipway/mapped")


class MapRequest(Request):
    """Names an HA-managed VM."""

    name: GuestName


def check_new_devices(change: HardwareChange, vm: Vm) -> None:
    """Raise SlipwayError unless the VM can get the devices that it does not have yet."""
    before = read_hardware(vm)
    whole = {x: pci.resolve_addresses(get_pci_device(x)) for x in change.pci or () if "/" not in x}
    together = [address for addresses in whole.values() for address in addresses]
    for name in sorted(set(change.pci or ()) - set(before.pci)):
        if name not in whole:
            pci.find_mediating_parents(*name.split("/"))
        for address in whole.get(name, ()):
            pci.check_passthrough(address, together)
    for name, count in Counter(change.usb or ()).items():
        if count != before.usb.count(name):
            _check_usb(name, count)
    for share in map(split_share, sorted(set(change.shares or ()) - set(before.shares))):
        path = directories.find_directory(share.source)
        directories.warn_unless_writable(path, read_only=share.read_only)


def _check_usb(name: str, count: int) -> None:
    found = usb.find_usb_devices(name)
    for device in found:
        usb.check_unused_by_node(device)
    if len(found) > count:
        raise SlipwayError(
            f"{len(found)} USB devices have the IDs {found[0].ids}",
            hint=f"Choose by port: {', '.join(each.port for each in found)}",
            code=ErrorCode.CONFLICT,
            field="hardware.usb",
        )
    if len(found) < count:
        warn(f"the USB device {name} is not plugged in")


def with_local_addresses(vm: Vm) -> Vm:
    """Return the definition for this node; the VM itself if that is one. Raises SlipwayError."""
    return host_devices.with_pci_addresses(vm, pci.resolve_addresses)


def has_other_addresses(name: str) -> bool:
    """Return whether libvirt's definition has the PCI addresses of another node or an old mapping.

    Raises SlipwayError if this node lacks one of the devices.
    """
    path = LIBVIRT_DEFINITIONS_DIR / f"{name}.xml"
    text = path.read_text() if path.exists() else ""
    return HOST_DEVICES_RECORD in text and with_local_addresses(vm := Vm(text)) is not vm


def update_addresses(name: str) -> None:
    """Give libvirt's definition of a VM this node's PCI addresses. Raises SlipwayError."""
    if stored := hypervisor.read_definition(name, stored=True):
        run((*hypervisor.VIRSH, "define", "/dev/stdin"), input=with_local_addresses(Vm(stored)).xml)


def reconcile_addresses() -> list[str]:
    """Update all definitions, because libvirt, Cockpit and virsh start VMs without Slipway."""
    return _update_definitions(LIBVIRT_DEFINITIONS_DIR.glob("*.xml"))


def update_changed_addresses(changed: Collection[Path]) -> list[str]:
    """Like `reconcile_addresses`, after a change of these files."""
    if any(path.parent != LIBVIRT_DEFINITIONS_DIR for path in changed):
        return reconcile_addresses()
    return _update_definitions(x for x in changed if x.suffix == ".xml" and x.exists())


def _update_definitions(paths: Iterable[Path]) -> list[str]:
    problems = []
    for name in sorted(path.stem for path in paths):
        try:
            if has_other_addresses(name):
                with lock_guest(name, "mapping"):
                    update_addresses(name)
        except SlipwayError as error:
            problems.append(f"the devices of {name} ({error.message})")
    return problems


@operation("guest.map-devices", role=Role.ROOT, changes=True)
def write_mapped_copy(request: MapRequest) -> None:
    """Write the definition with which an HA-managed VM starts on this node."""
    key = make_guest_key("vm", request.name)
    vm = with_local_addresses(Vm(definition_copy_path(key).read_text()))
    write_atomically(MAPPED_COPIES / f"{key}.xml", vm.xml)


@operation("guest.claim-devices", role=Role.ROOT, changes=True)
def claim_devices(request: VmXmlRequest) -> None:
    """Check and prepare the devices of a VM that is about to start. It never calls libvirt."""
    vm = Vm(request.xml.get_secret_value())
    if with_local_addresses(vm) is not vm:
        raise SlipwayError(
            f"the definition of {vm.name} does not have this node's PCI addresses yet",
            hint=f"Run: slipway vm start {vm.name}",
            code=ErrorCode.CONFLICT,
        )
    addresses = host_devices.list_pci_addresses(vm)
    # A new card or firmware can give an address to another device.
    for address in (each for each in addresses if pci.get_device_folder(each).exists()):
        pci.check_passthrough(address, addresses, is_new=False)
    for device in host_devices.list_mediated_devices(vm):
        pci.create_mediated_device(*device)
    for number, (share, place) in enumerate(host_devices.list_shares(vm)):
        if number == 0:
            directories.prepare_folder(place.parent)
        directories.mount_directory(share.source, place, first_id=0, read_only=share.read_only)
    if host_devices.read_host_devices(vm).usb:
        write_atomically(IN_USE, "")


@operation("guest.release-devices", role=Role.ROOT, changes=True)
def release_devices(request: VmXmlRequest) -> None:
    """Release the mediated devices and the shared directories of a VM that has stopped."""
    vm = Vm(request.xml.get_secret_value())
    pci.delete_mediated_devices([uuid for _, _, uuid in host_devices.list_mediated_devices(vm)])
    for folder in {place.parent for _, place in host_devices.list_shares(vm)}:
        directories.release_folder(folder)
