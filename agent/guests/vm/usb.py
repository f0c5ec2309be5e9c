"""Plugs USB devices into running VMs by port, by mapping, or by IDs that several devices have.

libvirt knows such a device only by a number that changes whenever the device is plugged in.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from xml.etree.ElementTree import Element

from agent.core.command_plan import Command, run_plan
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.lock import file_lock
from agent.guest_model.document import ensure_child, get_attribute, serialize
from agent.guest_model.domain import GENERATED_ALIAS
from agent.guest_model.host_devices import list_generated, read_host_devices
from agent.guest_model.vm import Vm
from agent.guests.devices import usb
from agent.guests.devices.usb import UsbDevice
from agent.node import hypervisor

# Exists once a VM has needed this since the boot, so that other nodes never run the reconciler.
IN_USE = Path("/run/slipway/usb/in-use")
LOCK = IN_USE.with_name("lock")
# A device's bus, and its number on that bus.
Place = tuple[int, int]


def reconcile_usb() -> list[str]:
    """Unplug what is gone or no longer wanted, and plug in the rest. Returns what has failed."""
    problems = []
    with file_lock(LOCK):
        texts = map(hypervisor.read_definition, sorted(hypervisor.list_active_vms()))
        vms = [Vm(text) for text in texts if text]
        taken = {_read_place(x) for vm in vms for x in vm.root.findall("*/hostdev[@type='usb']")}
        for vm in vms:
            names = read_host_devices(vm).usb
            try:
                run_plan(plan_usb(vm, [_list_usable(name) for name in names], taken), undo=False)
            except CommandFailed as error:
                problems.append(f"the USB devices of {vm.name} ({error.output.strip()})")
    return problems


def _list_usable(name: str) -> list[Place]:
    found: list[UsbDevice] = []
    with suppress(SlipwayError):
        found = usb.find_usb_devices(name)
    usable = []
    for device in found:
        with suppress(SlipwayError):
            usb.check_unused_by_node(device)
            usable.append((device.bus, device.number))
    return usable


def plan_usb(vm: Vm, wanted: Sequence[Collection[Place]], taken: set[Place]) -> Iterator[Command]:
    """Plan to give a running VM one of each list of devices. `taken` has those of all VMs."""
    found = list_generated(vm.root, "usb")
    plugged = {get_attribute(each, "alias", "name"): _read_place(each) for each in found}
    slots: Mapping[str, Collection[Place]] = {
        f"{GENERATED_ALIAS}usb{number}": places for number, places in enumerate(wanted)
    }
    for alias in [alias for alias, place in plugged.items() if place not in slots.get(alias, ())]:
        taken.discard(place := plugged.pop(alias))
        # Unlike detach-device-alias, this waits until the alias is free again.
        yield _plan_device("detach-device", vm.name, alias, place)
    for alias, places in slots.items():
        if alias not in plugged and (free := next((x for x in places if x not in taken), None)):
            taken.add(free)
            yield _plan_device("attach-device", vm.name, alias, free)


def _plan_device(verb: str, name: str, alias: str, place: Place) -> Command:
    argv = hypervisor.make_vm_argv(verb, name, "--live", "--file", "/dev/stdin")
    return Command(argv, input=_format_device(alias, place))


def _format_device(alias: str, place: Place) -> str:
    device = Element("hostdev", mode="subsystem", type="usb", managed="yes")
    # Saved RAM names the device by a number that it may no longer have.
    ensure_child(device, "source").set("startupPolicy", "optional")
    ensure_child(device, "source/address").attrib.update(bus=str(place[0]), device=str(place[1]))
    ensure_child(device, "alias").set("name", alias)
    return serialize(device)


def _read_place(device: Element) -> Place:
    bus, number = (int(get_attribute(device, "source/address", x, "0")) for x in ("bus", "device"))
    return bus, number
