"""`slipway vm list` and `slipway vm show`."""

from __future__ import annotations

import argparse
from collections.abc import Iterator

from agent.commands.calls import call_operation
from agent.commands.guest_options import describe_metadata
from agent.commands.guest_selection import add_filter_options, show_selected_guests
from agent.commands.output import (
    print_json,
)
from agent.commands.parsers import Subcommands, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.guest_model.cloud_init import CloudInit
from agent.guest_model.hardware import Hardware
from agent.guest_model.nics import Nic
from agent.guests.vm import model, operations
from agent.guests.vm.details import VmDetails

LABEL_WIDTH = 15


def add_parsers(actions: Subcommands) -> None:
    """Add the subcommands."""
    parser = add_command(
        actions,
        "list",
        "list the VMs of all nodes",
        "List the VMs of all nodes with their numbers, states, sizes, pools and tags.",
        "slipway vm list",
        "slipway vm list --tag web --state running",
    )
    add_json_option(parser)
    parser.add_argument(
        "--cluster", action="store_true", help="list the VMs of all nodes; this is the default"
    )
    add_filter_options(parser, "vm")
    set_handler(parser, show_selected_guests)

    parser = add_command(
        actions,
        "show",
        "show a VM's state and settings",
        "Show a VM's state, its settings, and the changes that wait for a restart.",
        "slipway vm show web",
    )
    parser.add_argument("name", metavar="NAME", help="name of the VM")
    add_json_option(parser)
    set_handler(parser, show_vm)


def show_vm(options: argparse.Namespace) -> int:
    """Print a VM's details."""
    vm = call_operation(options, operations.read_vm_details, model.VmQuery(name=options.name))
    if options.json:
        return print_json(vm)
    for label, value in _list_rows(vm):
        for number, line in enumerate(value.splitlines()):
            print(f"{'' if number else label:{LABEL_WIDTH}} {line}")
    if vm.pending:
        print(f"\nChanges that wait for a restart (slipway vm reboot {vm.name}):")
    for change in vm.pending:
        print(f"  {change.setting}: {change.current} -> {change.next}")
    return 0


def _list_rows(vm: VmDetails) -> Iterator[tuple[str, str]]:
    yield "Name", vm.name
    yield "State", _join(
        f"{vm.state} on {vm.node}", vm.hibernated and "hibernated", vm.ha_managed and "HA-managed"
    )
    yield "Start at boot", "yes" if vm.start_at_boot else ""
    yield from describe_metadata(vm.metadata).items()
    yield "IP addresses", " ".join(vm.addresses)
    yield from _list_hardware(vm.hardware)
    yield "Display", _join(vm.hardware.display, vm.display_port and f"port {vm.display_port}")
    devices = vm.devices
    yield "Devices", _join(
        f"video {devices.video}",
        devices.agent and "guest agent",
        devices.watchdog and f"watchdog ({devices.watchdog_action})",
    )
    yield "CPU time", _join(
        devices.cpu_limit and f"at most {devices.cpu_limit:g} CPUs",
        devices.cpu_weight and f"weight {devices.cpu_weight}",
    )
    yield from ((f"Disk {target}", source) for target, source in vm.disks.items())
    yield from ((f"NIC {nic.name}", _describe_nic(nic)) for nic in vm.nics)
    yield "cloud-init", _describe_cloud_init(vm.cloud_init) if vm.cloud_init else ""


def _list_hardware(hardware: Hardware) -> Iterator[tuple[str, str]]:
    is_inflated = 0 < hardware.balloon_bytes < hardware.memory_bytes
    yield "Memory", _join(
        f"{hardware.memory_bytes >> 20} MiB",
        is_inflated and f"ballooned to {hardware.balloon_bytes >> 20} MiB",
        hardware.hugepages and "hugepages",
        hardware.numa_nodes and f"on NUMA nodes {hardware.numa_nodes}",
    )
    yield "Cores", _join(
        str(hardware.cores),
        hardware.max_cores > hardware.cores and f"up to {hardware.max_cores}",
        hardware.sockets > 1 and f"{hardware.sockets} sockets",
        hardware.numa and "NUMA",
        hardware.pinning and f"pinned to {hardware.pinning}",
    )
    yield "CPU model", _join(hardware.cpu, hardware.nested and "nested virtualization")
    yield "Machine", _join(hardware.machine, hardware.firmware.upper(), hardware.tpm and "TPM")
    yield "Boot order", _join(*hardware.boot)
    yield "ISOs", "\n".join(hardware.isos)
    yield "PCI devices", _join(*hardware.pci)
    yield "USB devices", _join(*hardware.usb)
    yield "Directories", "\n".join(hardware.shares)


def _describe_nic(nic: Nic) -> str:
    return _join(
        *(nic.mac, nic.bridge, nic.model),
        nic.vlan and f"VLAN {nic.vlan}",
        nic.trunks and f"trunks {nic.trunks}",
        nic.guard != "on" and f"guard {nic.guard}",
        nic.rate and f"{nic.rate:g} Mbit/s",
        nic.mtu and f"MTU {nic.mtu}",
        nic.queues and f"{nic.queues} queues",
        not nic.connected and "disconnected",
    )


def _describe_cloud_init(config: CloudInit) -> str:
    lines = [
        _join(
            f"user {config.user}" if config.user else "default user",
            f"SSH keys: {len(config.ssh_keys)}",
            config.password_hash and "password",
            config.user_data and "user" not in config.snippets and "own user-data",
            *(f"{part} snippet {name}" for part, name in config.snippets.items()),
        )
    ]
    for name, network in config.networks.items():
        gateways = (f"gateway {each}" for each in network.gateways)
        lines.append(f"{name}: {_join(*network.addresses, *gateways)}")
    if dns := _join(*config.nameservers, *config.node_nameservers, *config.search_domains):
        lines.append(f"DNS: {dns}")
    return "\n".join(lines)


def _join(*phrases: object) -> str:
    return ", ".join(str(each) for each in phrases if each)
