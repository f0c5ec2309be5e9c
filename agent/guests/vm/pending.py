"""Finds the changes that wait for a VM's restart, and the requests that revert them. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pydantic import ValidationError

from agent.core.errors import SlipwayError
from agent.guest_model.cloud_init import OWN_FILES, CloudInit, read_cloud_init
from agent.guest_model.device_change import DeviceChange
from agent.guest_model.devices import read_devices
from agent.guest_model.drives import list_drives, read_boot_order
from agent.guest_model.hardware import HOST_CPU_MODES, read_hardware
from agent.guest_model.hardware_change import HardwareChange
from agent.guest_model.nics import list_nics
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.guests.pending import PendingChange, Undo, format_value
from agent.guests.vm.definition import VmState

# A setting, its two values, and the fields of `vm.set` that restore the first, if any do.
_Pair = tuple[str, object, object, dict[str, Any] | None]
_NIC_KEYS = ("bridge", "model", "vlan", "rate", "mtu", "connected", "queues")
_CLOUD_INIT_KEYS = ("user", "ssh_keys", "nameservers", "search_domains", "upgrade", "networks")


def list_pending_changes(vm: VmState) -> tuple[PendingChange, ...]:
    """Compare a running VM with the definition of its next start."""
    if vm.running is None:
        return ()
    return tuple(
        PendingChange(
            setting=setting,
            current=format_value(current),
            next=format_value(later),
            undo=Undo(operation="vm.set", request=fields) if fields else None,
        )
        for setting, current, later, fields in _pair_settings(vm.running, vm.stored)
        if current != later
    )


def _pair_settings(running: Vm, stored: Vm) -> Iterator[_Pair]:
    now, later = (read_hardware(each).model_dump() for each in (running, stored))
    # A running VM shows what libvirt has chosen for these, and the balloon's momentary size.
    chosen = {"balloon_bytes", *(key for key in ("nested", "cpu") if later[key] in (None, ""))}
    if later["cpu"] == "host-model" and now["cpu"] not in ("host-passthrough", "maximum"):
        chosen.add("cpu")
    if later["nested"] is False and now["nested"] is None and now["cpu"] != "host-passthrough":
        chosen.add("nested")
    for key in (each for each in now if each not in chosen):
        yield key, now[key], later[key], _restore_hardware(key, now, later)
    balloon = {"hardware": {"balloon_bytes": now["balloon_bytes"]}}
    yield "balloon", bool(now["balloon_bytes"]), bool(later["balloon_bytes"]), balloon
    disks, next_disks = list_disk_sources(running), list_disk_sources(stored)
    for target in sorted(disks.keys() | next_disks.keys()):
        yield target, disks.get(target), next_disks.get(target), None
    yield from _pair_devices(running, stored)
    yield from _pair_nics(running, stored)
    yield from _pair_cloud_init(read_cloud_init(running), read_cloud_init(stored))


def _restore_hardware(
    key: str, now: dict[str, Any], later: dict[str, Any]
) -> dict[str, Any] | None:
    value = now[key]
    if key == "isos":
        return {key: value}
    # The name of a CPU model does not say which features were added to it.
    if value is None or (key == "cpu" and value not in HOST_CPU_MODES):
        return None
    related = {
        "memory_bytes": {"balloon_bytes": later["balloon_bytes"] and now["balloon_bytes"] or None},
        "max_cores": {"cores": min(later["cores"], now["max_cores"])},
        "hugepages": {"hugepages": value or "none"},
    }
    fields = {key: value, **related.get(key, {})}
    try:
        HardwareChange(**fields)
    except (SlipwayError, ValidationError):
        return None
    return {"hardware": fields}


def _pair_devices(running: Vm, stored: Vm) -> Iterator[_Pair]:
    now, later = (read_devices(each).model_dump() for each in (running, stored))
    # libvirt expands the CPU model into flags when it starts the VM.
    chosen = {"cpu_flags", *(() if later["machine_version"] else ("machine_version",))}
    for key in (each for each in now if each not in chosen):
        fields = {"devices": {key: now[key]}} if key in DeviceChange.model_fields else None
        yield key, now[key], later[key], fields
    drives, next_drives = (
        {x.target: x for x in list_drives(y).values()} for y in (running, stored)
    )
    for target in sorted(drives.keys() & next_drives.keys()):
        drive = next_drives[target]
        # Backups read the stored definition, so their option applies at once.
        for key, value in (each for each in drives[target].options if each[0] != "backup"):
            fields = {"drives": {drive.slot: {"options": dict(drive.options) | {key: value}}}}
            yield f"{target} {key}", value, getattr(drive.options, key), fields
    cds = (sorted(x.target for x in y.values() if x.kind != "disk") for y in (drives, next_drives))
    yield "CD drives", tuple(next(cds)), tuple(next(cds)), None
    if not read_hardware(stored).boot:
        order = read_boot_order(running)
        yield "boot order", order, read_boot_order(stored), {"boot_order": order}


def _pair_nics(running: Vm, stored: Vm) -> Iterator[_Pair]:
    """Only the MAC address identifies a NIC, because the running VM may lack the aliases."""
    plugged = {nic.mac: nic for nic in list_nics(running)}
    gone = [mac for mac in plugged if mac not in {nic.mac for nic in list_nics(stored)}]
    for nic in list_nics(stored):
        if (now := plugged.pop(nic.mac, None)) is None:
            # It may be one of those that are gone, with a new address.
            yield nic.name, None, nic.mac, None if gone else {"nics": {nic.name: None}}
            continue
        # A NIC without an MTU has that of its bridge.
        for key in (each for each in _NIC_KEYS if each != "mtu" or nic.mtu):
            value = getattr(now, key)
            yield f"{nic.name} {key}", value, getattr(nic, key), {"nics": {nic.name: {key: value}}}
    yield from ((f"NIC {mac}", mac, None, None) for mac in plugged)


def _pair_cloud_init(now: CloudInit | None, later: CloudInit | None) -> Iterator[_Pair]:
    """The password and the user's own files are secret, so they are neither shown nor restored."""
    if now is None or later is None:
        undo = {"cloud_init": {"enabled": False}} if later else None
        yield "cloud-init", now is not None, later is not None, undo
    elif now != later:
        shown = [key for key in _CLOUD_INIT_KEYS if getattr(now, key) != getattr(later, key)]
        secrets = ("password_hash", *OWN_FILES.values())
        hidden = [x.replace("_", " ") for x in secrets if getattr(now, x) != getattr(later, x)]
        values = now.model_dump(include={*shown})
        if "networks" in values:
            values["networks"] = (
                dict.fromkeys(later.networks, {"addresses": ()}) | values["networks"]
            )
        current, following = (
            (*(_describe(each, key) for key in shown), *(f"{word} {x}" for x in hidden))
            or f"{word} settings"
            for each, word in ((now, "previous"), (later, "new"))
        )
        yield "cloud-init", current, following, (
            {"cloud_init": values} if shown and not hidden else None
        )


def _describe(settings: CloudInit, key: str) -> str:
    if key == "networks":
        words = {name: (*x.addresses, *x.gateways) for name, x in settings.networks.items()}
        return format_value(tuple(" ".join((name, *each)) for name, each in words.items()))
    if key == "ssh_keys":
        return f"SSH keys {format_value(tuple(x.split()[-1][-24:] for x in settings.ssh_keys))}"
    return f"{key.replace('_', ' ')} {format_value(getattr(settings, key))}"


def list_disk_sources(vm: Vm) -> dict[str, str]:
    """Return the source of each disk, by target."""
    parts = vm.parts_of(DeviceKind.DISK, DeviceKind.NETWORK_DISK, DeviceKind.LUN)
    return {part.name: str(part.source) for part in parts}
