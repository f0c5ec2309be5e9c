"""The commands that list and show containers, and change their settings."""

from __future__ import annotations

import argparse

from agent.commands.calls import call_change, call_operation
from agent.commands.container.common import add_container_command, read_details, select_container
from agent.commands.guest_options import describe_metadata
from agent.commands.guest_selection import add_filter_options, has_filter, show_selected_guests
from agent.commands.output import (
    print_json,
    print_rows,
)
from agent.commands.parsers import Subcommands, add_json_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.guests.container import model, operations


def add_parsers(actions: Subcommands) -> None:
    """Add `list`, `show`, `set` and `rename`."""
    parser = add_command(
        actions,
        "list",
        "list the containers of this node",
        "List the containers of this node with their state, limits and IP addresses. With "
        "--cluster or a filter, list those of all nodes, as `slipway vm list` does for VMs.",
        "slipway container list",
        "slipway container list --cluster",
    )
    parser.add_argument("--cluster", action="store_true", help="list the containers of all nodes")
    add_json_option(parser)
    add_filter_options(parser, "container", node_field="target_node")
    set_handler(parser, show_containers)

    parser = add_command(
        actions,
        "show",
        "show a container's settings",
        "Show a container's settings, disks and NICs, and the changes that wait for a restart.",
        "slipway container show web",
    )
    parser.add_argument("name", metavar="NAME", help="name of the container")
    add_json_option(parser)
    set_handler(parser, show_container)

    parser = add_container_command(
        actions,
        "set",
        "change a container's settings",
        "Change the limits and metadata of a container. A running container gets new limits at "
        "once, except a memory limit below what it uses.",
        "set web --memory 2G --cores 2",
    )
    add_request_options(parser, model.SetRequest)
    set_handler(parser, change_container, report="Changed container {name}.")

    parser = add_container_command(
        actions,
        "rename",
        "rename a container",
        "Rename a stopped container, its disks and its host name. Backups keep the old name.",
        "rename web shop",
    )
    parser.add_argument("new", metavar="NEW", help="the new name")
    set_handler(parser, rename_container, report="Renamed container {name} to {new}.")


def show_containers(options: argparse.Namespace) -> int:
    """Print the containers of a node or of the cluster."""
    if getattr(options, "cluster", False) or has_filter(options):
        return show_selected_guests(options)
    rows = call_operation(options, operations.list_local_containers, Request())
    if options.json:
        return print_json(rows)
    return print_rows(
        "NAME,STATE,MEMORY,DISK,CORES,AUTOSTART,IP",
        (
            (
                f"{row.name:24}",
                f"{row.state:11}",
                f"{row.memory_bytes >> 20} MiB memory" if row.memory_bytes else "all memory",
                f"{row.disk_bytes >> 20} MiB disk",
                f"{row.cores:g} cores" if row.cores else "all cores",
                "starts at boot" if row.start_at_boot else "",
                "  ".join(row.addresses),
            )
            for row in rows
        ),
    )


def show_container(options: argparse.Namespace) -> int:
    """Print a container's settings."""
    found = read_details(options)
    if options.json:
        return print_json(found)
    rows = {
        "Name": found.name,
        "State": f"{found.state.lower()} on {found.node}{', HA-managed' if found.ha else ''}",
        "Memory": f"{found.memory_bytes >> 20} MiB" if found.memory_bytes else "all",
        "CPU weight": "" if found.cpu_weight == 100 else str(found.cpu_weight),
        "Swap": f"{found.swap_bytes >> 20} MiB" if found.swap_bytes else "",
        "Cores": f"{found.cores:g}" if found.cores else "all",
        "Start at boot": "yes" if found.start_at_boot else "no",
        "Nesting": "" if found.nesting else "no",
        **describe_metadata(found.metadata),
        **{f"Disk {disk.id}": _format_disk(disk) for disk in found.disks},
        **{f"NIC {nic.id}": _format_nic(nic) for nic in found.nics},
        "Directories": "\n".join(found.binds),
        "Devices": "\n".join(found.devices),
        "DNS": ", ".join((*found.dns.nameservers, *found.dns.search_domains)),
        "Snapshots": ", ".join(found.snapshots),
        "After a restart": ", ".join(found.pending),
    }
    width = max(map(len, rows)) + 2
    for label, value in rows.items():
        if value:
            print(f"{label:{width}}" + value.replace("\n", "\n" + " " * width))
    return 0


def _format_disk(disk: model.DiskDetails) -> str:
    remark = ", detached" if not disk.path else "" if disk.backup else ", no backup"
    return f"{disk.size_bytes >> 20} MiB, {disk.location}{remark}"


def _format_nic(nic: model.NicDetails) -> str:
    limits = (f"VLAN {nic.vlan}" if nic.vlan else "", f"{nic.rate} Mbit/s" if nic.rate else "")
    exceptions = (nic.trunks and f"trunks {nic.trunks}", f"guard {nic.guard}" * (nic.guard != "on"))
    words = (nic.name, nic.mac, nic.bridge, *limits, *exceptions, *(nic.addresses or ("DHCP",)))
    return ", ".join(filter(None, words))


def change_container(options: argparse.Namespace) -> int:
    """Change a container's settings."""
    request = read_request(model.SetRequest, options)
    return call_change(options, operations.change_settings, request)


def rename_container(options: argparse.Namespace) -> int:
    """Rename a container."""
    request = model.RenameRequest(**select_container(options), new=options.new)
    return call_change(options, operations.rename_container, request)
