"""`slipway ha`: fencing, HA-managed guests and HA groups."""

from __future__ import annotations

import argparse
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from pathlib import Path

from agent.cluster import ha, status
from agent.cluster.names import local_node_name
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.command_plan import Command, add_dry_run_option, run_or_print_plan, run_plan
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.guests.definitions import query as definitions
from agent.guests.definitions.sync import sync_definitions
from agent.guests.ha import handover, plan
from agent.guests.ha import query as ha_query
from agent.guests.ha.model import HaGroup, HaGuest, HaOverview
from agent.node.guest_lock import lock_guests

LOCK_PATH = Path("/run/slipway/ha.lock")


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
        "make a guest of this node HA-managed",
        "Let Pacemaker run a guest of this node, and restart it on another node if this one "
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
    add_dry_run_option(parser)
    set_handler(parser, add_guest, report="Added guest {guest} to HA.")

    parser = add_command(
        actions,
        "remove",
        "remove a guest from HA",
        "Remove a guest from HA. Run this on the guest's node. The guest keeps running.",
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
    own = local_node_name()
    ha.enable_ha(own)
    state, _ = status.read_cluster(own)
    print(status.format_cluster_state(state))
    return 0


@contextmanager
def _lock(options: argparse.Namespace, operation: str, *guests: str) -> Iterator[None]:
    """Lock the guests, then the HA configuration: changes share groups and cluster properties."""
    with lock_guests(guests, operation, skip=options.explain):
        with nullcontext() if options.explain else file_lock(LOCK_PATH):
            yield


def add_guest(options: argparse.Namespace) -> int:
    """Make a guest HA-managed, after sending its definition to all nodes."""
    with _lock(options, "ha add", options.guest):
        situation = ha_query.read_ha_cluster_state(local_node_name())
        if not options.explain and not situation.why_off:
            sync_definitions()
        candidate = ha_query.read_ha_candidate(options.guest)
        commands = plan.plan_ha_add(candidate, options.group, situation, failback=options.failback)
        if not options.explain:
            handover.send_firmware_to_members(candidate.key)
        return _run_plan(options, commands)


def remove_guest(options: argparse.Namespace) -> int:
    """Remove a guest from HA."""
    with _lock(options, "ha remove", options.guest):
        situation = ha_query.read_ha_cluster_state(local_node_name())
        key, _ = ha_query.find_guest_claim(options.guest)
        listing = ha_query.read_ha_overview(situation.own)
        node = next((one.node for one in listing.guests if one.name == options.guest), None)
        copied = key in definitions.read_copy_digests()
        removal = plan.plan_ha_remove(key, situation, node=node, copied=copied)
        if not options.explain:
            handover.refresh_copy_before_ha_removal(key)
        _run_plan(options, removal.begin)
        if options.explain:
            return _run_plan(options, removal.finish)
        run_plan(removal.finish, undo=False)
        return 0


def add_group(options: argparse.Namespace) -> int:
    """Create or change an HA group."""
    group = HaGroup(
        name=options.name, nodes=_priorities(options.nodes), restricted=options.restricted
    )
    with _lock(options, "ha group add"):
        return _run_plan(
            options, plan.plan_set_group(group, ha_query.read_ha_cluster_state(local_node_name()))
        )


def remove_group(options: argparse.Namespace) -> int:
    """Remove an HA group."""
    with _lock(options, "ha group remove"):
        return _run_plan(
            options,
            plan.plan_remove_group(options.name, ha_query.read_ha_cluster_state(local_node_name())),
        )


def show_ha_status(options: argparse.Namespace) -> int:
    """Print the HA-managed guests and the HA groups."""
    listing = ha_query.read_ha_overview(local_node_name())
    print(listing.model_dump_json(indent=2) if options.json else _text(listing))
    return 0


def show_groups(options: argparse.Namespace) -> int:
    """Print the groups."""
    listing = ha_query.read_ha_overview(local_node_name())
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
            raise SlipwayError(f"{word} is not NODE=PRIORITY, or repeats a node")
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
    words += ["requested state: stopped"] if one.wanted == "stopped" else []
    return "  ".join(words)


def _group_line(group: HaGroup) -> str:
    order = sorted(group.nodes.items(), key=lambda item: -item[1])
    nodes = " > ".join(f"{node} ({priority})" for node, priority in order)
    return f"  group {group.name}: {nodes}{', restricted' if group.restricted else ''}"


def _run_plan(options: argparse.Namespace, commands: Sequence[Command]) -> int:
    run_or_print_plan(commands, explain=options.explain, undo=True)
    return 0
