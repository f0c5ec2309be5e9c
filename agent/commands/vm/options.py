"""The options that `slipway vm create`, `set` and `nic` share."""

from __future__ import annotations

import argparse
from argparse import BooleanOptionalAction
from collections.abc import Callable
from pathlib import Path
from typing import Any

from agent.commands.guest_options import (
    add_metadata_options,
    read_password,
    read_ssh_keys,
    select_metadata,
    split_list,
)
from agent.commands.input_files import read_text_file
from agent.commands.vm.common import select_vm
from agent.core.cli_options import ListOption, split_commas
from agent.core.sizes import parse_size
from agent.definitions.guest_model.cloud_init import MAX_RECORD_BYTES
from agent.definitions.guest_model.hardware_change import PORTABLE_CPU

# The value that empties a list or a setting.
NONE = "none"
_HARDWARE = (
    "cores",
    "max_cores",
    "sockets",
    "cpu",
    "nested",
    "numa",
    "hugepages",
    "display",
    "boot",
)
_DEVICES = ("chipset", "cpu_limit", "cpu_weight", "video", "agent")
_NIC = ("bridge", "vlan", "rate", "mac", "model", "mtu", "queues", "connected")


def add_settings_options(parser: argparse.ArgumentParser) -> None:
    """Add the options for the fields of agent.guests.vm.model.SetRequest."""
    _add_hardware_options(parser)
    _add_device_options(parser)
    add_nic_options(parser.add_argument_group("first NIC"))
    _add_cloud_init_options(parser)
    add_metadata_options(parser)
    parser.add_argument(
        "--start-at-boot", action=BooleanOptionalAction, help="start it when its node boots"
    )


def _add_hardware_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("hardware").add_argument
    add("--memory", metavar="SIZE", help="RAM, such as 512M or 4G")
    add("--balloon", metavar="SIZE", help="RAM that the balloon leaves to the guest, or none")
    add("--cores", type=int, metavar="NUMBER", help="number of vCPUs")
    add("--max-cores", type=int, metavar="NUMBER", help="limit for adding vCPUs while it runs")
    add("--sockets", type=int, metavar="NUMBER", help="number of CPU sockets")
    add(
        "--cpu",
        metavar="MODEL",
        help=f"cluster (the best that all members have), {PORTABLE_CPU}, host-model, "
        "host-passthrough, or a model of QEMU",
    )
    add("--nested", action=BooleanOptionalAction, help="let the guest run VMs")
    add("--numa", action=BooleanOptionalAction, help="give it one NUMA node for each socket")
    add(
        "--pin",
        action=ListOption,
        metavar="CPUS",
        help="host CPUs for its vCPUs, such as 0-3,8; or none",
    )
    add(
        "--numa-nodes",
        action=ListOption,
        metavar="NODES",
        help="host NUMA nodes for its RAM, such as 0; or none",
    )
    add("--hugepages", choices=("2M", "1G", NONE), help="back its RAM with reserved hugepages")
    add("--display", choices=("vnc", "spice", NONE), help="protocol of its screen")
    add(
        "--boot",
        action=ListOption,
        type=split_list,
        metavar="KIND,...",
        help="boot order: disk, cdrom and network",
    )
    _add_files(add, "--iso", "ISO", "medium of a CD drive: [STORAGE:]NAME or a path")
    _add_list(add, "--pci", "ADDRESS", "PCI device to pass through, such as 3b:00.0")
    _add_list(add, "--usb", "VENDOR:PRODUCT", "USB device to pass through, such as 046d:c52b")


def _add_device_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("devices and limits").add_argument
    add("--chipset", choices=("q35", "i440fx"), help="chipset; only i440fx has IDE")
    add("--cpu-limit", type=float, metavar="CPUS", help="CPU time that it may use; 0 for all")
    add("--cpu-weight", type=int, metavar="WEIGHT", help="share of contended CPUs; normally 100")
    add("--video", metavar="MODEL", help="display adapter: vga, virtio, cirrus, vmvga, qxl or none")
    add("--agent", action=BooleanOptionalAction, help="give it the channel of the guest agent")
    add(
        "--watchdog",
        choices=("reset", "poweroff", "pause", NONE),
        help="what happens when the guest stops serving its watchdog; none removes the device",
    )


def add_nic_options(group: argparse._ActionsContainer) -> None:
    """Add the options for the fields of agent.guests.vm.model.NicSettings."""
    add = group.add_argument
    add("--bridge", metavar="BRIDGE", help="bridge to connect to; a new NIC gets vmbr0")
    add("--vlan", type=int, metavar="ID", help="VLAN on a VLAN-aware bridge; 0 for none")
    add(
        "--rate", type=float, metavar="MBITS", help="limit in Mbit/s for each direction; 0 for none"
    )
    add("--mac", metavar="ADDRESS", help="MAC address")
    add("--model", metavar="MODEL", help="virtio, e1000e, e1000, rtl8139 or vmxnet3")
    add("--mtu", type=int, metavar="BYTES", help="MTU; 0 for that of the bridge")
    add("--queues", type=int, metavar="NUMBER", help="queues of a virtio NIC; 0 for one")
    add("--connected", action=BooleanOptionalAction, help="whether its link is up")
    _add_list(add, "--ip", "ADDRESS", "for cloud-init: ADDRESS/PREFIX, dhcp, dhcp6 or slaac")
    _add_list(add, "--gateway", "ADDRESS", "for cloud-init: default gateway")


def _add_cloud_init_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("cloud-init").add_argument
    add(
        "--cloud-init",
        action=BooleanOptionalAction,
        help="give it a cloud-init drive; an image and the options below imply this",
    )
    add("--user", metavar="NAME", help="user to create instead of the image's default user")
    add("--password-file", metavar="FILE", help="file with the user's password, - or none")
    _add_files(add, "--ssh-key", "KEY", "SSH public key, or a file of keys")
    _add_list(add, "--nameserver", "ADDRESS", "DNS server")
    _add_list(add, "--search-domain", "DOMAIN", "DNS search domain")
    add("--user-data", metavar="FILE", help="file with your own user-data, - or none")


def _add_list(add: Any, option: str, metavar: str, text: str) -> None:
    words = f"{text}; repeatable, or none"
    add(option, action=ListOption, type=split_commas, metavar=metavar, help=words)


def _add_files(add: Any, option: str, metavar: str, text: str) -> None:
    """These values may contain commas."""
    add(option, action="append", metavar=metavar, help=f"{text}; repeatable, or none")


def select_settings(options: argparse.Namespace) -> dict[str, Any]:
    """Return the arguments of a SetRequest, with the contents of the files that options name."""
    isos, keys = _select_list(options.iso), _select_list(options.ssh_key)
    hardware = {name: getattr(options, name) for name in _HARDWARE} | {
        "memory_bytes": None if options.memory is None else parse_size(options.memory, 1),
        "balloon_bytes": _convert(options.balloon, 0, lambda text: parse_size(text, 512)),
        "pinning": _convert(options.pin, "", str),
        "numa_nodes": _convert(options.numa_nodes, "", str),
        "pci": _select_list(options.pci),
        "usb": _select_list(options.usb),
    }
    devices = {name: getattr(options, name) for name in _DEVICES} | {
        "watchdog": _convert(options.watchdog, "", lambda _action: "i6300esb"),
        "watchdog_action": _convert(options.watchdog, "", str),
    }
    cloud_init = {
        "enabled": options.cloud_init,
        "user": options.user,
        "password": _convert(options.password_file, "", read_password),
        "ssh_keys": keys and read_ssh_keys(keys),
        "nameservers": _select_list(options.nameserver),
        "search_domains": _select_list(options.search_domain),
        # A file in UTF-16 has twice the size.
        "user_data": _convert(
            options.user_data, "", lambda name: read_text_file(name, 2 * MAX_RECORD_BYTES)
        ),
    }
    return {
        **select_vm(options),
        **select_metadata(options),
        "hardware": hardware,
        "devices": devices,
        "isos": isos and [resolve_image(each) for each in isos],
        "nic": select_nic(options),
        "cloud_init": cloud_init,
        "start_at_boot": options.start_at_boot,
    }


def select_nic(options: argparse.Namespace) -> dict[str, Any]:
    """Return the arguments of NicSettings."""
    addresses = {"addresses": _select_list(options.ip), "gateways": _select_list(options.gateway)}
    return {name: getattr(options, name) for name in _NIC} | addresses


def resolve_image(reference: str) -> str:
    """Make the path of an image absolute. Other references are returned unchanged."""
    is_path = reference.startswith(("/", "./", "../")) or (
        "://" not in reference and Path(reference).is_file()
    )
    return str(Path(reference).resolve()) if is_path else reference


def _select_list(values: list[str] | None) -> list[str] | None:
    return [] if values == [NONE] else values


def _convert(text: str | None, empty: object, convert: Callable[[str], object]) -> object:
    return None if text is None else empty if text == NONE else convert(text)
