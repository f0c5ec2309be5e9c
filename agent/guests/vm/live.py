"""Plans to carry a change of the definition into the running VM, as far as QEMU can.

A step that fails is only a warning: the definition has the change, so it applies at the next start.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from copy import deepcopy
from dataclasses import replace
from functools import partial
from uuid import NAMESPACE_OID, uuid5
from xml.etree.ElementTree import Element

from agent.core.command_plan import Command, plan_described_call
from agent.core.errors import CommandFailed
from agent.core.files import write_atomically
from agent.core.progress import warn
from agent.core.wait import poll_until
from agent.guest_model.cd_drives import list_iso_drives
from agent.guest_model.document import (
    ensure_child,
    get_attribute,
    remove_children,
    serialize,
)
from agent.guest_model.domain import HOST_DEVICES_RECORD, parse_source
from agent.guest_model.drives import list_drives
from agent.guest_model.hardware import list_host_devices, read_hardware
from agent.guest_model.host_devices import read_host_devices
from agent.guest_model.metadata import (
    GUEST_RECORD,
    find_record_element,
    read_metadata,
    with_record,
)
from agent.guest_model.nics import list_interfaces, list_nics, with_nic_policies
from agent.guest_model.port_policy import PORTS_RECORD
from agent.guest_model.vm import Vm
from agent.guests.vm import usb
from agent.node import hypervisor

# A subcommand of virsh with its arguments, and the device that it reads from standard input.
_Step = tuple[tuple[str, ...], Element | None]
# The time that a guest has to release a NIC, before its removal is reported as pending.
UNPLUG_SECONDS = 1.5


def plan_live_changes(running: Vm, old: Vm, new: Vm, *, resize: bool) -> tuple[Command, ...]:
    """Plan what differs between two definitions. resize: also set the balloon to the new size."""
    steps = (
        *_change_size(running, old, new, resize),
        *_change_metadata(old, new),
        *_change_policies(running, old, new),
        *_change_nics(running, old, new),
        *_change_limits(running, old, new),
        *_change_devices(running.copy_root(), old.copy_root(), new.copy_root()),
    )
    others = (_plan(running.name, *step) for step in steps)
    return *_plan_unplug_nics(running, old, new), *others, *_plan_recorded_usb(running, old, new)


def _plan_recorded_usb(running: Vm, old: Vm, new: Vm) -> Iterator[Command]:
    if (wanted := read_host_devices(new).usb) != read_host_devices(old).usb:
        record = read_host_devices(running).model_copy(update={"usb": wanted})
        changed = with_record(running, HOST_DEVICES_RECORD, record)
        yield _plan(running.name, *_copy_record(changed, HOST_DEVICES_RECORD))
        yield plan_described_call(_plug_usb, f"update the USB devices of {running.name}")


def _plug_usb() -> None:
    write_atomically(usb.IN_USE, "")
    for problem in usb.reconcile_usb():
        warn(f"a running VM did not accept {problem}")


def _plan_unplug_nics(running: Vm, old: Vm, new: Vm) -> Iterator[Command]:
    """With `detach-device`, libvirt would wait five seconds for a guest that does not respond."""
    kept, plugged = {nic.name for nic in list_nics(new)}, _list_plugged(running)
    for nic in list_nics(old):
        if nic.name not in kept and nic.mac in plugged:
            alias = get_attribute(plugged[nic.mac], "alias", "name")
            step = _plan(running.name, ("detach-device-alias", "--alias", alias), None)
            yield replace(step, guard=partial(_await_release, running.name, nic.mac))


def _await_release(name: str, mac: str, step: Callable[[], object]) -> None:
    def is_released() -> bool:
        xml = hypervisor.read_definition(name)
        return xml is None or mac not in _list_plugged(Vm(xml))

    _try(step)
    poll_until(bool, is_released, UNPLUG_SECONDS)


def _list_plugged(running: Vm) -> dict[str, Element]:
    interfaces = list_interfaces(running.copy_root()).values()
    return {get_attribute(each, "mac", "address"): each for each in interfaces}


def _plan(name: str, words: tuple[str, ...], device: Element | None) -> Command:
    step = Command(hypervisor.make_vm_argv(words[0], name, "--live", *words[1:]), guard=_try)
    if device is None:
        return step
    return replace(step, argv=(*step.argv, "--file", "/dev/stdin"), input=serialize(device).strip())


def _try(step: Callable[[], object]) -> None:
    try:
        step()
    except CommandFailed as error:
        warn(f"the running VM did not accept a change: {' '.join(error.output.split())}")


def _change_size(running: Vm, old: Vm, new: Vm, resize: bool) -> Iterator[_Step]:
    now, before, after = map(read_hardware, (running, old, new))
    if after.cores not in (before.cores, now.cores) and after.cores <= now.max_cores:
        # Only vCPUs with this mark can be unplugged again.
        mark = ("--hotpluggable",) if after.cores > now.cores else ()
        yield ("setvcpus", "--count", str(after.cores), *mark), None
    if resize and now.balloon_bytes and 0 < after.balloon_bytes <= now.memory_bytes:
        yield ("setmem", "--size", f"{after.balloon_bytes >> 10}KiB"), None


def _change_metadata(old: Vm, new: Vm) -> Iterator[_Step]:
    """Cockpit shows the running VM's metadata, and backups of an HA-managed VM store it."""
    before, after = read_metadata(old), read_metadata(new)
    if before.description != after.description:
        yield ("desc", "--new-desc", after.description), None
    if before.model_copy(update={"description": after.description}) != after:
        yield _copy_record(new, GUEST_RECORD)


def _copy_record(vm: Vm, name: str) -> _Step:
    uri = ("metadata", "--uri", f"urn:slipway:{name}")
    if (record := find_record_element(vm.copy_root(), name)) is None:
        return (*uri, "--remove"), None
    plain = Element(name)
    plain.text = record.text
    return (*uri, "--key", "slipway", "--set", serialize(plain).strip()), None


def _change_limits(running: Vm, old: Vm, new: Vm) -> Iterator[_Step]:
    now, before, after = (
        {x.target: x.options.limits for x in list_drives(vm).values()} for vm in (running, old, new)
    )
    for target in sorted(now.keys() & before.keys() & after.keys()):
        if before[target] != after[target]:
            limits = dict.fromkeys(now[target], 0) | after[target]
            options = (f"--{name.replace('_', '-')}={value}" for name, value in limits.items())
            yield from [(("blkdeviotune", "--device", target, *options), None)] if limits else []


def _change_policies(running: Vm, old: Vm, new: Vm) -> Iterator[_Step]:
    """The running VM keeps a NIC's old MAC address, and a removed NIC until it releases that."""
    if list_nics(old) == list_nics(new):
        return
    wanted = {nic.name: nic.policy for nic in list_nics(new)}
    policies = {nic.mac: nic.policy for nic in (*list_nics(running), *list_nics(new))}
    policies |= {nic.mac: wanted[nic.name] for nic in list_nics(old) if nic.name in wanted}
    root, plugged = running.copy_root(), _list_plugged(running)
    ensure_child(root, "devices").extend(
        _without_placement(x) for mac, x in _list_plugged(new).items() if mac not in plugged
    )
    before = Vm(serialize(root))
    if (after := with_nic_policies(before, policies)) != before:
        yield _copy_record(after, PORTS_RECORD)


def _change_nics(running: Vm, old: Vm, new: Vm) -> Iterator[_Step]:
    before, after = ({nic.name: nic for nic in list_nics(each)} for each in (old, new))
    wanted = list_interfaces(new.copy_root())
    plugged = _list_plugged(running)
    for name, nic in after.items():
        if name not in before:
            yield ("attach-device",), wanted[name]
        elif nic != before[name] and nic.mac in plugged:
            if nic.connected != before[name].connected:
                # The link's state applies even if the VM rejects another part of the change.
                yield ("update-device",), _with_link(plugged[nic.mac], up=nic.connected)
            yield from _update_nic(plugged[nic.mac], _without_placement(wanted[name]))


def _update_nic(running: Element, wanted: Element) -> Iterator[_Step]:
    """If an Open vSwitch port's ID or bridge changes, libvirt recreates it without a rate limit."""
    kinds = [get_attribute(each, "virtualport", "type") for each in (running, wanted)]
    if kinds[1] == "openvswitch":
        own = str(uuid5(NAMESPACE_OID, get_attribute(wanted, "mac", "address")))
        port_id = get_attribute(running, "virtualport/parameters", "interfaceid", own)
        ensure_child(wanted, "virtualport/parameters").set("interfaceid", port_id)
    moves = len({get_attribute(each, "source", "bridge") for each in (running, wanted)}) > 1
    if "openvswitch" in kinds and moves and wanted.find("bandwidth") is not None:
        unlimited = deepcopy(wanted)
        remove_children(unlimited, ".", "bandwidth")
        yield ("update-device",), unlimited
    yield ("update-device",), wanted


def _with_link(device: Element, *, up: bool) -> Element:
    device = _without_placement(device)
    ensure_child(device, "link").set("state", "up" if up else "down")
    return device


def _change_devices(running: Element, old: Element, new: Element) -> Iterator[_Step]:
    for kind in ("pci", "usb"):
        now, before, after = (list_host_devices(each, kind) for each in (running, old, new))
        for name in sorted((before.keys() - after.keys()) & now.keys()):
            yield ("detach-device",), now[name]
        for name in sorted(after.keys() - before.keys() - now.keys()):
            yield ("attach-device",), after[name]
    now, before, after = map(list_iso_drives, (running, old, new))
    for target in sorted(now.keys() & before.keys() & after.keys()):
        if parse_source(before[target]) != parse_source(after[target]):
            # Without --force, a guest that has locked the tray keeps its medium.
            yield ("update-device", "--force"), _without_placement(after[target])


def _without_placement(device: Element) -> Element:
    """libvirt keeps these of a running device, and refuses different ones."""
    device = deepcopy(device)
    for child in ("alias", "address"):
        remove_children(device, ".", child)
    return device
