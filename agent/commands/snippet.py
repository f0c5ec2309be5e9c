"""`slipway snippet`: the files for cloud-init that VMs and Terraform share."""

from __future__ import annotations

import argparse

from agent.commands.calls import add_node_option, call_change, call_operation
from agent.commands.input_files import read_text_file
from agent.commands.output import print_json, print_table
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.guests.images import operations


def add_parser(commands: Subcommands) -> None:
    """Add `snippet` to the command line."""
    example = "slipway snippet upload local:web.yaml ./web.yaml"
    description = "Store files for cloud-init, which `slipway vm set --snippet` copies into a VM."
    actions = add_command_group(commands, "snippet", "manage snippets", description, example)
    description = "List the snippets in a node's storages."
    parser = add_command(actions, "list", "list the snippets", description, "slipway snippet list")
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_snippets)

    description = "Create or replace a snippet. VMs keep their copies of its previous content."
    parser = _add_change(actions, "upload", "store a snippet", description, example)
    parser.add_argument("file", metavar="FILE", help="its content; - is standard input")
    set_handler(parser, upload_snippet, report="Stored snippet {snippet}.")

    description = "Delete a snippet. VMs keep their copies of it."
    example = "slipway snippet delete local:web.yaml"
    parser = _add_change(actions, "delete", "delete a snippet", description, example)
    question, report = "Delete snippet {snippet}?", "Deleted snippet {snippet}."
    set_handler(parser, delete_snippet, question=question, report=report)


def _add_change(actions: Subcommands, verb: str, *texts: str) -> argparse.ArgumentParser:
    parser = add_command(actions, verb, *texts)
    parser.add_argument("snippet", metavar="STORAGE:NAME", help="the snippet")
    add_node_option(parser)
    add_dry_run_option(parser)
    return parser


def show_snippets(options: argparse.Namespace) -> int:
    """Print the snippets."""
    found = call_operation(options, operations.list_snippets, operations.ListRequest())
    if options.json:
        return print_json(found)
    return print_table(
        "SNIPPET,BYTES", ((f"{x.storage}:{x.name}", str(x.size_bytes)) for x in found)
    )


def upload_snippet(options: argparse.Namespace) -> int:
    """Store a snippet."""
    values = {"snippet": options.snippet, "text": read_text_file(options.file)}
    request = read_request(operations.WriteSnippetRequest, options, **values)
    return call_change(options, operations.write_snippet, request)


def delete_snippet(options: argparse.Namespace) -> int:
    """Delete a snippet."""
    request = read_request(operations.SnippetRequest, options, snippet=options.snippet)
    return call_change(options, operations.delete_snippet, request)
