"""`slipway ha`: fencing, HA-managed guests and HA groups."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence

from agent.cluster.status import format_cluster_state
from agent.commands.calls import call_change, call_operation
from agent.commands.guest_selection import (
    add_filter_options,
    keep_selected,
)
from agent.commands.output import (
    add_show_command,
    find_entry,
    print_entry,
    print_rows,
)
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.placement import add_rule_commands
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import is_terminal, set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.ha import operations
from agent.ha.model import HaGroup, HaGuest
from agent.ha.operations import (
    AddGuestRequest,
    GroupRequest,
    HaGuestRequest,
    SetGroupRequest,
    SetGuestRequest,
)


def add_parser(commands: Subcommands) -> None:
    """Add `ha` to the command line."""
    actions = add_command_group(
        commands,
        "ha",
        "manage high availability (HA) and failover",
        "Enable fencing, and choose the guests that fail over to another node when their node "
        "fails.",
        "slipway ha enable",
        "slipway ha add web",
    )
    parser = add_command(
        actions,
        "enable",
        "enable fencing on all nodes",
        "Enable watchdog fencing on all nodes, restart the cluster's daemons, and verify that "
        "fencing works. The command fails while Pacemaker runs guests.",
        "slipway ha enable",
    )
    set_handler(parser, enable_ha, report="Enabled fencing on all nodes.")
    _add_guests(actions)
    _add_groups(actions)
    add_rule_commands(actions)


def _add_guests(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "add",
        "make a guest HA-managed",
        "Let Pacemaker run a guest, and restart it on another node if its node "
        "fails. Fencing must be enabled, and the guest's disks must be shared or replicated.",
        "slipway ha add web",
        "slipway ha add db --group rack1 --failback",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest")
    add_request_options(parser, AddGuestRequest)
    add_dry_run_option(parser)
    set_handler(parser, add_guest, report="Added guest {guest} to HA.")

    parser = add_command(
        actions,
        "set",
        "change the settings of an HA-managed guest",
        "Change a guest's HA group, failback or restart limit. The guest moves if its new group "
        "requires that.",
        "slipway ha set db --group rack2 --no-failback",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest")
    add_request_options(parser, SetGuestRequest)
    add_dry_run_option(parser)
    set_handler(parser, change_guest, report="Changed the HA settings of guest {guest}.")

    parser = add_command(
        actions,
        "remove",
        "remove a guest from HA",
        "Remove a guest from HA. The guest keeps running.",
        "slipway ha remove web",
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest")
    add_dry_run_option(parser)
    set_handler(parser, remove_guest, report="Removed guest {guest} from HA.")

    parser = add_command(
        actions,
        "list",
        "list HA-managed guests and HA groups",
        "Show whether HA is enabled, the state and node of each HA-managed guest, and the HA "
        "groups.",
        "slipway ha list",
    )
    add_json_option(parser)
    add_filter_options(parser, None)
    set_handler(parser, show_ha_status)
    add_show_command(actions, "an HA-managed guest", show_guest, "web")


def _add_groups(actions: Subcommands) -> None:
    example = "slipway ha group create rack1 node1=100 node2=50"
    verbs = add_command_group(
        actions,
        "group",
        "manage HA groups",
        "Manage HA groups, whose node priorities decide where guests run.",
        example,
    )
    description = "Create an HA group, or replace the nodes and priorities of an existing one."
    create = add_command(verbs, "create", "create an HA group", description, example)
    description = "Replace the nodes and priorities of an HA group, or change its restriction."
    example = "slipway ha group set rack1 --restricted"
    change = add_command(verbs, "set", "change an HA group", description, example)
    for parser, count, handler in ((create, "+", add_group), (change, "*", change_group)):
        parser.add_argument("name", metavar="NAME", help="name of the group")
        parser.add_argument(
            "nodes",
            metavar="NODE=PRIORITY",
            nargs=count,
            help="priorities are 1 to 999; the highest is preferred",
        )
        parser.add_argument(
            "--restricted",
            action=argparse.BooleanOptionalAction,
            help="never run its guests on other nodes",
        )
        add_dry_run_option(parser)
        set_handler(parser, handler, report="Saved HA group {name}.")
    add_show_command(verbs, "an HA group", show_group, "rack1")

    parser = add_command(
        verbs,
        "delete",
        "delete an HA group",
        "Delete an HA group that no guest uses.",
        "slipway ha group delete rack1",
    )
    parser.add_argument("name", metavar="NAME", help="name of the group")
    add_dry_run_option(parser)
    set_handler(parser, remove_group, report="Removed HA group {name}.")

    parser = add_command(
        verbs,
        "list",
        "list the HA groups",
        "List the HA groups with their nodes and priorities.",
        "slipway ha group list",
    )
    add_json_option(parser)
    set_handler(parser, show_groups)


def enable_ha(_options: argparse.Namespace) -> int:
    """Enable fencing, and show the cluster."""
    print(format_cluster_state(call_operation(_options, operations.enable_fencing, Request())))
    return 0


def add_guest(options: argparse.Namespace) -> int:
    """Make a guest HA-managed."""
    return call_change(options, operations.add_ha_guest, read_request(AddGuestRequest, options))


def change_guest(options: argparse.Namespace) -> int:
    """Change the settings of an HA-managed guest."""
    return call_change(options, operations.change_ha_guest, read_request(SetGuestRequest, options))


def remove_guest(options: argparse.Namespace) -> int:
    """Remove a guest from HA."""
    request = HaGuestRequest(guest=options.guest, dry_run=options.explain)
    return call_change(options, operations.remove_ha_guest, request)


def add_group(options: argparse.Namespace) -> int:
    """Create or change an HA group."""
    request = SetGroupRequest(
        name=options.name,
        nodes=_priorities(options.nodes),
        restricted=bool(options.restricted),
        dry_run=options.explain,
    )
    return call_change(options, operations.save_ha_group, request)


def change_group(options: argparse.Namespace) -> int:
    """Change the given settings of an HA group, and keep the others."""
    old = find_entry("HA group", options.name, _read_groups(options))
    restricted = old.restricted if options.restricted is None else options.restricted
    nodes = _priorities(options.nodes) or old.nodes
    request = read_request(SetGroupRequest, options, nodes=nodes, restricted=restricted)
    return call_change(options, operations.save_ha_group, request)


def show_group(options: argparse.Namespace) -> int:
    """Print an HA group."""
    return print_entry(options, "HA group", _read_groups(options))


def _read_groups(options: argparse.Namespace) -> dict[str, HaGroup]:
    return {x.name: x for x in call_operation(options, operations.list_ha, Request()).groups}


def show_guest(options: argparse.Namespace) -> int:
    """Print an HA-managed guest."""
    guests = call_operation(options, operations.list_ha, Request()).guests
    return print_entry(options, "HA-managed guest", {each.name: each for each in guests})


def remove_group(options: argparse.Namespace) -> int:
    """Remove an HA group."""
    request = GroupRequest(name=options.name, dry_run=options.explain)
    return call_change(options, operations.remove_ha_group, request)


def show_ha_status(options: argparse.Namespace) -> int:
    """Print the HA-managed guests and the HA groups."""
    listing = call_operation(options, operations.list_ha, Request())
    guests = keep_selected(options, listing.guests, lambda each: each.name)
    if options.json:
        print(listing.model_copy(update={"guests": guests}).model_dump_json(indent=2))
        return 0
    print("HA: on" if listing.enabled else f"HA: off, {listing.why_off}")
    print_rows(
        "KIND,NAME,STATE,NODE,SETTINGS", map(_format_guest, guests), " ", "no HA-managed guests"
    )
    if listing.groups:
        _print_groups(listing.groups)
    return 0


def show_groups(options: argparse.Namespace) -> int:
    """Print the groups."""
    listing = call_operation(options, operations.list_ha, Request())
    if options.json:
        print(listing.model_dump_json(indent=2, include={"groups"}))
    else:
        _print_groups(listing.groups)
    return 0


def _priorities(words: Sequence[str]) -> dict[str, int]:
    """Parse NODE=PRIORITY arguments. Raises SlipwayError."""
    priorities: dict[str, int] = {}
    for word in words:
        node, _, priority = word.partition("=")
        if not priority.isdecimal() or node in priorities:
            raise SlipwayError(
                f"{word} is not NODE=PRIORITY, or repeats a node", code=ErrorCode.INVALID
            )
        priorities[node] = int(priority)
    return priorities


def _format_guest(one: HaGuest) -> tuple[str, ...]:
    words = [f"group {one.group}"] if one.group else []
    words += ["fails back"] if one.failback else []
    words += [] if one.max_restarts is None else [f"restart limit {one.max_restarts}"]
    words += ["requested state: stopped"] if one.wanted == "stopped" else []
    place = (f"{one.state:10}", f"{one.node or '-':16} ")
    return f"  {one.kind:9}", f"{one.name:24}", *place, "  ".join(words)


def _print_groups(groups: Sequence[HaGroup]) -> None:
    label = "{}" if is_terminal(sys.stdout) else "  group {}:"
    rows = ((label.format(each.name), _format_nodes(each)) for each in groups)
    print_rows("GROUP,NODES", rows, " ", "no groups")


def _format_nodes(group: HaGroup) -> str:
    order = sorted(group.nodes.items(), key=lambda item: -item[1])
    nodes = " > ".join(f"{node} ({priority})" for node, priority in order)
    return f"{nodes}, restricted" if group.restricted else nodes
