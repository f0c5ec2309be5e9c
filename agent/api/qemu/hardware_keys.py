"""The keys for a VM's RAM, CPUs and firmware."""

from __future__ import annotations

import base64
import re
from uuid import UUID

from agent.api.guest_config import parse_integer
from agent.api.parameters import parse_flag, split_words
from agent.api.properties import format_properties, parse_properties
from agent.api.qemu.keys import Facts, Fields, Key, choose, make_flag, make_neutral, name_choice
from agent.api.volume_ids import STORAGE_NAME, format_disk_id
from agent.core.sizes import DECIMAL
from agent.guest_model.devices import SMBIOS_ENTRIES
from agent.guest_model.hardware_change import PORTABLE_CPU
from agent.importing.proxmox_vm import CPU_TYPES

CPU_MODES = {"host": "host-passthrough", "max": "maximum"}
DEFAULT_CPU_WEIGHT = 100
# libosinfo's short ID for each type of operating system. Only Windows gets other hardware.
SYSTEMS: dict[str, str | None] = {
    **dict.fromkeys(("l26", "l24", "solaris", "other", "")),
    **{name: name for name in ("win7", "win8", "win10", "win11")},
    **{name: f"win{name[1:]}" for name in ("wxp", "w2k", "w2k3", "w2k8", "wvista")},
}
# The state of these devices is on the VM's node. Clients expect a volume with a size.
NOMINAL_VOLUMES = {"efidisk0": ("efi", "528K"), "tpmstate0": ("tpm", "4M")}


def _parse_memory(text: str) -> Fields:
    values = parse_properties("memory", text, implied="current", allowed=())
    return {"hardware.memory_bytes": parse_integer(values.get("current", "")) << 20}


def _make_count(field: str) -> Key:
    def parse(text: str) -> Fields:
        if not 1 <= parse_integer(text) <= 255:
            raise ValueError("expected a number from 1 to 255")
        return {field: int(text)}

    return Key(parse, lambda facts: facts[field], "1", is_number=True)


def _parse_cpu(text: str) -> Fields:
    values = parse_properties("cpu", text, implied="cputype", allowed=("flags", "hidden"))
    if parse_flag(values.get("hidden", "0")):
        raise ValueError("hidden: Slipway does not support this option")
    name = values.get("cputype", PORTABLE_CPU)
    if name == "cluster":
        raise ValueError("name a CPU model, or host")
    model, features = CPU_TYPES.get(name, (CPU_MODES.get(name, name), ()))
    flags = dict.fromkeys(features, True)
    for flag in split_words(values.get("flags", "")):
        flags[flag[1:]] = choose(flag[0], {"+": True, "-": False})
    return {"hardware.cpu": model, "devices.cpu_flags": flags}


def _show_cpu(facts: Facts) -> str:
    model, flags = facts["hardware.cpu"] or "qemu64", facts["devices.cpu_flags"]
    for name, (base, features) in CPU_TYPES.items():
        if (model, flags) == (base, dict.fromkeys(features, True)):
            return name
    name = "host" if model == "host-model" else name_choice(model, CPU_MODES)
    words = ";".join(("+" if is_enabled else "-") + flag for flag, is_enabled in flags.items())
    return format_properties({"cputype": name, "flags": words or None}, implied="cputype")


def _parse_cpu_limit(text: str) -> Fields:
    if not re.fullmatch(DECIMAL, text):
        raise ValueError("expected a number of CPUs, such as 1.5")
    return {"devices.cpu_limit": round(float(text), 2)}


def _parse_cpu_weight(text: str) -> Fields:
    weight = parse_integer(text)
    return {"devices.cpu_weight": 0 if weight == DEFAULT_CPU_WEIGHT else weight}


def _parse_machine(text: str) -> Fields:
    name = parse_properties("machine", text, implied="type", allowed=()).get("type", "")
    if match := re.fullmatch(r"pc-(i440fx|q35)-([0-9]+\.[0-9]+)(\+pve[0-9]+)?", name):
        return {"devices.chipset": match[1], "devices.machine_version": match[2]}
    return {"devices.chipset": choose(name, {"q35": "q35", "pc": "i440fx"})}


def _parse_nominal_volume(key: str, text: str, *allowed: str) -> dict[str, str]:
    values = parse_properties(key, text, implied="file", allowed=(*allowed, "format", "size"))
    if not re.fullmatch(f"{STORAGE_NAME}:[^/].*", values.get("file", "")):
        raise ValueError("name a storage, as in local:1")
    choose(values.get("format", "raw"), {"raw": None, "qcow2": None})
    return values


def _parse_efi_disk(text: str) -> Fields:
    if not text:
        return {}
    values = _parse_nominal_volume("efidisk0", text, "efitype", "pre-enrolled-keys")
    choose(values.get("efitype", "4m"), {"4m": None, "2m": None})
    return {"devices.secure_boot": parse_flag(values.get("pre-enrolled-keys", "0"))}


def _show_efi_disk(facts: Facts) -> str:
    text = f"local:1,efitype=4m,pre-enrolled-keys={facts['devices.secure_boot']:d}"
    return text if facts["devices.uefi"] else ""


def _parse_tpm(text: str) -> Fields:
    if not text:
        return {"devices.tpm": ""}
    version = _parse_nominal_volume("tpmstate0", text, "version").get("version", "v2.0")
    return {"devices.tpm": choose(version, {"v2.0": "2.0", "v1.2": "1.2"})}


def format_nominal_volume(key: str, text: str, vmid: int) -> str:
    """Give a key of NOMINAL_VOLUMES the volume and the size that clients expect."""
    values: dict[str, object] = dict(parse_properties(key, text, implied="file"))
    name, values["size"] = NOMINAL_VOLUMES[key]
    storage = str(values["file"]).partition(":")[0]
    values["file"] = format_disk_id(storage, f"vm-{vmid}-{name}", vmid)
    if "pre-enrolled-keys" in values:
        values["pre-enrolled-keys"] = parse_flag(values["pre-enrolled-keys"])
    return format_properties(values, implied="file")


def _parse_smbios(text: str) -> Fields:
    values = parse_properties("smbios1", text, allowed=(*SMBIOS_ENTRIES, "uuid", "base64"))
    entries = {name: values[name] for name in SMBIOS_ENTRIES if values.get(name)}
    if parse_flag(values.get("base64", "0")):
        entries = {name: base64.b64decode(x, validate=True).decode() for name, x in entries.items()}
    identity = {"vm.uuid": str(UUID(values["uuid"]))} if "uuid" in values else {}
    return {"devices.smbios": entries, **identity}


def _show_smbios(facts: Facts) -> str:
    texts = facts["devices.smbios"].items()
    entries = {name: base64.b64encode(text.encode()).decode() for name, text in texts}
    return format_properties({"uuid": facts["vm.uuid"], **entries, "base64": 1 if texts else None})


def _parse_system(text: str) -> Fields:
    choose(text, SYSTEMS)
    return {}


def _show_system(facts: Facts) -> str:
    if version := re.search(r"microsoft\.com/win/(\w+)", facts["vm.system_id"]):
        names = {"2k12": "win8", "2k12r2": "win8", "2k16": "win10", "2k19": "win10"}
        known = (name for name, system in SYSTEMS.items() if system == f"win{version[1]}")
        return names[version[1]] if version[1] in names else next(known, "win11")
    return "l26" if facts["vm.system_id"] and "bsd" not in facts["vm.system_id"] else ""


KEYS = {
    "memory": Key(_parse_memory, lambda facts: facts["hardware.memory_bytes"] >> 20, "512"),
    # Slipway never takes RAM from a guest, so every guaranteed size asks only for the device.
    "balloon": Key(
        lambda text: {"vm.balloon": not text or parse_integer(text) > 0},
        lambda facts: "" if facts["vm.balloon"] is True else facts["vm.balloon"],
        is_number=True,
    ),
    "sockets": _make_count("topology.sockets"),
    "cores": _make_count("topology.cores"),
    "vcpus": Key(
        lambda text: {"topology.online": parse_integer(text)},
        lambda facts: facts["topology.online"] or "",
        "0",
        is_number=True,
    ),
    "cpu": Key(_parse_cpu, _show_cpu, PORTABLE_CPU),
    "cpulimit": Key(_parse_cpu_limit, lambda x: x["devices.cpu_limit"] or "", "0", is_number=True),
    "cpuunits": Key(
        _parse_cpu_weight, lambda x: x["devices.cpu_weight"] or "", "0", is_number=True
    ),
    "affinity": Key(lambda text: {"hardware.pinning": text}, lambda x: x["hardware.pinning"]),
    "numa": make_flag("hardware.numa"),
    "kvm": make_flag("devices.kvm", default=True),
    "acpi": make_flag("devices.acpi", default=True),
    "localtime": make_flag("devices.local_time"),
    "onboot": make_flag("vm.start_at_boot"),
    "machine": Key(_parse_machine, lambda x: "q35" if x["devices.chipset"] == "q35" else "", "q35"),
    "bios": Key(
        lambda text: {"devices.uefi": choose(text, {"seabios": False, "ovmf": True})},
        lambda facts: "ovmf" if facts["devices.uefi"] else "",
        "seabios",
    ),
    "efidisk0": Key(_parse_efi_disk, _show_efi_disk),
    "tpmstate0": Key(
        _parse_tpm, lambda x: x["devices.tpm"] and f"local:1,version=v{x['devices.tpm']}"
    ),
    "smbios1": Key(_parse_smbios, _show_smbios),
    # Slipway never shows the ID, because it changes at a restore, a clone and a rollback.
    "vmgenid": Key(
        lambda text: {"devices.generation_id": choose(text, {"1": True, "0": False})}, unset="0"
    ),
    "ostype": Key(_parse_system, _show_system),
    "arch": make_neutral("x86_64"),
    "shares": make_neutral("1000", "0"),
    **dict.fromkeys(("reboot", "allow-ksm"), make_neutral("1")),
    **dict.fromkeys(
        ("autostart", "freeze", "tdf", "keephugepages", "migrate_speed"), make_neutral("0")
    ),
}
