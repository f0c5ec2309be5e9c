"""`slipway template`: the templates from which containers are created."""

from __future__ import annotations

import argparse
import sys
from datetime import datetime
from pathlib import Path

from agent.cluster.previous_release.channels import TEMPLATE_SERVER
from agent.cluster.previous_release.template_server import serve_until_idle
from agent.commands.calls import add_no_wait_option, add_node_option, call_operation
from agent.commands.output import (
    print_json,
    print_rows,
)
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.core.sizes import format_megabytes
from agent.core.socket_activation import take_sockets
from agent.guests.images import uploads
from agent.guests.templates import operations
from agent.guests.templates.store import STORE_DIR
from agent.node import config


def add_parser(commands: Subcommands) -> None:
    """Add `template` to the command line."""
    actions = add_command_group(
        commands,
        "template",
        "manage container templates",
        "Download, list and delete the templates from which containers are created.",
        "slipway template download debian/13/amd64",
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
    parser.add_argument("--available", action="store_true", help="list downloadable templates")
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_templates)

    parser = add_command(
        actions,
        "download",
        "download templates",
        f"Download templates that this node does not have yet. The sources in {config.PATH} are "
        "tried in order until one delivers the template with the correct checksum.",
        "slipway template download debian/13/amd64",
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="such as debian/13/amd64")
    add_request_options(parser, operations.FetchRequest)
    add_node_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, fetch_templates)

    description = "Add your own tar archive of a root file system to this node's templates."
    example = "slipway template upload ./mail.tar.zst"
    parser = add_command(actions, "upload", "add your own template", description, example)
    parser.add_argument("file", metavar="FILE", help="the archive on this node, or its URL")
    add_request_options(parser, uploads.TemplateRequest)
    add_no_wait_option(parser)
    parser.set_defaults(takes_secret=True)
    set_handler(parser, upload_template)

    parser = add_command(
        actions,
        "delete",
        "delete a template from this node",
        "Delete a template from this node. Containers that were created from it are not affected.",
        "slipway template delete debian/13/amd64",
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

    description = (
        f"Offer templates to members of the previous release. {TEMPLATE_SERVER} runs this."
    )
    parser = add_command(actions, "serve", INTERNAL, description, "slipway template serve")
    set_handler(parser, serve_templates)


def show_templates(options: argparse.Namespace) -> int:
    """Print the templates. Returns the exit status."""
    if options.available:
        return print_available(
            call_operation(options, operations.list_available_templates, Request()),
            as_json=options.json,
        )
    result = call_operation(options, operations.list_templates, Request())
    if options.json:
        return print_json(result)
    width = max((len(each.name) for each in result.templates), default=0)
    rows = (
        (
            f"{x.name:{width}}",
            f"{format_megabytes(x.size_bytes):>10}",
            f"{datetime.fromisoformat(x.fetched):%Y-%m-%d %H:%M}",
        )
        for x in result.templates
    )
    return print_rows("TEMPLATE,SIZE,DOWNLOADED", rows)


def fetch_templates(options: argparse.Namespace) -> int:
    """Download templates and print each result. Raises SlipwayError if one has failed."""
    if options.wanted and not options.names and not getattr(options, "no_wait", False):
        sources = operations.SourceRequest(source=options.source)
        call_operation(options, operations.download_wanted_templates, sources)
        return 0
    request = read_request(operations.FetchRequest, options, names=options.names)
    call_operation(options, operations.download_templates, request)
    return 0


def upload_template(options: argparse.Namespace) -> int:
    """Add an archive as a template."""
    source = options.file if "://" in options.file else str(Path(options.file).absolute())
    request = read_request(uploads.TemplateRequest, options, source=source)
    call_operation(options, uploads.add_template, request)
    return 0


def delete_template(options: argparse.Namespace) -> int:
    """Delete a template."""
    request = operations.TemplateRequest(name=options.name)
    call_operation(options, operations.remove_template, request)
    return 0


def serve_templates(_options: argparse.Namespace) -> int:
    """Serve until the process is terminated or idle."""
    serve_until_idle(take_sockets(TEMPLATE_SERVER)[0], STORE_DIR)
    return 0


def print_available(result: operations.AvailableList, *, as_json: bool = False) -> int:
    """Print what the sources offer, and their errors. Returns the exit status."""
    if as_json:
        print_json(result)
    else:
        rows = ((x.source, x.version or "-", " ".join(x.names)) for x in result.templates)
        print_rows("SOURCE,VERSION,NAMES", rows)
    for source, error in result.errors.items():
        print(f"slipway: {source}: {error}", file=sys.stderr)
    return 1 if result.errors else 0
