"""Describes a VM, and finds the changes that wait for its restart."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress

from agent.cluster.names import local_node_name
from agent.core.errors import CommandTimeout
from agent.core.model import LenientModel
from agent.core.process import run
from agent.definitions.guest_model.cloud_init import OWN_FILES, CloudInit, read_cloud_init
from agent.definitions.guest_model.devices import Devices, read_devices
from agent.definitions.guest_model.disks import has_connected_agent
from agent.definitions.guest_model.drives import list_drives, read_boot_order
from agent.definitions.guest_model.hardware import Hardware, read_display_port, read_hardware
from agent.definitions.guest_model.metadata import GuestMetadata, read_metadata
from agent.definitions.guest_model.nics import Nic, list_nics
from agent.definitions.guest_model.parts import DeviceKind
from agent.definitions.guest_model.vm import Vm
from agent.guests.model import GuestPowerState
from agent.guests.power import VIRSH
from agent.guests.vm.definition import VmState
from agent.node import hypervisor

AGENT_SECONDS = 6
MAX_ADDRESSES = 64
HIDDEN = "***"


class PendingChange(LenientModel):
    """A setting whose value in the running VM differs from that of its next start."""

    setting: str
    current: str
    next: str


class VmDetails(LenientModel):
    """A VM's state, and the settings of its next start.

    Attributes:
        disks: The source of each disk, by target.
        cloud_init: Its password's hash and the user's own files are replaced with HIDDEN.
        addresses: The IP addresses that the guest agent reports.
        display_port: The port of its VNC or SPICE server on its node; 0 if it has none now.
    """

    name: str
    uuid: str
    node: str
    state: GuestPowerState
    ha_managed: bool
    start_at_boot: bool
    metadata: GuestMetadata
    hardware: Hardware
    devices: Devices
    disks: dict[str, str]
    nics: tuple[Nic, ...]
    cloud_init: CloudInit | None
    addresses: tuple[str, ...]
    display_port: int
    pending: tuple[PendingChange, ...]
    hibernated: bool = False


def describe_vm(vm: VmState) -> VmDetails:
    """Read everything that `slipway vm show` prints."""
    status = next((each for each in hypervisor.list_vms() if each.name == vm.name), None)
    return VmDetails(
        name=vm.name,
        uuid=vm.stored.uuid,
        node=local_node_name(),
        state=status.state if status else "stopped",
        ha_managed=bool(vm.resource),
        start_at_boot=bool(status and status.autostart),
        metadata=read_metadata(vm.stored),
        hardware=read_hardware(vm.stored),
        devices=read_devices(vm.stored),
        disks=_list_disks(vm.stored),
        nics=list_nics(vm.stored),
        cloud_init=read_masked_cloud_init(vm.stored),
        addresses=_read_addresses(vm.running) if vm.running else (),
        display_port=read_display_port(vm.running) if vm.running else 0,
        pending=list_pending_changes(vm),
        hibernated=hypervisor.is_hibernated(vm.name),
    )


def read_masked_cloud_init(vm: Vm) -> CloudInit | None:
    """Return the VM's cloud-init settings, with HIDDEN in place of its secrets."""
    if config := read_cloud_init(vm):
        secrets = ("password_hash", *OWN_FILES.values())
        hidden = {key: HIDDEN for key in secrets if getattr(config, key)}
        return config.model_copy(update=hidden)
    return None


def list_pending_changes(vm: VmState) -> tuple[PendingChange, ...]:
    """Compare a running VM with the definition of its next start. Pure."""
    if vm.running is None:
        return ()
    return tuple(
        PendingChange(setting=setting, current=_format(current), next=_format(later))
        for setting, current, later in _pair_settings(vm.running, vm.stored)
        if current != later
    )


def _pair_settings(running: Vm, stored: Vm) -> Iterator[tuple[str, object, object]]:
    now, later = (read_hardware(each).model_dump() for each in (running, stored))
    # A running VM shows what libvirt has chosen for these, and the balloon's momentary size.
    chosen = {"balloon_bytes", *(key for key in ("nested", "cpu") if later[key] in (None, ""))}
    if later["cpu"] == "host-model" and now["cpu"] not in ("host-passthrough", "maximum"):
        chosen.add("cpu")
    if later["nested"] is False and now["nested"] is None and now["cpu"] != "host-passthrough":
        chosen.add("nested")
    yield from ((key, now[key], later[key]) for key in now if key not in chosen)
    yield "balloon", bool(now["balloon_bytes"]), bool(later["balloon_bytes"])
    disks, next_disks = _list_disks(running), _list_disks(stored)
    for target in sorted(disks.keys() | next_disks.keys()):
        yield target, disks.get(target), next_disks.get(target)
    yield from _pair_devices(running, stored)
    yield from _pair_nics(running, stored)
    if read_cloud_init(running) != read_cloud_init(stored):
        yield "cloud-init", "previous settings", "new settings"


def _pair_devices(running: Vm, stored: Vm) -> Iterator[tuple[str, object, object]]:
    now, later = (read_devices(each).model_dump() for each in (running, stored))
    # libvirt expands the CPU model into flags when it starts the VM.
    chosen = {"cpu_flags", *(() if later["machine_version"] else ("machine_version",))}
    yield from ((key, now[key], later[key]) for key in now if key not in chosen)
    drives, next_drives = (
        {x.target: x for x in list_drives(y).values()} for y in (running, stored)
    )
    for target in sorted(drives.keys() & next_drives.keys()):
        # Backups read the stored definition, so their option applies at once.
        for key, value in (each for each in drives[target].options if each[0] != "backup"):
            yield f"{target} {key}", value, getattr(next_drives[target].options, key)
    cds = (sorted(x.target for x in y.values() if x.kind != "disk") for y in (drives, next_drives))
    yield "CD drives", tuple(next(cds)), tuple(next(cds))
    if not read_hardware(stored).boot:
        yield "boot order", read_boot_order(running), read_boot_order(stored)


def _pair_nics(running: Vm, stored: Vm) -> Iterator[tuple[str, object, object]]:
    """Only the MAC address identifies a NIC, because the running VM may lack the aliases."""
    plugged = {nic.mac: nic for nic in list_nics(running)}
    for nic in list_nics(stored):
        if (now := plugged.pop(nic.mac, None)) is None:
            yield nic.name, None, nic.mac
            continue
        for key in ("bridge", "model", "vlan", "rate", "mtu", "connected", "queues"):
            # A NIC without an MTU has that of its bridge.
            if key != "mtu" or nic.mtu:
                yield f"{nic.name} {key}", getattr(now, key), getattr(nic, key)
    yield from ((f"NIC {mac}", mac, None) for mac in plugged)


def _format(value: object) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    return (", ".join(map(str, value)) if isinstance(value, tuple) else str(value or "")) or "none"


def _list_disks(vm: Vm) -> dict[str, str]:
    parts = vm.parts_of(DeviceKind.DISK, DeviceKind.NETWORK_DISK, DeviceKind.LUN)
    return {part.name: str(part.source) for part in parts}


def _read_addresses(running: Vm) -> tuple[str, ...]:
    """The guest chooses the agent's answer, so only what looks like an address is returned."""
    if not has_connected_agent(running):
        return ()
    argv = (*VIRSH, "domifaddr", "--domain", running.name, "--source", "agent")
    with suppress(CommandTimeout):
        table = run(argv, check=False, timeout=AGENT_SECONDS).stdout
        found = re.findall(r"\sipv[46]\s+([0-9a-f.:]{2,45})/\d+", table)
        routed = (x for x in found if not x.startswith(("127.", "fe80:")) and x != "::1")
        return tuple(routed)[:MAX_ADDRESSES]
    return ()
