"""The keys for a VM's display, controllers and small devices."""

from __future__ import annotations

from contextlib import suppress

from agent.api.errors import ApiError
from agent.api.guest_config import parse_integer
from agent.api.parameters import parse_flag, split_words
from agent.api.properties import format_properties, parse_properties
from agent.api.qemu.keys import Facts, Fields, Key, choose, make_flag, name_choice
from agent.api.steps import Step
from agent.guest_model.devices import DEFAULT_VIDEO_MIB
from agent.guests.vm.configuration import VmConfiguration
from agent.guests.vm.model import VmQuery
from agent.guests.vm.operations import trim_vm_disks
from agent.importing.proxmox_vm import NO_VIDEO, VIDEO_MODELS

VIDEO = {**VIDEO_MODELS, "qxl": "qxl", **NO_VIDEO}
SCSI_CONTROLLERS = {
    "virtio-scsi-pci": "virtio-scsi",
    "virtio-scsi-single": "virtio-scsi",
    "lsi": "lsilogic",
    "megasas": "lsisas1078",
    "pvscsi": "vmpvscsi",
}


def _parse_agent(text: str) -> Fields:
    values = _split_agent(text)
    choose(values.get("type", "virtio"), {"virtio": None})
    if not parse_flag(values.get("freeze-fs-on-backup", "1")):
        raise ValueError("Slipway supports only freeze-fs-on-backup=1")
    parse_flag(values.get("fstrim_cloned_disks", "0"))
    return {"devices.agent": parse_flag(values.get("enabled", "0"))}


def _split_agent(text: str) -> dict[str, str]:
    allowed = ("fstrim_cloned_disks", "freeze-fs-on-backup", "type")
    return parse_properties("agent", text, implied="enabled", allowed=allowed)


def plan_trim(vm: VmConfiguration) -> list[Step]:
    """Return the step that follows a live copy of the VM's disks, if a client has asked for it."""
    with suppress(ApiError, ValueError):
        values = _split_agent(vm.spellings.get("agent", ""))
        if vm.running and parse_flag(values.get("fstrim_cloned_disks", "0")):
            return [(trim_vm_disks, VmQuery(name=vm.name))]
    return []


def _parse_video(text: str) -> Fields:
    values = parse_properties("vga", text, implied="type", allowed=("memory",))
    return {
        "devices.video": choose(values.get("type", "std"), VIDEO),
        "devices.video_mib": parse_integer(values.get("memory", "0")) or DEFAULT_VIDEO_MIB,
    }


def _show_video(facts: Facts) -> str:
    size = facts["devices.video_mib"]
    name = name_choice(facts["devices.video"], VIDEO)
    text = name if size == DEFAULT_VIDEO_MIB else f"{name},memory={size}"
    return "" if text == "std" else text


def _parse_rng(text: str) -> Fields:
    if not text:
        return {"devices.rng_source": ""}
    values = parse_properties("rng0", text, implied="source", allowed=("max_bytes", "period"))
    size = parse_integer(values.get("max_bytes", "1024"))
    period = {"devices.rng_period": parse_integer(values.get("period", "1000"))} if size else {}
    source = choose(values.get("source", ""), {x: x for x in ("/dev/urandom", "/dev/random")})
    return {"devices.rng_source": source, "devices.rng_bytes": size, **period}


def _show_rng(facts: Facts) -> str:
    source, size = facts["devices.rng_source"], facts["devices.rng_bytes"]
    period = facts["devices.rng_period"] if size else None
    values = {"source": source, "max_bytes": size, "period": period}
    return format_properties(values) if source else ""


def _parse_watchdog(text: str) -> Fields:
    if not text:
        return {"devices.watchdog": ""}
    values = parse_properties("watchdog", text, implied="model", allowed=("action",))
    return {
        "devices.watchdog": values.get("model", "i6300esb"),
        "devices.watchdog_action": values.get("action", "reset"),
    }


def _show_watchdog(facts: Facts) -> str:
    model = facts["devices.watchdog"]
    return f"model={model},action={facts['devices.watchdog_action']}" if model else ""


def _parse_hotplug(text: str) -> Fields:
    if text != "1" and set(split_words(text)) - {"usb", "cpu"} != {"network", "disk"}:
        raise ValueError("Slipway always hot-plugs disks and NICs, and never RAM")
    return {}


def _make_serial_port(port: int) -> Key:
    return Key(
        lambda text: {f"serial.{port}": choose(text, {"socket": True, "": False})},
        lambda facts: "socket" if facts[f"serial.{port}"] else "",
    )


KEYS = {
    "agent": Key(_parse_agent, lambda facts: "1" if facts["devices.agent"] else "", "0"),
    "vga": Key(_parse_video, _show_video, "std"),
    # With this layout, VNC needs no translation of keys.
    "keyboard": Key(
        lambda text: {"devices.keymap": "" if text == "en-us" else text},
        lambda facts: facts["devices.keymap"],
    ),
    "tablet": make_flag("devices.tablet", default=True),
    "rng0": Key(_parse_rng, _show_rng),
    "watchdog": Key(_parse_watchdog, _show_watchdog),
    "scsihw": Key(
        lambda text: {"devices.scsi_controller": choose(text, SCSI_CONTROLLERS)},
        lambda facts: name_choice(facts["devices.scsi_controller"], SCSI_CONTROLLERS),
        "virtio-scsi-pci",
    ),
    "hotplug": Key(_parse_hotplug, unset="1"),
    **{f"serial{port}": _make_serial_port(port) for port in range(4)},
}
