"""Selects guests by their names or by filters, to list them or to run a command for each."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Iterable
from functools import partial
from typing import TypeVar

from agent.commands.output import (
    print_json,
)
from agent.commands.parsers import Subcommands, add_dry_run_option
from agent.commands.request_options import (
    add_request_options,
    make_request,
    read_values,
)
from agent.core.cli_help import add_command
from agent.core.cli_table import format_table
from agent.core.cli_terminal import TaskStarted, run_handler
from agent.core.errors import SlipwayError
from agent.core.progress import warn
from agent.core.sizes import format_bytes
from agent.monitoring.inventory.search import GuestFilter, GuestSummary, search_guests
from agent.ownership.keys import GuestKind
from agent.runtime.dispatch import router

T = TypeVar("T")
HEADINGS = ("NUMBER", "KIND", "NAME", "STATE", "NODE", "CORES", "MEMORY", "DISK", "POOL", "TAGS")


def add_filter_options(
    parser: argparse.ArgumentParser, kind: GuestKind | None, node_field: str = "guests_node"
) -> None:
    """Add the filters.

    With `node_field` "target_node", --node also forwards other operations; "" omits it.
    """
    if node_field:
        parser.add_argument(
            "--node", dest=node_field, metavar="NODE", help="only the guests of this member"
        )
    add_request_options(parser, GuestFilter)
    parser.set_defaults(guest_kind=kind, node_field=node_field)


def has_filter(options: argparse.Namespace) -> bool:
    """Return whether a filter other than --node is given."""
    return bool(read_values(GuestFilter, options))


def is_filtered(options: argparse.Namespace) -> bool:
    """Return whether any filter is given."""
    return has_filter(options) or getattr(options, "guests_node", None) is not None


def keep_selected(
    options: argparse.Namespace, entries: Iterable[T], get_guest: Callable[[T], str]
) -> tuple[T, ...]:
    """Return the entries of a list whose guests the filters select, if any are given."""
    if not is_filtered(options):
        return tuple(entries)
    names = {each.name for each in search_selected(options)}
    return tuple(each for each in entries if get_guest(each) in names)


def search_selected(options: argparse.Namespace) -> tuple[GuestSummary, ...]:
    """Return the guests that the filters select. Raises SlipwayError."""
    place = {"kind": options.guest_kind, "node": getattr(options, options.node_field, None)}
    return router.call(
        search_guests, make_request(GuestFilter, read_values(GuestFilter, options) | place)
    )


def show_selected_guests(options: argparse.Namespace) -> int:
    """Print the guests that the filters select."""
    guests = search_selected(options)
    if options.json:
        print_json(guests)
    else:
        print(format_table(HEADINGS, map(_format_row, guests)))
    return 0


def _format_row(guest: GuestSummary) -> list[str]:
    sizes = (size and format_bytes(size) for size in (guest.memory_bytes, guest.disk_bytes))
    state, cores = "template" if guest.template else guest.state, guest.cores and f"{guest.cores:g}"
    cells = (guest.number, guest.kind, guest.name, state, guest.node, cores, *sizes, guest.pool)
    return [str(cell or "-") for cell in (*cells, ",".join(guest.tags))]


def add_guests_arguments(
    parser: argparse.ArgumentParser, kind: GuestKind, *, with_destination: bool = False
) -> None:
    """Add the names of guests, the filters and --dry-run. The handler runs once for each guest."""
    add = parser.add_argument
    if with_destination:
        # With an optional first word, argparse would reject an option between NAME and NODE.
        add("name", metavar="[NAME ...] NODE", help="the guests, or a filter; and the destination")
        parser.set_defaults(node="")
    else:
        add("name", nargs="?", metavar="NAME ...", help="the guests, unless a filter selects them")
    add("more", nargs="*", default=[], help=argparse.SUPPRESS)
    add_dry_run_option(parser)
    add_filter_options(parser, kind)
    parser.set_defaults(run_command=partial(_run_for_each, parser, with_destination))


def add_power_command(
    actions: Subcommands, kind: GuestKind, verb: str, summary: str, description: str
) -> argparse.ArgumentParser:
    """Add a command that changes whether guests run."""
    examples = (f"slipway {kind} {verb} {guests}" for guests in ("web", "--tag test"))
    parser = add_command(actions, verb, summary, description, *examples)
    add_guests_arguments(parser, kind)
    return parser


def _run_for_each(
    parser: argparse.ArgumentParser, with_destination: bool, options: argparse.Namespace
) -> int:
    """Run the handler for one guest after another. The status is 1 if it fails for any."""
    names = [] if options.name is None else [options.name, *options.more]
    if with_destination:
        options.node = names.pop()
    if bool(names) == is_filtered(options):
        parser.error("name the guests, or select them with --node, --tag, --pool or --state")
    if not names:
        # A template has no power state to change, and no guest migrates to its own node.
        names = [
            each.name
            for each in search_selected(options)
            if (each.node != options.node if with_destination else not each.template)
        ]
        if not names:
            warn("the filters select no guest")
    elif len(names) == 1:
        return run_handler(argparse.Namespace(**vars(options) | {"name": names[0]}))
    return max((_run_one(options, name) for name in dict.fromkeys(names)), default=0)


def _run_one(options: argparse.Namespace, name: str) -> int:
    try:
        return run_handler(argparse.Namespace(**vars(options) | {"name": name}))
    except TaskStarted as started:
        print(started.task_id)
        return 0
    except (SlipwayError, OSError) as error:
        print(f"slipway: {name}: {error}", file=sys.stderr)
        return 1
