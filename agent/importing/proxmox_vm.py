"""Describes a VM from its configuration on Proxmox VE, with that system's defaults. Pure."""

from __future__ import annotations

import base64
import re
from collections.abc import Mapping
from uuid import UUID

from agent.importing.model import (
    MAX_CORES,
    MAX_MEMORY_MIB,
    MAX_NICS,
    Drive,
    ForeignVm,
    Nic,
    SourceError,
    make_guest_name,
)
from agent.importing.proxmox_cloud_init import read_cloud_init
from agent.importing.proxmox_config import parse_config, read_nic
from agent.importing.proxmox_drives import map_devices, read_drives
from agent.importing.settings import Settings, keep_one_line, keep_printable

WINDOWS_VERSIONS = {
    **dict.fromkeys(("wxp", "w2k", "w2k3"), 5),
    **dict.fromkeys(("w2k8", "wvista"), 6),
    **{f"win{version}": version for version in (7, 8, 10, 11)},
}
_V2 = ("popcnt", "pni", "sse4.1", "sse4.2", "ssse3")
_V3 = (*_V2, "aes", "avx", "avx2", "bmi1", "bmi2", "f16c", "fma", "abm", "movbe", "xsave")
# The CPU types that are not simply a model of QEMU.
CPU_TYPES = {
    "kvm64": ("kvm64", ("lahf_lm", "sep")),
    "x86-64-v2": ("qemu64", _V2),
    "x86-64-v2-AES": ("qemu64", (*_V2, "aes")),
    "x86-64-v3": ("qemu64", _V3),
    "x86-64-v4": ("qemu64", (*_V3, "avx512f", "avx512bw", "avx512cd", "avx512dq", "avx512vl")),
}
CPU_FLAG = "[+-](aes|pcid|spec-ctrl|ibpb|ssbd|virt-ssbd|amd-ssbd|amd-no-ssb|pdpe1gb|md-clear)"
NIC_MODELS = {
    **{name: name for name in ("virtio", "e1000", "e1000e", "rtl8139", "vmxnet3", "pcnet")},
    **{name: name for name in ("ne2k_pci", "i82551", "i82557b", "i82559er")},
    **dict.fromkeys(("e1000-82540em", "e1000-82544gc", "e1000-82545em"), "e1000"),
}
VIDEO_MODELS = {"std": "vga", "cirrus": "cirrus", "vmware": "vmvga", "virtio": "virtio"}
NO_VIDEO = dict.fromkeys(("none", "serial0", "serial1", "serial2", "serial3"), "none")
SMBIOS_ENTRIES = ("manufacturer", "product", "version", "serial", "sku", "family")
# Settings that are not carried over, but that these values leave without effect.
NO_EFFECT = {"numa": "0", "kvm": "1", "acpi": "1", "template": "0", "cpulimit": "0"}


def describe_vm(config: bytes, devices: Mapping[str, int]) -> tuple[ForeignVm, dict[str, str]]:
    """Return the VM, and the archive's device for each key of its configuration.

    `devices` has the sizes of the archive's devices by name. Raises SourceError.
    """
    vm = ForeignVm(keeps_pci_slots=True)
    settings = parse_config(config, vm)
    if settings.take("arch", "x86_64") != "x86_64":
        raise SourceError("the VM's architecture is not x86_64")
    vm.name = make_guest_name(settings.take("name"))
    _read_platform(settings, vm)
    _read_cpu_and_memory(settings, vm)
    _read_identity(settings, vm)
    _read_small_devices(settings, vm)
    mapped = map_devices(config, devices)
    drives = read_drives(settings, vm, mapped, devices)
    vm.nics = [
        _read_nic(settings, number, vm) for number, _ in settings.list_numbered("net", MAX_NICS)
    ]
    _read_boot_order(settings, drives, vm.nics)
    if any(drive.is_seed for drive in vm.drives):
        vm.cloud_init = read_cloud_init(settings, vm)
    settings.ignore(
        "|".join(key for key in NO_EFFECT if settings.values.get(key) == NO_EFFECT[key])
    )
    vm.left_out += settings.list_left_out()
    return vm, mapped


def _read_platform(settings: Settings, vm: ForeignVm) -> None:
    system = settings.take("ostype")
    windows = WINDOWS_VERSIONS.get(system, 0)
    vm.is_windows = bool(windows)
    vm.has_local_clock = settings.take_flag("localtime", vm.is_windows)
    if (bios := settings.take("bios", "seabios")) not in ("seabios", "ovmf"):
        raise SourceError(f"{bios[:40]!r} is neither seabios nor ovmf", where="bios")
    vm.has_uefi = bios == "ovmf"
    vm.has_hyperv = windows >= (8 if vm.has_uefi else 7)
    machine = settings.take_options("machine", "type").take("type")
    vm.chipset = "q35" if "q35" in machine else "i440fx"
    created = _search_version(r"creation-qemu=", settings.take("meta")) or (0, 0)
    if version := _search_version(r"^pc-(?:q35-|i440fx-)?", machine):
        vm.machine_version = version
    elif windows:
        vm.machine_version = created if created >= (9, 1) else (5, 1)
    elif vm.chipset == "q35" and system == "l26" and created < (6, 1):
        # Later versions have ACPI hotplug, which renames NICs. Proxmox VE disables it for such VMs.
        vm.machine_version = (6, 0)
    if vm.has_uefi:
        variables = settings.take_options("efidisk0", "file")
        vm.has_smm = variables.take("efitype") == "4m" and vm.chipset == "q35"
        vm.has_secure_boot_keys = variables.take_flag("pre-enrolled-keys") and vm.has_smm
        variables.ignore()
    if "tpmstate0" in settings:
        state = settings.take_options("tpmstate0", "file")
        vm.tpm = "2.0" if state.take("version") == "v2.0" else "1.2"
        state.ignore()


def _search_version(prefix: str, text: str) -> tuple[int, int] | None:
    match = re.search(prefix + r"([0-9]{1,3})\.([0-9]{1,3})", text)
    return (int(match[1]), int(match[2])) if match else None


def _read_cpu_and_memory(settings: Settings, vm: ForeignVm) -> None:
    vm.sockets = settings.take_number("sockets", 1, 1, MAX_CORES)
    vm.cores = vm.sockets * settings.take_number("cores", 1, 1, MAX_CORES // vm.sockets)
    memory = settings.take_options("memory", "current")
    vm.memory_mib = memory.take_number("current", 512, 16, MAX_MEMORY_MIB)
    # Any other value is the minimum for automatic ballooning, which Slipway does not do.
    vm.has_balloon = settings.take_choice("balloon", {"0": False, str(vm.memory_mib): True}, True)
    cpu = settings.take_options("cpu", "cputype")
    kind = cpu.take("cputype", "kvm64")
    vm.cpu_model, features = CPU_TYPES.get(kind, (keep_one_line(kind)[:100], ()))
    vm.cpu_features = dict.fromkeys(features, True)
    for flag in filter(None, cpu.take("flags").split(";")):
        if re.fullmatch(CPU_FLAG, flag):
            vm.cpu_features[flag[1:]] = flag[0] == "+"
        else:
            vm.left_out.append(f"the CPU flag {keep_one_line(flag)[:40]}")


def _read_identity(settings: Settings, vm: ForeignVm) -> None:
    vm.has_generation_id = settings.take("vmgenid", "0") != "0"
    smbios = settings.take_options("smbios1")
    is_encoded = smbios.take_flag("base64")
    try:
        uuid = UUID(smbios.take("uuid", "0" * 32))
        for name in filter(smbios.take, SMBIOS_ENTRIES):
            text = smbios.take(name)
            text = base64.b64decode(text).decode(errors="replace") if is_encoded else text
            vm.smbios[name] = " ".join(keep_printable(text).splitlines())
    except ValueError:
        raise SourceError("the UUID or an encoded value is invalid", where="smbios1") from None
    vm.uuid = str(uuid) if uuid.int else ""


def _read_small_devices(settings: Settings, vm: ForeignVm) -> None:
    vm.has_agent = settings.take_options("agent", "enabled").take_flag("enabled")
    vm.has_tablet = settings.take_flag("tablet", True)
    display = settings.take_options("vga", "type")
    vm.video = display.take_choice("type", VIDEO_MODELS | NO_VIDEO, "vga")
    if vm.video == "none" and any(settings.list_numbered("hostpci", 16)):
        vm.video = "vga"
        vm.warnings.append("The VM gets a display, because its PCI devices are left out.")
    vm.has_rng = "rng0" in settings
    settings.take_options("rng0", "source").take_match("source", "/dev/u?random")
    # Any other value is a device of the host.
    ports = settings.list_numbered("serial", 4)
    vm.serial_ports = [number for number, key in ports if settings.take_match(key, "socket")]


def _read_nic(settings: Settings, number: int, vm: ForeignVm) -> Nic:
    name = f"net{number}"
    options = settings.take_options(name, "model")
    model = next((key for key in options.values if key in NIC_MODELS), "")
    nic = read_nic(name, options, options.take(model or "macaddr"))
    model = model or options.take("model")
    nic.model = NIC_MODELS.get(model, "e1000")
    if nic.model != model:
        vm.warnings.append(f"The model of {name} is not available, so it becomes {nic.model}.")
    if nic.model == "virtio":
        nic.queues = options.take_number("queues", 0, 0, 64)
    nic.slot = (0, 0x12 + number) if number < 6 else (1, number - 5)
    return nic


def _read_boot_order(settings: Settings, drives: Mapping[str, Drive], nics: list[Nic]) -> None:
    devices: dict[str, Drive | Nic] = {**drives, **{nic.name: nic for nic in nics}}
    boot, boot_disk = settings.take_options("boot", "legacy"), settings.take("bootdisk")
    if "order" in boot:
        order = boot.take("order").split(";")
    else:
        disks = [key for key, drive in drives.items() if not drive.is_cdrom]
        by_letter = {
            "c": [boot_disk] if boot_disk in disks else disks[:1],
            "d": [key for key, drive in drives.items() if drive.is_cdrom and not drive.is_seed],
            "n": [nic.name for nic in nics],
        }
        order = [key for letter in boot.take("legacy", "cdn") for key in by_letter.get(letter, ())]
    for position, key in enumerate(dict.fromkeys(key for key in order if key in devices), 1):
        devices[key].boot = position
