"""Describes all settings of a VM: those of its next start, and those that it runs with."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import cache, partial

from agent.configuration import read_section
from agent.core.errors import SlipwayError
from agent.core.model import LenientModel
from agent.guest_model.cloud_init import CloudInit
from agent.guest_model.devices import Devices, read_devices, read_system_id
from agent.guest_model.drives import Drive, list_drives, read_boot_order
from agent.guest_model.hardware import Hardware, read_hardware
from agent.guest_model.metadata import GuestMetadata, read_metadata
from agent.guest_model.nics import Nic, list_nics
from agent.guest_model.spellings import read_spellings
from agent.guest_model.vm import Vm
from agent.guests.vm.definition import VmState
from agent.guests.vm.details import read_masked_cloud_init
from agent.guests.vm.disks.query import list_detached
from agent.guests.vm.pending import list_pending_changes
from agent.network.firewall.section import SECTION as FIREWALL
from agent.node import hypervisor
from agent.storage.sources import DeviceSource
from agent.storage.volumes.query import NodeStorages, read_storages


class VolumeSummary(LenientModel):
    """A drive's volume.

    Attributes:
        storage: Empty if the volume is in none, or if its storage is not available.
        name: Its name in the storage, or else its location.
        size_bytes: None if the volume is missing or cannot be read.
    """

    storage: str
    name: str
    format: str
    size_bytes: int | None

    def __str__(self) -> str:
        return f"{self.storage}/{self.name}" if self.storage else self.name


class VmSettings(LenientModel):
    """The settings that may differ between a running VM and its next start.

    Attributes:
        drives, volumes: By slot.
        cloud_init: Its secrets are masked.
    """

    hardware: Hardware
    devices: Devices
    drives: dict[str, Drive]
    volumes: dict[str, VolumeSummary]
    nics: dict[str, Nic]
    boot_order: tuple[str, ...]
    cloud_init: CloudInit | None


class VmConfiguration(LenientModel):
    """All settings of a VM.

    Attributes:
        revision: Changes with the VM's definition.
        filtered: The guest firewall is in force for its NICs, except for `unfiltered_nics`.
        system_id: libosinfo's ID of its operating system, if known.
        current: The settings that it runs with; the same as `next` if it is stopped.
    """

    name: str
    uuid: str
    revision: str
    running: bool
    ha_managed: bool
    start_at_boot: bool
    filtered: bool
    unfiltered_nics: tuple[str, ...] = ()
    system_id: str
    metadata: GuestMetadata
    spellings: dict[str, str]
    detached: tuple[VolumeSummary, ...]
    next: VmSettings
    current: VmSettings


def read_configuration(vm: VmState) -> VmConfiguration:
    """Describe a VM, also if its storage is not available. Raises SlipwayError."""
    summarize = cache(partial(_summarize, read_storages()))
    later = _read_settings(vm.stored, summarize)
    now = _read_settings(vm.running, summarize) if vm.running else later
    firewall = read_section(FIREWALL)
    return VmConfiguration(
        name=vm.name,
        uuid=vm.stored.uuid,
        revision=vm.revision,
        running=vm.running is not None,
        ha_managed=bool(vm.resource),
        start_at_boot=any(x.autostart for x in hypervisor.list_vms() if x.name == vm.name),
        filtered=vm.name in firewall.filtered_guests,
        unfiltered_nics=firewall.list_unfiltered_nics(vm.name),
        system_id=read_system_id(vm.stored),
        metadata=read_metadata(vm.stored),
        spellings=read_spellings(vm.stored),
        detached=tuple(map(summarize, list_detached(vm))),
        next=later,
        current=_keep_pending(now, later, {each.setting for each in list_pending_changes(vm)}),
    )


def _read_settings(vm: Vm, summarize: Callable[[DeviceSource], VolumeSummary]) -> VmSettings:
    drives = list_drives(vm)
    return VmSettings(
        hardware=read_hardware(vm),
        devices=read_devices(vm),
        drives=drives,
        volumes={
            slot: summarize(drive.source)
            for slot, drive in drives.items()
            if drive.source and drive.kind != "seed"
        },
        nics={nic.name: nic for nic in list_nics(vm)},
        boot_order=read_boot_order(vm),
        cloud_init=read_masked_cloud_init(vm),
    )


def _summarize(storages: NodeStorages, source: DeviceSource) -> VolumeSummary:
    storage, name, size = "", str(source), None
    with suppress(SlipwayError):
        volume = storages.find_volume(source)
        if volume.storage:
            storage, name = volume.storage, volume.name
        size = seen.size if (seen := volume.inspect()) else None
    return VolumeSummary(storage=storage, name=name, format=source.format, size_bytes=size)


def _keep_pending(now: VmSettings, later: VmSettings, pending: set[str]) -> VmSettings:
    """A running definition also has what libvirt has chosen at the start, which is no setting."""
    hardware = {name: value for name, value in now.hardware if name in pending}
    if hardware.keys() & {"memory_bytes"} or "balloon" in pending:
        hardware["balloon_bytes"] = now.hardware.balloon_bytes
    devices = {name: value for name, value in now.devices if name in pending}
    has_same_nics = not any(name.startswith(("net", "NIC")) for name in pending)
    return now.model_copy(
        update={
            "hardware": later.hardware.model_copy(update=hardware),
            "devices": later.devices.model_copy(update=devices),
            "nics": later.nics if has_same_nics else now.nics,
        }
    )
