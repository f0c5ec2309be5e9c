"""Reads a VM's chipset, firmware options, CPU limits and small devices. Pure."""

from __future__ import annotations

import re
from xml.etree.ElementTree import Element

from agent.core.model import LenientModel
from agent.guest_model.document import get_attribute, get_text
from agent.guest_model.domain import parse_smbios_uuid
from agent.guest_model.hardware import VIRTUALIZATION_FLAGS, read_hardware
from agent.guest_model.vm import Vm

AGENT_CHANNEL = "org.qemu.guest_agent.0"
DEFAULT_VIDEO_MIB = 16
# The display adapters whose RAM has a configurable size.
SIZED_VIDEO = ("vga", "qxl", "vmvga")
SMBIOS_ENTRIES = ("manufacturer", "product", "version", "serial", "sku", "family")
CPU_PERIOD_MICROSECONDS = 100_000


class Devices(LenientModel):
    """The settings of a VM that Hardware lacks. An empty text or 0 means none, or the default.

    Attributes:
        chipset: "q35" or "i440fx".
        machine_version: The QEMU release whose machine type the VM has, such as "10.0".
        secure_boot: The UEFI variables begin with Secure Boot's keys.
        tpm: The version of the TPM.
        cpu_flags: The features that are added to or removed from the CPU model.
        cpu_limit: The number of host CPUs whose time the VM may use.
        cpu_weight: Its share of contended CPUs; the default is 100.
        rng_source: The node's device behind the random number generator.
        rng_bytes: What the guest may read from that device in `rng_period` milliseconds.
        scsi_controller: The model of the first SCSI controller.
        smbios: The entries of the SMBIOS table "system".
        smbios_uuid: The UUID that the guest sees, if that is not the VM's own.
    """

    chipset: str
    machine_version: str
    uefi: bool
    secure_boot: bool
    tpm: str
    kvm: bool
    acpi: bool
    local_time: bool
    cpu_flags: dict[str, bool]
    cpu_limit: float
    cpu_weight: int
    agent: bool
    tablet: bool
    keymap: str
    video: str
    video_mib: int
    serial_ports: tuple[int, ...]
    rng_source: str
    rng_bytes: int
    rng_period: int
    watchdog: str
    watchdog_action: str
    scsi_controller: str
    smbios: dict[str, str]
    smbios_uuid: str = ""
    generation_id: bool = False


def read_devices(vm: Vm) -> Devices:
    """Return the settings that a definition names."""
    root = vm.copy_root()
    version = re.search(r"-(\d+\.\d+)$", get_attribute(root, "os/type", "machine"))
    video = get_attribute(root, "devices/video/model", "type", "none")
    video_kib = video in SIZED_VIDEO and int(
        get_attribute(root, "devices/video/model", "vram", "0")
    )
    watchdog = next(iter(list_watchdogs(root)), Element("watchdog", action=""))
    quota = max(int(get_text(root.find("cputune/global_quota")) or 0), 0)
    period = int(get_text(root.find("cputune/global_period")) or 0) or CPU_PERIOD_MICROSECONDS
    entries = {x.get("name", ""): get_text(x) for x in root.findall("sysinfo/system/entry")}
    has_tpm = root.find("devices/tpm") is not None
    return Devices(
        chipset=read_chipset(root),
        machine_version=version[1] if version else "",
        uefi=read_hardware(vm).firmware == "uefi",
        secure_boot=_has_enrolled_keys(root),
        tpm=get_attribute(root, "devices/tpm/backend", "version", "2.0") if has_tpm else "",
        kvm=root.get("type", "kvm") == "kvm",
        acpi=root.find("features/acpi") is not None,
        local_time=get_attribute(root, "clock", "offset") == "localtime",
        cpu_flags={
            each.get("name", ""): each.get("policy", "require") not in ("disable", "forbid")
            for each in root.findall("cpu/feature")
            if each.get("name") not in VIRTUALIZATION_FLAGS
        },
        cpu_limit=quota / period,
        cpu_weight=int(get_text(root.find("cputune/shares")) or 0),
        agent=root.find(f"devices/channel/target[@name='{AGENT_CHANNEL}']") is not None,
        tablet=root.find("devices/input[@type='tablet']") is not None,
        keymap=get_attribute(root, "devices/graphics", "keymap"),
        video=video,
        video_mib=video_kib >> 10 or DEFAULT_VIDEO_MIB,
        serial_ports=tuple(sorted(list_serial_ports(root))),
        rng_source=get_text(root.find("devices/rng/backend")).strip(),
        rng_bytes=int(get_attribute(root, "devices/rng/rate", "bytes", "0")),
        rng_period=int(get_attribute(root, "devices/rng/rate", "period", "1000")),
        watchdog=watchdog.get("model", ""),
        watchdog_action=watchdog.get("action", "reset"),
        scsi_controller=get_attribute(root, "devices/controller[@type='scsi']", "model"),
        smbios={name: entries[name] for name in SMBIOS_ENTRIES if name in entries},
        smbios_uuid=next(filter(None, map(parse_smbios_uuid, root)), ""),
        generation_id=root.find("genid") is not None,
    )


def read_chipset(root: Element) -> str:
    """Return "q35" or "i440fx"."""
    return "q35" if "q35" in get_attribute(root, "os/type", "machine") else "i440fx"


def read_system_id(vm: Vm) -> str:
    """Return libosinfo's ID of the operating system, a URL; empty if the definition has none."""
    found = vm.root.findall("metadata/*/*")
    return next((each.get("id", "") for each in found if each.tag == "libosinfo:os"), "")


def list_serial_ports(root: Element) -> dict[int, Element]:
    """Return the serial ports by number."""
    ports = enumerate(root.findall("devices/serial"))
    return {int(get_attribute(each, "target", "port") or number): each for number, each in ports}


def list_watchdogs(root: Element) -> list[Element]:
    """Return the watchdog devices, without the one that is part of the q35 chipset."""
    return [each for each in root.findall("devices/watchdog") if each.get("model") != "itco"]


def _has_enrolled_keys(root: Element) -> bool:
    feature = get_attribute(root, "os/firmware/feature[@name='enrolled-keys']", "enabled")
    return feature == "yes" or ".ms." in get_attribute(root, "os/nvram", "template")
