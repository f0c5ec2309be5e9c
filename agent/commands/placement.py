"""`slipway ha rule`, `slipway cluster placement` and `slipway cluster balance`."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from typing import get_args

from agent.commands import output
from agent.commands.calls import call_change, call_operation
from agent.commands.operation_commands import add_change_options, bind_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.commands.request_options import read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import ChangeRequest, Request
from agent.ha.placement import operations as rules
from agent.ha.placement.rules import Affinity
from agent.lifecycle.balancing import operations as balancing


def add_rule_commands(actions: Subcommands) -> None:
    """Add `ha rule`, and the command for the dashboard's section."""
    about = "Print the violated rules and the lack of spare capacity as JSON."
    parser = add_command(actions, "placement", INTERNAL, about, "slipway ha placement")
    set_handler(parser, show_status)
    verbs = add_command_group(
        actions,
        "rule",
        "keep guests apart or together",
        "Manage placement rules, which hold at creation, migration, drains and failover.",
        "slipway ha rule create replicas apart db1 db2",
    )
    output.add_list_command(verbs, "the placement rules", show_rules)
    output.add_show_command(verbs, "a placement rule", show_rule, "replicas")
    for operation, verb, example, named in (
        (rules.create_rule, "create", "create replicas apart db1 db2", ("keep", "guests")),
        (rules.change_rule, "change", "set replicas --guests db1,db2,db3 --no-strict", ()),
        (rules.delete_rule, "delete", "delete replicas", ()),
    ):
        texts = f"{verb} a placement rule", str(operation.function.__doc__)
        parser = add_command(verbs, example.split()[0], *texts, f"slipway ha rule {example}")
        parser.add_argument("name", metavar="NAME", help="name of the rule")
        if named:
            parser.add_argument("keep", choices=get_args(Affinity), help="where the guests run")
            parser.add_argument(
                "guests", metavar="GUEST", nargs="+", help="at least two, without commas"
            )
        handler = bind_operation(parser, operation, *named)
        set_handler(parser, handler, report=f"{verb.title()}d placement rule {{name}}.")


def add_balance_commands(actions: Subcommands) -> None:
    """Add `cluster placement` and `cluster balance`."""
    parser = add_command(
        actions,
        "placement",
        "show the nodes' load and spare capacity",
        "Show the share of each node that guests take, and whether all HA-managed guests would fit "
        "after the loss of any one node. With a guest, rank the nodes for it, and say why.",
        "slipway cluster placement db1",
    )
    parser.add_argument("guest", metavar="GUEST", nargs="?", help="name of a guest")
    add_json_option(parser)
    set_handler(parser, show_placement)

    parser = add_command(
        actions,
        "balance",
        "migrate VMs to even out the load",
        " ".join(str(balancing.balance_cluster.function.__doc__).split()),
        "slipway cluster balance --dry-run",
        "slipway cluster balance --automatic",
    )
    parser.add_argument(
        "--automatic",
        action=argparse.BooleanOptionalAction,
        help="instead, turn on or off the mode that corrects a lasting imbalance",
    )
    add_change_options(parser, ChangeRequest)
    set_handler(parser, balance)


def show_status(options: argparse.Namespace) -> int:
    """Print the dashboard's section."""
    return output.print_json(call_operation(options, rules.read_placement_status, Request()))


def show_rules(options: argparse.Namespace) -> int:
    """Print the rules."""
    found = call_operation(options, rules.list_rules, Request())
    if options.json:
        return output.print_json(found)
    return output.print_table("RULE,KEEP,TYPE,STATE,GUESTS", map(_format_rule, found))


def _format_rule(rule: rules.ListedRule) -> tuple[str, ...]:
    state = "violated" if rule.violation else "holds" if rule.enabled else "disabled"
    kind = "strict" if rule.strict else "preference"
    return rule.name, rule.keep, kind, state, " ".join(rule.guests)


def show_rule(options: argparse.Namespace) -> int:
    """Print a rule."""
    found = call_operation(options, rules.list_rules, Request())
    return output.print_entry(options, "rule", {each.name: each for each in found})


def show_placement(options: argparse.Namespace) -> int:
    """Print the nodes' load, and what follows from it."""
    request = read_request(balancing.PlacementRequest, options)
    found = call_operation(options, balancing.explain_placement, request)
    if options.json:
        return output.print_json(found)
    rows = ((x.node, str(x.guests), f"{x.memory:.0%}", f"{x.cpu:.0%}", x.note) for x in found.nodes)
    output.print_table("NODE,GUESTS,RAM,CPU,NOTE", rows)
    print("", *_list_findings(found, request.guest), sep="\n")
    return 0


def _list_findings(found: balancing.PlacementReport, guest: str) -> Iterator[str]:
    if found.fixed:
        yield f"Balancing does not move {guest}, because {found.fixed}."
    yield from (f"Violated: {each.what}." for each in found.violations)
    if found.shortages == ():
        yield "All HA-managed guests would fit after the loss of any one node."
    for each in found.shortages or ():
        for lack, names in (("is allowed", each.without_node), ("has RAM", each.without_memory)):
            if names:
                yield f"If {each.node} fails, no other node {lack} for: {', '.join(names)}"
    yield f"Automatic balancing is {'on' if found.automatic else 'off'}."


def balance(options: argparse.Namespace) -> int:
    """Balance the cluster now, or change the automatic mode."""
    if options.automatic is None:
        return call_change(options, balancing.balance_cluster, read_request(ChangeRequest, options))
    request = read_request(balancing.AutomaticRequest, options, automatic=options.automatic)
    call_change(options, balancing.set_automatic_balancing, request)
    if not request.dry_run:
        print(f"Automatic balancing is {'on' if request.automatic else 'off'}.")
    return 0
