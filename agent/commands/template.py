"""`slipway template`: the templates from which containers are created."""

from __future__ import annotations

import argparse
import json
import sys
from datetime import datetime

from agent.cluster.units import TEMPLATE_SERVER
from agent.commands.calls import add_no_wait_option, add_node_option, call_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.core.socket_activation import take_sockets
from agent.guests.templates import operations, server
from agent.guests.templates.node_fetcher import format_megabytes
from agent.guests.templates.store import STORE_DIR
from agent.node import config


def add_parser(commands: Subcommands) -> None:
    """Add `template` to the command line."""
    actions = add_command_group(
        commands,
        "template",
        "manage container templates",
        "Download, list and delete the templates from which containers are created.",
        "slipway template fetch debian/13/amd64",
    )
    parser = add_command(
        actions,
        "list",
        "list local or downloadable templates",
        "List the templates on this node. With --available, list what the sources in "
        f"{config.PATH} offer; if a source does not respond, it is reported and the exit status "
        "is 1.",
        "slipway template list --available",
    )
    output = parser.add_mutually_exclusive_group()
    output.add_argument("--available", action="store_true", help="list downloadable templates")
    add_json_option(output)
    add_node_option(parser)
    set_handler(parser, show_templates)

    parser = add_command(
        actions,
        "fetch",
        "download templates",
        f"Download templates that this node does not have yet. The sources in {config.PATH} are "
        "tried in order until one delivers the template with the correct checksum.",
        "slipway template fetch debian/13/amd64",
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="such as debian/13/amd64")
    parser.add_argument("--source", metavar="SOURCE", help="use only this source")
    parser.add_argument(
        "--wanted", action="store_true", help="download those in the node's configuration"
    )
    add_node_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, fetch_templates)

    parser = add_command(
        actions,
        "remove",
        "delete a template from this node",
        "Delete a template from this node. Containers that were created from it are not affected.",
        "slipway template remove debian/13/amd64",
    )
    parser.add_argument("name", metavar="NAME", help="name of the template")
    add_node_option(parser)
    set_handler(
        parser,
        delete_template,
        question=lambda options: "Delete template {name} from "
        + ("{target_node}?" if options.target_node else "this node?"),
        report="Deleted template {name}.",
    )

    description = f"Offer this node's templates to other members. {TEMPLATE_SERVER} runs this."
    parser = add_command(actions, "serve", INTERNAL, description, "slipway template serve")
    set_handler(parser, serve_templates)


def show_templates(options: argparse.Namespace) -> int:
    """Print the templates. Returns the exit status."""
    if options.available:
        return print_available(
            call_operation(options, operations.list_available_templates, Request())
        )
    result = call_operation(options, operations.list_templates, Request())
    if options.json:
        print(json.dumps(result.model_dump(mode="json"), indent=2))
        return 0
    width = max((len(each.name) for each in result.templates), default=0)
    for each in result.templates:
        size, fetched = format_megabytes(each.size_bytes), datetime.fromisoformat(each.fetched)
        print(f"{each.name:{width}}  {size:>10}  {fetched:%Y-%m-%d %H:%M}")
    return 0


def fetch_templates(options: argparse.Namespace) -> int:
    """Download templates and print each result. Raises SlipwayError if one has failed."""
    if options.wanted and not options.names and not getattr(options, "no_wait", False):
        sources = operations.SourceRequest(source=options.source)
        call_operation(options, operations.download_wanted_templates, sources)
        return 0
    request = operations.FetchRequest(
        names=tuple(options.names), source=options.source, wanted=options.wanted
    )
    call_operation(options, operations.download_templates, request)
    return 0


def delete_template(options: argparse.Namespace) -> int:
    """Delete a template."""
    request = operations.TemplateRequest(name=options.name)
    call_operation(options, operations.remove_template, request)
    return 0


def serve_templates(_options: argparse.Namespace) -> int:
    """Serve until the process is terminated or idle."""
    server.serve_until_idle(take_sockets(TEMPLATE_SERVER)[0], STORE_DIR)
    return 0


def print_available(result: operations.AvailableList) -> int:
    """Print what the sources offer, and their errors. Returns the exit status."""
    for each in result.templates:
        print(f"{each.source}  {each.version or '-'}  {' '.join(each.names)}")
    for source, error in result.errors.items():
        print(f"slipway: {source}: {error}", file=sys.stderr)
    return 1 if result.errors else 0
