"""`slipway ha`: fencing, HA-managed guests and HA groups."""

from __future__ import annotations

import argparse
from collections.abc import Sequence

from agent.cluster.status import format_cluster_state
from agent.commands.calls import call_change, call_operation
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.ha import operations
from agent.ha.model import HaGroup, HaGuest, HaOverview
from agent.ha.operations import (
    AddGuestRequest,
    GroupRequest,
    HaGuestRequest,
    SetGroupRequest,
    SetGuestRequest,
)

RESTARTS_HELP = "fail over once it has been restarted this often on its node"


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
    parser.add_argument(
        "--group", metavar="GROUP", help="HA group whose priorities choose the node"
    )
    parser.add_argument(
        "--failback", action="store_true", help="fail back to the preferred node when it returns"
    )
    parser.add_argument(
        "--ignore-networks",
        action="store_true",
        help="add it even if a node on which it may run lacks one of its networks",
    )
    parser.add_argument("--max-restarts", type=int, metavar="N", help=RESTARTS_HELP)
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
    parser.add_argument("--group", metavar="GROUP", help='HA group; "" for none')
    parser.add_argument(
        "--failback",
        action=argparse.BooleanOptionalAction,
        help="fail back to the preferred node when it returns",
    )
    parser.add_argument("--max-restarts", metavar="N|unlimited", help=RESTARTS_HELP)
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
    set_handler(parser, show_ha_status)


def _add_groups(actions: Subcommands) -> None:
    example = "slipway ha group add rack1 node1=100 node2=50"
    verbs = add_command_group(
        actions,
        "group",
        "manage HA groups",
        "Manage HA groups, whose node priorities decide where guests run.",
        example,
    )
    parser = add_command(
        verbs,
        "add",
        "create or change an HA group",
        "Create an HA group, or replace the nodes and priorities of an existing one.",
        example,
    )
    parser.add_argument("name", metavar="NAME", help="name of the group")
    parser.add_argument(
        "nodes",
        metavar="NODE=PRIORITY",
        nargs="+",
        help="priorities are 1 to 999; the highest is preferred",
    )
    parser.add_argument(
        "--restricted", action="store_true", help="never run its guests on other nodes"
    )
    add_dry_run_option(parser)
    set_handler(parser, add_group, report="Saved HA group {name}.")

    parser = add_command(
        verbs,
        "remove",
        "remove an HA group",
        "Remove an HA group that no guest uses.",
        "slipway ha group remove rack1",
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
    request = AddGuestRequest(
        guest=options.guest,
        group=options.group,
        failback=options.failback,
        ignore_networks=options.ignore_networks,
        max_restarts=getattr(options, "max_restarts", None),
        dry_run=options.explain,
    )
    return call_change(options, operations.add_ha_guest, request)


def change_guest(options: argparse.Namespace) -> int:
    """Change the settings of an HA-managed guest."""
    request = SetGuestRequest(
        guest=options.guest,
        group=options.group,
        failback=options.failback,
        max_restarts=options.max_restarts,
        dry_run=options.explain,
    )
    return call_change(options, operations.change_ha_guest, request)


def remove_guest(options: argparse.Namespace) -> int:
    """Remove a guest from HA."""
    request = HaGuestRequest(guest=options.guest, dry_run=options.explain)
    return call_change(options, operations.remove_ha_guest, request)


def add_group(options: argparse.Namespace) -> int:
    """Create or change an HA group."""
    request = SetGroupRequest(
        name=options.name,
        nodes=_priorities(options.nodes),
        restricted=options.restricted,
        dry_run=options.explain,
    )
    return call_change(options, operations.save_ha_group, request)


def remove_group(options: argparse.Namespace) -> int:
    """Remove an HA group."""
    request = GroupRequest(name=options.name, dry_run=options.explain)
    return call_change(options, operations.remove_ha_group, request)


def show_ha_status(options: argparse.Namespace) -> int:
    """Print the HA-managed guests and the HA groups."""
    listing = call_operation(options, operations.list_ha, Request())
    print(listing.model_dump_json(indent=2) if options.json else _text(listing))
    return 0


def show_groups(options: argparse.Namespace) -> int:
    """Print the groups."""
    listing = call_operation(options, operations.list_ha, Request())
    if options.json:
        print(listing.model_dump_json(indent=2, include={"groups"}))
    else:
        print("\n".join(map(_group_line, listing.groups)) or "no groups")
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


def _text(listing: HaOverview) -> str:
    lines = ["HA: on" if listing.enabled else f"HA: off, {listing.why_off}"]
    lines += [_guest_line(one) for one in listing.guests] or ["no HA-managed guests"]
    return "\n".join([*lines, *map(_group_line, listing.groups)])


def _guest_line(one: HaGuest) -> str:
    words = [f"  {one.kind:9} {one.name:24} {one.state:10} {one.node or '-':16}"]
    words += [f"group {one.group}"] if one.group else []
    words += ["fails back"] if one.failback else []
    words += [] if one.max_restarts is None else [f"restart limit {one.max_restarts}"]
    words += ["requested state: stopped"] if one.wanted == "stopped" else []
    return "  ".join(words)


def _group_line(group: HaGroup) -> str:
    order = sorted(group.nodes.items(), key=lambda item: -item[1])
    nodes = " > ".join(f"{node} ({priority})" for node, priority in order)
    return f"  group {group.name}: {nodes}{', restricted' if group.restricted else ''}"
