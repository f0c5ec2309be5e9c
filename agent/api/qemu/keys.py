"""The form of the keys that stand for single settings, and the facts that they are compared with.

A key's text means values for some fields. A field is named after the part of the VM's request that
has it, such as "devices.acpi". A text describes a VM if all of its values hold for that VM.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, TypeVar

from agent.api.parameters import parse_flag
from agent.api.qemu.options import MAX_NICS
from agent.guest_model.cloud_init import CloudInit
from agent.guests.vm.configuration import VmConfiguration, VmSettings

Fields = dict[str, Any]
ValueT = TypeVar("ValueT")
# This begins the spelling of a value that the client has not set, and does not expect to read.
HIDDEN = "!"


@dataclass(frozen=True)
class Facts:
    """The values of a VM's fields, and further values that mean the same for this VM."""

    values: Fields
    synonyms: tuple[tuple[str, object], ...] = ()

    def __getitem__(self, field: str) -> Any:
        return self.values[field]

    def select_changes(self, wanted: Fields) -> Fields:
        """Return those of the values that do not hold."""
        return {
            field: value
            for field, value in wanted.items()
            if (field, value) not in (*self.values.items(), *self.synonyms)
        }


@dataclass(frozen=True)
class Key:
    """A key of the configuration.

    Attributes:
        parse: Returns the values that a text means. Raises ValueError or ApiError.
        show: Returns the text for a VM without a valid spelling; "" omits the key.
        unset: The text that deleting the key stands for.
        is_number: Clients expect a JSON number.
    """

    parse: Callable[[str], Fields]
    show: Callable[[Facts], object] = lambda _facts: ""
    unset: str = ""
    is_number: bool = False


def make_flag(field: str, *, default: bool = False) -> Key:
    """Return a key that is a boolean field."""
    return Key(
        lambda text: {field: parse_flag(text)},
        lambda facts: "" if facts[field] == default else int(facts[field]),
        str(int(default)),
        is_number=True,
    )


def make_neutral(*texts: str) -> Key:
    """Return a key whose only supported texts ask for what Slipway does anyway."""
    return Key(
        lambda text: choose(text, dict.fromkeys(texts, {})),
        unset=texts[0],
        is_number=texts[0].isdigit(),
    )


def choose(text: str, choices: Mapping[str, ValueT]) -> ValueT:
    """Return the meaning of a word. Raises ValueError."""
    if text not in choices:
        raise ValueError(f"Slipway supports only: {', '.join(filter(None, choices))}")
    return choices[text]


def name_choice(value: object, choices: Mapping[str, object]) -> str:
    """Return the first word with this meaning, or else the value itself."""
    return next((word for word, meaning in choices.items() if meaning == value), str(value))


def list_cloud_init_facts(settings: CloudInit | None) -> Fields:
    """Return the values of cloud-init's fields. A VM without it has the defaults."""
    config = settings or CloudInit()
    names = ("user", "ssh_keys", "nameservers", "search_domains", "upgrade", "snippets")
    networks = {
        f"networks.{name}": (frozenset(each.addresses), frozenset(each.gateways))
        for name, each in config.networks.items()
    }
    empty = {f"networks.net{number}": (frozenset[str](),) * 2 for number in range(MAX_NICS)}
    return {f"cloud_init.{name}": getattr(config, name) for name in names} | empty | networks


def read_facts(vm: VmConfiguration, settings: VmSettings) -> Facts:
    """Return the facts of a VM with these settings."""
    hardware, devices = settings.hardware, settings.devices
    is_full = hardware.balloon_bytes >= hardware.memory_bytes
    values = {
        **{f"hardware.{name}": value for name, value in hardware},
        **{f"devices.{name}": value for name, value in devices},
        **{f"serial.{port}": port in devices.serial_ports for port in range(4)},
        **list_cloud_init_facts(settings.cloud_init),
        "topology.sockets": hardware.sockets,
        "topology.cores": max(hardware.max_cores // hardware.sockets, 1),
        "topology.online": hardware.cores if hardware.cores < hardware.max_cores else 0,
        # It is True for a balloon that takes nothing from the guest.
        "vm.balloon": is_full or hardware.balloon_bytes >> 20,
        "vm.start_at_boot": vm.start_at_boot,
        "vm.uuid": devices.smbios_uuid or vm.uuid,
        "vm.system_id": vm.system_id,
    }
    synonyms: list[tuple[str, object]] = [("topology.online", hardware.cores)]
    if vm.ha_managed or vm.metadata.template:
        # Pacemaker decides when the one starts, and the other never starts.
        synonyms += [("vm.start_at_boot", True), ("vm.start_at_boot", False)]
    if not devices.kvm and hardware.cpu == "maximum":
        synonyms.append(("hardware.cpu", "host-passthrough"))
    if devices.keymap == "en-us":
        synonyms.append(("devices.keymap", ""))
    return Facts(values, tuple(synonyms))
