"""The keys hostpciN, usbN and virtiofsN."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from agent.api.guest_config import blaming, number_devices
from agent.api.parameters import parse_flag
from agent.api.properties import OptionTexts, format_properties, parse_properties
from agent.api.qemu.keys import Fields, choose, name_choice
from agent.guest_model import device_names as names
from agent.guest_model.device_names import NO_ROM, Share, is_mapping
from agent.guest_model.hardware import Hardware

CACHES = {"auto": "", "always": "cached", "never": "uncached"}


def _read_flags(
    values: Mapping[str, str], *, any_value: str, only_off: tuple[str, ...] = ()
) -> None:
    parse_flag(values.get(any_value, "0"))
    for name in (name for name in only_off if parse_flag(values.get(name, "0"))):
        raise ValueError(f"Slipway supports only {name}=0")


def _choose_device(values: Mapping[str, str]) -> str:
    host, mapping = values.get("host", ""), values.get("mapping", "")
    if bool(host) == bool(mapping) or is_mapping(host or mapping) != bool(mapping):
        raise ValueError("name either one device of the node as host, or a mapping")
    return host or mapping


def _parse_pci(text: str) -> str:
    off = ("x-vga", "legacy-igd")
    allowed = ("mapping", "mdev", "pcie", "rombar", *off)
    values = parse_properties("hostpci", text, implied="host", allowed=allowed)
    _read_flags(values, any_value="pcie", only_off=off)
    rom = "" if parse_flag(values.get("rombar", "1")) else NO_ROM
    return names.parse_pci(_choose_device(values) + (f"/{x}" if (x := values.get("mdev")) else rom))


def _show_pci(name: str) -> str:
    device, kind = names.get_pci_device(name), name.partition("/")[2]
    values = {"mdev": kind or None, "rombar": 0 if name.endswith(NO_ROM) else None}
    key = "mapping" if is_mapping(device) else "host"
    return format_properties({key: device, **values}, implied="host")


def _parse_usb(text: str) -> str:
    values = parse_properties("usb", text, implied="host", allowed=("mapping", "usb3"))
    _read_flags(values, any_value="usb3")
    return names.parse_usb(re.sub(r"(^|:)0x", r"\1", _choose_device(values)))


def _parse_share(text: str) -> str:
    off = ("expose-acl", "expose-xattr")
    values = parse_properties(
        "virtiofs", text, implied="dirid", allowed=("cache", "direct-io", *off)
    )
    _read_flags(values, any_value="direct-io", only_off=off)
    if not is_mapping(name := values.get("dirid", "")):
        raise ValueError("dirid: name a directory mapping")
    return str(Share(name, name, cache=choose(values.get("cache", "auto"), CACHES)))


def _show_share(name: str) -> str:
    share = names.split_share(name)
    cache = name_choice(share.cache, CACHES) if share.cache else None
    return format_properties({"dirid": share.tag, "cache": cache}, implied="dirid")


# For the stem of each key: the field of Hardware, and the conversions of a text.
KINDS: dict[str, tuple[str, Callable[[str], str], Callable[[str], str]]] = {
    "hostpci": ("pci", _parse_pci, _show_pci),
    "usb": ("usb", _parse_usb, lambda name: f"{'mapping' if is_mapping(name) else 'host'}={name}"),
    "virtiofs": ("shares", _parse_share, _show_share),
}


def format_passthrough(hardware: Hardware, spellings: Mapping[str, str]) -> dict[str, str]:
    """Return the keys of a VM's devices."""
    return {
        key: text
        for stem, (field, parse, show) in KINDS.items()
        for key, text in number_devices(
            stem, getattr(hardware, field), spellings, parse, show
        ).items()
    }


def translate_passthrough(
    texts: OptionTexts, hardware: Hardware | None, spellings: Mapping[str, str]
) -> tuple[Fields, dict[str, str | None]]:
    """Return the changed fields of HardwareChange, and the new spellings. Raises ApiError."""
    fields, written = Fields(), dict[str, str | None]()
    for stem, (field, parse, show) in KINDS.items():
        given = {key: x for key, x in texts.items() if re.fullmatch(f"{stem}[0-9]+", key)}
        present = list(getattr(hardware, field, ()))
        before = number_devices(stem, present, spellings, parse, show) if given else {}
        wanted = list(present)
        for key, text in given.items():
            if text == before.get(key):
                continue
            if key in before:
                wanted.remove(_find_device(before[key], wanted, parse, show))
            with blaming(key):
                wanted += [parse(text)] if text else []
        # The other devices must keep their numbers.
        written |= {key: text or None for key, text in (before | given).items()}
        if sorted(wanted) != sorted(present):
            fields[field] = wanted
    return fields, written


def _find_device(
    text: str, devices: list[str], parse: Callable[[str], str], show: Callable[[str], str]
) -> str:
    """Not every device has a text that says everything about it."""
    return next((each for each in devices if show(each) == text), "") or parse(text)
