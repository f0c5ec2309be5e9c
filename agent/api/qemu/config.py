"""Writes a VM's settings as the keys of `config`. Pure."""

from __future__ import annotations

from contextlib import suppress

from agent.api.errors import ApiError
from agent.api.guest_config import Config, compute_digest, format_metadata
from agent.api.qemu import cloud_init_keys, device_keys, hardware_keys
from agent.api.qemu.boot import format_boot
from agent.api.qemu.drives import format_drive, format_volume, list_unused
from agent.api.qemu.keys import HIDDEN, Facts, Key, read_facts
from agent.api.qemu.nics import format_nic
from agent.api.qemu.passthrough_keys import format_passthrough
from agent.guest_model.spellings import get_label
from agent.guests.vm.configuration import VmConfiguration, VmSettings

KEYS = hardware_keys.KEYS | device_keys.KEYS | cloud_init_keys.KEYS


def format_config(vm: VmConfiguration, vmid: int, *, current: bool = False) -> Config:
    """Return the keys for the VM's next start, or with `current` those that it runs with."""
    config = _format_settings(vm, vm.next, vmid)
    digest = compute_digest(config, vm.revision)
    return (_format_settings(vm, vm.current, vmid) if current else config) | {"digest": digest}


def _format_settings(vm: VmConfiguration, settings: VmSettings, vmid: int) -> Config:
    spellings, facts = vm.spellings, read_facts(vm, settings)
    config: Config = {
        "name": get_label(spellings, vm.name),
        **format_metadata(vm.metadata, spellings),
    }
    for name, key in KEYS.items():
        if text := _choose_text(key, spellings.get(name), facts):
            if name in hardware_keys.NOMINAL_VOLUMES:
                text = hardware_keys.format_nominal_volume(name, text, vmid)
            config[name] = _parse_number(text) if key.is_number else text
    if "uuid=" not in str(config.get("smbios1", "")):
        config["smbios1"] = f"uuid={facts['vm.uuid']},{config.get('smbios1', '')}".removesuffix(",")
    if settings.cloud_init and settings.cloud_init.password_hash:
        config["cipassword"] = cloud_init_keys.MASKED_PASSWORD
    for slot, drive in settings.drives.items():
        config[slot] = format_drive(
            drive, settings.volumes.get(slot), spellings.get(slot, ""), vmid
        )
    for name, nic in settings.nics.items():
        config[name] = format_nic(nic, vm)
    config |= {key: format_volume(volume, vmid) for key, volume in list_unused(vm).items()}
    config |= format_passthrough(settings.hardware, spellings)
    if settings.cloud_init:
        # Clients read an absent key as 1.
        config.setdefault("ciupgrade", 0)
    return {**config, **format_boot(settings, spellings)}


def _choose_text(key: Key, spelled: str | None, facts: Facts) -> str:
    with suppress(ApiError, ValueError):
        if spelled and not facts.select_changes(key.parse(spelled.removeprefix(HIDDEN))):
            return "" if spelled.startswith(HIDDEN) else spelled
    return str(key.show(facts))


def _parse_number(text: str) -> int | float:
    return int(number) if (number := float(text)).is_integer() else number
