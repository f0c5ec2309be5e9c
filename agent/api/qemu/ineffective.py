"""Reports the values of a VM's keys that have no effect on this particular VM."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping

from agent.api.guest_config import report_start_at_boot
from agent.api.notices import report_no_effect
from agent.api.parameters import parse_flag, split_words
from agent.api.properties import OptionTexts, parse_properties
from agent.api.qemu.hardware_keys import NOMINAL_VOLUMES, SYSTEMS
from agent.api.sizes import parse_allocation, parse_size
from agent.api.storages.catalogue import describe_kind, list_storages
from agent.api.volume_ids import LVM_ALIAS
from agent.guest_model.drives import SLOT
from agent.guests.vm.configuration import VmConfiguration
from agent.storage.volumes.query import DEFAULT_STORAGE


def report_ineffective(
    texts: OptionTexts, vm: VmConfiguration | None, drives: Collection[str]
) -> None:
    """Check valid texts for a VM, or with None for a new one. `drives` has its slots afterwards."""
    is_template = texts.get("template", "1" if vm and vm.metadata.template else "") == "1"
    report_start_at_boot(texts, is_template=is_template, is_ha_managed=bool(vm and vm.ha_managed))
    _report_balloon(texts, vm)
    _report_boot_order(texts, vm, drives)
    if vm and (system := texts.get("ostype", "").strip()) not in ("", vm.spellings.get("ostype")):
        if bool(SYSTEMS[system]) != ("microsoft.com" in vm.system_id):
            report_no_effect(f"ostype={system}", "it selects the hardware only of a new VM")
    hotplug = texts.get("hotplug", "").strip()
    if hotplug not in ("", "1") and "usb" not in split_words(hotplug):
        report_no_effect(f"hotplug={hotplug}", "USB devices are always hot-plugged too")
    for key, text in texts.items():
        if text.strip() and (key in NOMINAL_VOLUMES or re.fullmatch(SLOT, key)):
            values = parse_properties(key, text, implied="file")
            if key in NOMINAL_VOLUMES:
                _report_nominal_volume(key, values)
            else:
                _report_drive(key, values, vm)


def _report_balloon(texts: OptionTexts, vm: VmConfiguration | None) -> None:
    memory = vm.next.hardware.memory_bytes >> 20 if vm else 0
    if text := texts.get("memory", "").strip():
        memory = int(parse_properties("memory", text, implied="current")["current"])
    if 0 < int(texts.get("balloon") or 0) < memory:
        reason = "Slipway never takes RAM from a guest automatically"
        report_no_effect(f"balloon={texts['balloon']}", reason)


def _report_boot_order(
    texts: OptionTexts, vm: VmConfiguration | None, drives: Collection[str]
) -> None:
    nics = dict.fromkeys(vm.next.nics if vm else (), "present") | dict(texts)
    order = parse_properties("boot", texts.get("boot", ""), implied="legacy").get("order", "")
    for name in split_words(order):
        if name not in drives and not (name.startswith("net") and nics.get(name)):
            report_no_effect(f"{name} in boot", "the VM has no such device")


def _report_nominal_volume(key: str, values: Mapping[str, str]) -> None:
    storage = values["file"].partition(":")[0]
    if storage not in (DEFAULT_STORAGE, LVM_ALIAS):
        report_no_effect(f"the storage {storage} of {key}", "the state is a file on the VM's node")


def _report_drive(slot: str, values: Mapping[str, str], vm: VmConfiguration | None) -> None:
    allocation = parse_allocation(values.get("volume", "") or values.get("file", ""))
    volume = vm.next.volumes.get(slot) if vm and not allocation else None
    disk = vm.next.drives[slot] if vm and volume and vm.next.drives[slot].kind == "disk" else None
    size = allocation[1] if allocation else volume.size_bytes if disk and volume else None
    if "size" in values and size not in (None, parse_size(slot, values["size"])):
        report_no_effect(f"size={values['size']} of {slot}", "to enlarge a disk, use resize")
    if disk and values.get("aio") == "io_uring" and not disk.options.io:
        report_no_effect(f"aio=io_uring of {slot}", "the disk keeps QEMU's default")
    if disk and slot.startswith("scsi") and disk.options.io_thread:
        if not parse_flag(values.get("iothread", "1")):
            report_no_effect(f"iothread=0 of {slot}", "the disk's controller keeps its thread")


def report_copy_format(form: str | None, storages: Collection[str], node: str) -> None:
    """Check the parameter `format` for copies of disks in these storages."""
    for each in list_storages(node) if form == "qcow2" else ():
        has_files = "iso" in describe_kind(each.name, each.settings.kind)[1]
        if each.name in storages and not has_files and each.type != "glusterfs":
            report_no_effect("format=qcow2", f"the storage {each.name} has only raw volumes")
