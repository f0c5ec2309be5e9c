"""`slipway firewall`."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator
from dataclasses import replace
from typing import Any, get_args

from agent.commands.calls import call_operation
from agent.commands.parsers import (
    INTERNAL,
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_request
from agent.configuration import Change
from agent.core.caller import acting_as, current_caller
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption, split_commas, split_unless_empty
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.network.firewall import model, operations

POLICIES = get_args(model.Policy)
ADDRESSES_HELP = "IP addresses, networks, ranges and @SETS, separated by commas"
NUMBER_HELP = "number of the rule in `slipway firewall show`"
LEVELS = {
    "node": "a node",
    "guest": "a VM or container",
    "pool": "the new guests of a pool",
    "group": "a security group",
    "address_set": "an address set",
}


def add_parser(commands: Subcommands) -> None:
    """Add the command."""
    actions = add_command_group(
        commands,
        "firewall",
        "filter the traffic of nodes and guests",
        "Manage the firewall of all nodes and guests. A change that could lock you out is reverted "
        "after a minute unless you confirm it.",
        "slipway firewall rule add accept --guest web --protocol tcp --ports 80,443",
        "slipway firewall enable",
    )
    summary = "show all settings and rules"
    parser = add_command(actions, "show", summary, "Show the firewall.", "slipway firewall show")
    add_json_option(parser)
    set_handler(parser, show)
    _add_switches(actions)
    _add_settings(actions)
    _add_guest(actions)
    _add_rules(actions)
    _add_internal(actions)


def _add_change(
    actions: Subcommands, name: str, summary: str, description: str, example: str
) -> argparse.ArgumentParser:
    parser = add_command(actions, name, summary, description, f"slipway firewall {example}")
    add_dry_run_option(parser)
    return parser


def _add_switches(actions: Subcommands) -> None:
    for name, description in (
        ("enable", "Enforce the rules on all nodes. Confirm this change within a minute."),
        ("disable", "Stop filtering the traffic of nodes and guests. The rules are kept."),
    ):
        parser = _add_change(actions, name, f"{name} the firewall", description, name)
        parser.set_defaults(enabled=name == "enable")
        set_handler(parser, set_cluster, report=f"The firewall is {name}d.")
    parser = add_command(
        actions,
        "confirm",
        "keep a change that would be reverted",
        "Keep the last change. Run this in a new session, because open connections are not cut.",
        "slipway firewall confirm",
    )
    set_handler(parser, confirm, report="The change is confirmed.")


def _add_settings(actions: Subcommands) -> None:
    parser = _add_change(
        actions,
        "set",
        "change the settings of all nodes",
        "Change the policy of all nodes, and the addresses that may manage them.",
        "set --management 192.0.2.0/24",
    )
    add_request_options(parser, operations.SetRequest)
    parser.set_defaults(enabled=None)
    set_handler(parser, set_cluster, report="Changed the firewall's settings.")

    description = "Give a node its own policy, or the cluster's again."
    parser = _add_change(
        actions, "node", "change a node's policy", description, "node node1 --policy accept"
    )
    parser.add_argument("name", metavar="NODE", help="name of the node")
    help = "action if no rule matches"
    parser.add_argument("--policy", choices=(*POLICIES, "cluster"), required=True, help=help)
    set_handler(parser, set_node, report="Changed the policy of node {name}.")

    parser = _add_change(
        actions,
        "address-set",
        "create or replace an address set",
        "Give a list of addresses a name, which rules can use as @NAME.",
        "address-set admins 192.0.2.0/24,2001:db8::/64",
    )
    parser.add_argument("name", metavar="NAME", help="name of the set")
    help = "IP addresses and networks, separated by commas"
    parser.add_argument("addresses", type=split_unless_empty, metavar="ADDRESSES", help=help)
    parser.add_argument("--comment", metavar="TEXT", help="note for other administrators")
    set_handler(parser, set_addresses, report="Saved address set {name}.")

    parser = _add_change(
        actions,
        "delete",
        "delete a guest's or node's settings, a group or a set",
        "Delete all settings and rules of a guest or node, or an unused group or address set.",
        "delete --guest web",
    )
    _add_levels(parser, *LEVELS, required=True)
    set_handler(parser, remove, question="Delete these firewall settings?", report="Deleted.")


def _add_guest(actions: Subcommands) -> None:
    parser = _add_change(
        actions,
        "guest",
        "give a guest a firewall, or change its settings",
        "Filter the traffic of a VM or container. By default, it accepts no connections, may open "
        "all connections, and may use only its own MAC addresses.",
        "guest web --addresses 192.0.2.20",
    )
    parser.add_argument("name", metavar="GUEST", help="name of the VM or container")
    add_request_options(parser, operations.SetGuestRequest)
    set_handler(parser, set_guest, report="Changed the firewall of {name}.")

    parser = _add_change(
        actions,
        "pool",
        "give a pool's new guests a firewall",
        "Change the firewall of which each guest gets a copy when it is created, cloned or "
        "restored into a pool. The pool's existing guests keep theirs.",
        "pool shop --policy-out drop",
    )
    parser.add_argument("name", metavar="POOL", help="name of the pool")
    add_request_options(parser, operations.SetGuestRequest)
    set_handler(parser, set_pool, report="Changed the firewall of pool {name}.")


def _add_rules(actions: Subcommands) -> None:
    example = "rule add accept --guest web --protocol tcp --ports 80,443"
    description = (
        "Manage rules. Without --node, --guest, --pool or --group, they apply to all nodes."
    )
    rules = add_command_group(
        actions, "rule", "add, replace and remove rules", description, f"slipway firewall {example}"
    )
    description = "Add a rule. The first rule that matches a connection decides."
    parser = _add_change(rules, "add", "add a rule", description, example)
    _add_rule_options(parser)
    help = "number of the new rule; default: after the last"
    parser.add_argument("--position", type=int, metavar="NUMBER", help=help)
    set_handler(parser, add_rule, report="Added the rule.")

    example = "rule replace 2 accept --guest web --protocol tcp --ports 443"
    description = "Replace all settings of a rule, or move it, in one step."
    parser = _add_change(rules, "replace", "replace or move a rule", description, example)
    parser.add_argument("number", type=int, metavar="NUMBER", help=NUMBER_HELP)
    _add_rule_options(parser)
    help = "new number of the rule; default: unchanged"
    parser.add_argument("--position", type=int, metavar="NUMBER", help=help)
    set_handler(parser, replace_rule, report="Replaced rule {number}.")

    example = "rule remove 2 --guest web"
    parser = _add_change(rules, "remove", "remove a rule", "Remove a rule by its number.", example)
    parser.add_argument("number", type=int, metavar="NUMBER", help=NUMBER_HELP)
    _add_levels(parser, "node", "guest", "pool", "group")
    set_handler(parser, remove_rule, report="Removed rule {number}.")


def _add_rule_options(parser: argparse.ArgumentParser) -> None:
    # A rule for only the last of two guests or protocols would let the other's traffic pass.
    parser.set_defaults(refuses_repeats=True)
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument(
        "action", nargs="?", type=str.lower, choices=get_args(model.Action), help="what to do"
    )
    what.add_argument("--use-group", metavar="GROUP", help="apply a security group's rules")
    _add_levels(parser, "node", "guest", "pool", "group")
    parser.add_argument(
        "--direction", type=str.lower, choices=get_args(model.Direction), help="default: in"
    )
    parser.add_argument(
        "--protocol", type=str.lower, choices=get_args(model.Protocol), help="default: all"
    )
    for option, metavar, help in (
        ("--ports", "PORTS", "destination ports, such as 80,https,8000-8080"),
        ("--source-ports", "PORTS", "source ports"),
        ("--source", "ADDRESSES", ADDRESSES_HELP),
        ("--destination", "ADDRESSES", ADDRESSES_HELP),
    ):
        # An empty value is an error, because the rule would otherwise match everything.
        parser.add_argument(
            option, action=ListOption, type=split_commas, metavar=metavar, help=help
        )
    parser.add_argument("--interface", help="a node's interface, or a guest's NIC such as net0")
    parser.add_argument("--log", action="store_true", help="log matches to the kernel's log")
    parser.add_argument("--comment", metavar="TEXT", help="note for other administrators")
    help = "keep the rule without applying it"
    parser.add_argument("--disabled", dest="enabled", action="store_false", help=help)


def _add_levels(parser: argparse.ArgumentParser, *levels: str, required: bool = False) -> None:
    choice = parser.add_mutually_exclusive_group(required=required)
    for level in levels:
        choice.add_argument(f"--{level.replace('_', '-')}", metavar="NAME", help=LEVELS[level])


def _add_internal(actions: Subcommands) -> None:
    description = "Load this node's firewall again, for the current members and running guests."
    summary = "load this node's rules again"
    set_handler(add_command(actions, "sync", summary, description, "slipway firewall sync"), sync)

    description = "Filter a starting VM. libvirt's hook passes the VM's XML on standard input."
    parser = add_command(actions, "filter-vm", INTERNAL, description, "slipway firewall filter-vm")
    parser.add_argument("--arriving", action="store_true", help="the VM migrates to this node")
    set_handler(parser, filter_vm)

    description = "Filter a starting container. LXC's hook runs this."
    example = "slipway firewall filter-container --pid 4242 web"
    parser = add_command(actions, "filter-container", INTERNAL, description, example)
    parser.add_argument("name", metavar="CONTAINER", help="name of the container")
    parser.add_argument("--pid", type=int, required=True, help="its first process")
    set_handler(parser, filter_container)


def _select(options: argparse.Namespace, *names: str) -> dict[str, Any]:
    return {name: value for name in names if (value := getattr(options, name)) is not None}


def _select_entry(options: argparse.Namespace) -> dict[str, Any]:
    given = [x for x in LEVELS if getattr(options, x, None) is not None]
    entry = {"level": given[0], "name": getattr(options, given[0])} if given else {}
    return {**entry, "dry_run": options.explain}


def _report(options: argparse.Namespace, change: Change) -> int:
    for line in change.commands:
        print(line)
    if change.confirm_within and not options.explain:
        print(_format_reminder(change.confirm_within), file=sys.stderr)
    return 0


def _format_reminder(seconds: int) -> str:
    return (
        f"The last change is reverted in {seconds} seconds. To keep it, log in with a new "
        "connection and run: slipway firewall confirm"
    )


def set_cluster(options: argparse.Namespace) -> int:
    """Change the settings of all nodes."""
    request = read_request(operations.SetRequest, options, enabled=options.enabled)
    return _report(options, call_operation(options, operations.change_firewall, request))


def set_node(options: argparse.Namespace) -> int:
    """Change a node's policy."""
    policy = None if options.policy == "cluster" else options.policy
    request = operations.SetNodeRequest(name=options.name, policy=policy, dry_run=options.explain)
    return _report(options, call_operation(options, operations.change_node_firewall, request))


def set_guest(options: argparse.Namespace) -> int:
    """Change a guest's settings."""
    request = read_request(operations.SetGuestRequest, options)
    return _report(options, call_operation(options, operations.change_guest_firewall, request))


def set_pool(options: argparse.Namespace) -> int:
    """Change the settings of a pool's new guests."""
    request = read_request(operations.SetGuestRequest, options)
    return _report(options, call_operation(options, operations.change_pool_firewall, request))


def set_addresses(options: argparse.Namespace) -> int:
    """Create or replace an address set."""
    values = _select(options, "name", "addresses", "comment")
    request = operations.SetAddressesRequest(**values, dry_run=options.explain)
    return _report(options, call_operation(options, operations.change_address_set, request))


def remove(options: argparse.Namespace) -> int:
    """Remove an entry."""
    request = operations.RemoveRequest(**_select_entry(options))
    return _report(options, call_operation(options, operations.remove_firewall_entry, request))


def _select_rule(options: argparse.Namespace) -> dict[str, Any]:
    rule = _select(options, *(model.Rule.model_fields.keys() - {"group", "spellings"}))
    placed = {"rule": {**rule, "group": options.use_group}, "position": options.position}
    return _select_entry(options) | placed


def add_rule(options: argparse.Namespace) -> int:
    """Add a rule."""
    request = operations.AddRuleRequest(**_select_rule(options))
    return _report(options, call_operation(options, operations.add_firewall_rule, request))


def replace_rule(options: argparse.Namespace) -> int:
    """Replace or move a rule."""
    request = operations.ReplaceRuleRequest(**_select_rule(options), number=options.number)
    return _report(options, call_operation(options, operations.replace_firewall_rule, request))


def remove_rule(options: argparse.Namespace) -> int:
    """Remove a rule."""
    request = operations.RemoveRuleRequest(**_select_entry(options), number=options.number)
    return _report(options, call_operation(options, operations.remove_firewall_rule, request))


def confirm(options: argparse.Namespace) -> int:
    """Confirm the last change."""
    call_operation(options, operations.confirm_firewall, Request())
    return 0


def show(options: argparse.Namespace) -> int:
    """Print the settings and rules."""
    status = call_operation(options, operations.read_firewall, Request())
    if options.json:
        print(status.model_dump_json(indent=2))
        return 0
    print(*_format_settings(status.settings), sep="\n")
    if status.confirm_within:
        print(f"\n{_format_reminder(status.confirm_within)}")
    return 0


def _format_settings(config: model.FirewallConfig) -> Iterator[str]:
    yield f"The firewall is {'enabled' if config.enabled else 'disabled'}."
    tables: list[tuple[str, model.Table]] = [("cluster", config)]
    for level in LEVELS:
        entries = sorted(getattr(config, level).items())
        tables += [(f"{level.replace('_', ' ')} {name}", entry) for name, entry in entries]
    for guest, own in sorted(config.guest.items()):
        tables += [(f"address set {name} of {guest}", x) for name, x in own.address_set.items()]
    for title, table in tables:
        hidden = {
            "rule",
            "comments",
            "spellings",
            *LEVELS,
            *(["enabled"] if table is config else []),
        }
        values = table.model_dump(by_alias=True, exclude=hidden)
        yield f"\n{title}: {_format_values(values)}".rstrip(": ")
        for number, rule in enumerate(getattr(table, "rule", ()), 1):
            start = f"{rule.direction} {rule.action}" if rule.action else f"group {rule.group}"
            values = rule.model_dump(
                by_alias=True,
                exclude_defaults=True,
                exclude={"direction", "action", "group", "spellings"},
            )
            yield f"{number:4}  {start:10}  {_format_values(values)}".rstrip()


def _format_values(values: dict[str, Any]) -> str:
    def format_value(value: object) -> str:
        if isinstance(value, bool):
            return "yes" if value else "no"
        return ",".join(value) if isinstance(value, tuple) else str(value)

    given = ((key, value) for key, value in values.items() if value not in (None, "", ()))
    return "  ".join(f"{key}={format_value(value)}" for key, value in given)


def sync(options: argparse.Namespace) -> int:
    """Load this node's tables again."""
    call_operation(options, operations.sync_firewall, Request())
    return 0


def filter_vm(options: argparse.Namespace) -> int:
    """Filter the VM whose XML is on standard input."""
    request = operations.FilterVmRequest(xml=sys.stdin.read(), arriving=options.arriving)
    call_operation(options, operations.filter_vm, request)
    return 0


def filter_container(options: argparse.Namespace) -> int:
    """Filter a starting container."""
    request = operations.FilterContainerRequest(name=options.name, pid=options.pid)
    # LXC's hook inherits the login of the user who starts the container, but it is not their call.
    with acting_as(replace(current_caller(), name="")):
        call_operation(options, operations.filter_container, request)
    return 0
