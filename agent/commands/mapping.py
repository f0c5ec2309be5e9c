"""`slipway mapping`: names that stand for a device or a directory on each node."""

from __future__ import annotations

import argparse
from typing import get_args

from agent.commands.calls import add_node_option, call_change, call_operation
from agent.commands.output import add_show_command, print_entry, print_json, print_table
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.guest_model.mappings import MappingKind
from agent.guests.devices import operations

DEVICES_HELP = "a node's PCI addresses with commas, its USB IDs or port, or its directory"


def add_parser(commands: Subcommands) -> None:
    """Add `mapping` to the command line."""
    example = "slipway mapping create gpu pci node1=3b:00 node2=5e:00"
    actions = add_command_group(
        commands,
        "mapping",
        "name a device or directory on each node",
        "Give one name to equivalent devices or directories of several nodes. A guest that uses "
        "the name can move between these nodes while it is stopped, and can fail over.",
        example,
    )
    description = "List the mappings, and the guests that use them."
    parser = add_command(actions, "list", "list the mappings", description, "slipway mapping list")
    add_json_option(parser)
    set_handler(parser, show_mappings)
    add_show_command(actions, "a mapping", show_mapping, "gpu")

    parser = add_command(
        actions,
        "devices",
        "list a node's devices",
        "List a node's PCI and USB devices. The last column says why a VM cannot get a device.",
        "slipway mapping devices --node node2",
    )
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_devices)

    parser = _add_change(actions, "create", "create a mapping", "Create a mapping.", example)
    parser.add_argument("kind", choices=get_args(MappingKind), help="what it stands for")
    parser.add_argument("nodes", nargs="+", metavar="NODE=DEVICE", help=DEVICES_HELP)
    add_request_options(parser, operations.CreateMappingRequest)
    set_handler(parser, create_mapping, report="Created mapping {name}.")

    description = "Change the devices of some nodes. NODE=none removes a node."
    example = "slipway mapping set gpu node3=3b:00"
    parser = _add_change(actions, "set", "change a mapping", description, example)
    parser.add_argument("nodes", nargs="*", metavar="NODE=DEVICE", help=DEVICES_HELP)
    add_request_options(parser, operations.SetMappingRequest)
    set_handler(parser, change_mapping, report="Changed mapping {name}.")

    description, example = "Delete a mapping that no guest uses.", "slipway mapping delete gpu"
    parser = _add_change(actions, "delete", "delete a mapping", description, example)
    set_handler(parser, delete_mapping, report="Deleted mapping {name}.")


def _add_change(actions: Subcommands, verb: str, *texts: str) -> argparse.ArgumentParser:
    parser = add_command(actions, verb, *texts)
    parser.add_argument("name", metavar="NAME", help="name of the mapping")
    add_dry_run_option(parser)
    return parser


def show_mappings(options: argparse.Namespace) -> int:
    """Print the mappings."""
    found = call_operation(options, operations.list_mappings, Request())
    if options.json:
        return print_json(found)
    rows = (
        (
            x.name,
            x.kind,
            " ".join(f"{n}={','.join(y)}" for n, y in x.nodes.items()),
            " ".join(x.guests),
        )
        for x in found
    )
    return print_table("MAPPING,KIND,DEVICES,GUESTS", rows)


def show_mapping(options: argparse.Namespace) -> int:
    """Print a mapping."""
    found = call_operation(options, operations.list_mappings, Request())
    return print_entry(options, "mapping", {each.name: each for each in found})


def show_devices(options: argparse.Namespace) -> int:
    """Print a node's devices."""
    found = call_operation(options, operations.list_node_devices, Request())
    if options.json:
        return print_json(found)
    rows = (
        (
            x.kind,
            x.name,
            x.ids,
            x.iommu_group,
            x.description,
            " ".join(x.mediated_types),
            x.obstacle,
        )
        for x in found
    )
    return print_table("KIND,DEVICE,IDS,GROUP,DESCRIPTION,TYPES,OBSTACLE", rows)


def _parse_nodes(words: list[str]) -> dict[str, list[str]]:
    pairs = dict(word.partition("=")[::2] for word in words)
    if len(pairs) < len(words) or not all(pairs.values()):
        raise SlipwayError("write NODE=DEVICE, and name each node once", code=ErrorCode.INVALID)
    return {node: [] if text == "none" else text.split(",") for node, text in pairs.items()}


def create_mapping(options: argparse.Namespace) -> int:
    """Create a mapping."""
    values = {"kind": options.kind, "nodes": _parse_nodes(options.nodes)}
    request = read_request(operations.CreateMappingRequest, options, **values)
    return call_change(options, operations.create_mapping, request)


def change_mapping(options: argparse.Namespace) -> int:
    """Change a mapping."""
    request = read_request(operations.SetMappingRequest, options, nodes=_parse_nodes(options.nodes))
    return call_change(options, operations.change_mapping, request)


def delete_mapping(options: argparse.Namespace) -> int:
    """Delete a mapping."""
    request = read_request(operations.MappingRequest, options)
    return call_change(options, operations.delete_mapping, request)
