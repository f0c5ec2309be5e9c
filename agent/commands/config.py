"""`slipway config`: the configuration that all members share, and its history."""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import TypeVar

from agent.commands.calls import add_node_option, call_operation
from agent.commands.output import print_json
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.configuration import operations
from agent.configuration.model import Change, NodeStatus
from agent.configuration.operations import ApplyRequest, ClusterStatus, RevertRequest
from agent.configuration.parsing import MAX_FILE_BYTES, ConfigurationFile
from agent.core.cli_help import add_command
from agent.core.cli_terminal import ask_for_confirmation, set_handler
from agent.core.operation import ChangeRequest, Operation, Request

ReplaceRequest = TypeVar("ReplaceRequest", ApplyRequest, RevertRequest)
NOT_APPLIED_STATUS = 3


def add_parser(commands: Subcommands) -> None:
    """Add `config` to the command line."""
    actions = add_command_group(
        commands,
        "config",
        "export, apply and revert the cluster's configuration",
        "Manage the configuration that all members of the cluster share.",
        "slipway config export >cluster.toml",
    )
    _add_change_parsers(actions)
    _add_query_parsers(actions)


def _add_change_parsers(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "apply",
        "replace sections with those of a file",
        "Validate a file, show the difference, and commit it as one transaction. Each section in "
        "the file is replaced as a whole, and the other sections stay as they are.",
        "slipway config apply cluster.toml",
    )
    parser.add_argument("file", metavar="FILE", help="TOML file, or - for standard input")
    _add_replace_options(parser)
    set_handler(parser, apply_file)

    parser = add_command(
        actions,
        "revert",
        "return to an earlier revision",
        "Show the difference to an earlier revision, and commit its values as a new revision.",
        "slipway config revert 12",
    )
    parser.add_argument("revision", type=int, metavar="REVISION", help="number from the history")
    _add_replace_options(parser)
    set_handler(parser, revert_to_revision)

    parser = add_command(
        actions,
        "confirm",
        "keep a change that would be reverted",
        "Keep a change that could have locked you out. Run this command in a new session, to "
        "verify that you can still log in.",
        "slipway config confirm",
    )
    set_handler(parser, confirm_changes, report="Confirmed the change.")

    parser = add_command(
        actions,
        "sync",
        "apply the configuration to a node now",
        "Apply the current configuration to a node. Nodes do this automatically after each change "
        "and at boot. Exit status: 0, or 3 if a part is not applied.",
        "slipway config sync --force",
    )
    parser.add_argument("--force", action="store_true", help="also apply unchanged sections")
    add_node_option(parser)
    set_handler(parser, synchronize_node)


def _add_replace_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--dry-run", "--explain", action="store_true", help="only show the difference"
    )
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.add_argument(
        "--if-revision", type=int, metavar="N", help="fail unless N is the current revision"
    )


def _add_query_parsers(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "export",
        "print the configuration as TOML",
        "Print the configuration as TOML. Each secret is shown as a placeholder, which `slipway "
        "config apply` accepts to keep the secret.",
        "slipway config export >cluster.toml",
    )
    parser.add_argument("sections", nargs="*", metavar="SECTION", help="default: all sections")
    set_handler(parser, print_export)

    parser = add_command(
        actions,
        "history",
        "list the last changes",
        "List the last revisions, or show the difference that one of them made.",
        "slipway config history",
        "slipway config history 12",
    )
    parser.add_argument("revision", nargs="?", type=int, metavar="REVISION", help="show this one")
    add_json_option(parser)
    set_handler(parser, print_history)

    parser = add_command(
        actions,
        "status",
        "show what each node has applied",
        "Show whether each node has applied the current revision. Exit status: 0, or 3 if a node "
        "has not.",
        "slipway config status",
    )
    parser.add_argument("--here", action="store_true", help="only this node, without the cluster")
    add_json_option(parser)
    set_handler(parser, print_status)


def print_export(options: argparse.Namespace) -> int:
    """Print the configuration."""
    request = operations.ExportRequest(sections=options.sections)
    print(call_operation(options, operations.export_configuration, request), end="")
    return 0


def apply_file(options: argparse.Namespace) -> int:
    """Apply a file. Raises SlipwayError or OSError."""
    if options.file == "-":
        file = ConfigurationFile.decode("standard input", sys.stdin.buffer.read(MAX_FILE_BYTES + 1))
    else:
        with Path(options.file).open("rb") as stream:
            name = "".join(x if x.isprintable() else "?" for x in options.file)[-200:]
            file = ConfigurationFile.decode(name, stream.read(MAX_FILE_BYTES + 1))
    request = ApplyRequest(name=file.name, text=file.text, base=options.if_revision)
    return _show_and_commit(options, operations.apply_configuration, request)


def revert_to_revision(options: argparse.Namespace) -> int:
    """Return to an earlier revision. Raises SlipwayError."""
    request = RevertRequest(revision=options.revision, base=options.if_revision)
    return _show_and_commit(options, operations.revert_configuration, request)


def _show_and_commit(
    options: argparse.Namespace,
    operation: Operation[ReplaceRequest, Change],
    request: ReplaceRequest,
) -> int:
    """Commit only the difference that was shown; any change in between is a conflict."""
    preview = call_operation(options, operation, request.model_copy(update={"dry_run": True}))
    print("\n".join(preview.difference) or "There is nothing to change.", flush=True)
    if options.dry_run or not preview.difference:
        return 0
    ask_for_confirmation(options, "Apply these changes to all nodes?")
    request = request.model_copy(update={"base": preview.revision})
    change = call_operation(options, operation, request)
    print(f"Committed revision {change.revision}.")
    if change.confirm_within:
        print(
            f"The change could lock you out, and is reverted in {change.confirm_within} seconds. "
            "To keep it, log in again and run: slipway config confirm"
        )
    return 0


def confirm_changes(options: argparse.Namespace) -> int:
    """Confirm the pending changes. Raises SlipwayError if there are none."""
    call_operation(options, operations.confirm_changes, ChangeRequest())
    return 0


def synchronize_node(options: argparse.Namespace) -> int:
    """Apply the configuration to a node, and print what is left."""
    request = operations.SyncRequest(force=options.force)
    lines = call_operation(options, operations.synchronize_node, request).list_obstacles()
    for line in lines:
        print(line)
    return NOT_APPLIED_STATUS if lines else 0


def print_history(options: argparse.Namespace) -> int:
    """Print the revisions, oldest first."""
    request = operations.HistoryRequest(revision=options.revision)
    entries = call_operation(options, operations.list_history, request)
    if options.json:
        return print_json(entries)
    for each in entries:
        when = f"{datetime.fromtimestamp(each.time):%Y-%m-%d %H:%M:%S}"
        author = f"{each.user or 'slipway'}@{each.node}"
        print(f"{each.revision:>4}  {when}  {author}  {each.summary} ({', '.join(each.sections)})")
        for line in each.difference:
            print(line)
    if not entries:
        print("The configuration has not been changed yet.")
    return 0


def print_status(options: argparse.Namespace) -> int:
    """Print each node's status, and return whether all have applied the current revision."""
    if options.here:
        return _print_own_status(options)
    status = call_operation(options, operations.read_cluster_status, Request())
    text = json.dumps(status.model_dump(mode="json"), indent=2)
    print(text if options.json else "\n".join(_format_status(status)))
    is_applied = (_is_applied(each, status.revision) for each in status.nodes.values())
    return 0 if all(is_applied) and not status.errors else NOT_APPLIED_STATUS


def _print_own_status(options: argparse.Namespace) -> int:
    status = call_operation(options, operations.read_node_status, Request())
    obstacles, text = status.list_obstacles(), json.dumps(status.model_dump(mode="json"), indent=2)
    print(text if options.json else "\n".join([f"revision {status.revision or 0}", *obstacles]))
    return NOT_APPLIED_STATUS if obstacles else 0


def _is_applied(status: NodeStatus, revision: int) -> bool:
    return (status.revision or 0) >= revision and not status.list_obstacles()


def _format_status(status: ClusterStatus) -> Iterator[str]:
    yield f"revision {status.revision}"
    for name, deadline in status.unconfirmed.items():
        yield (
            f"The last change of {name} is reverted in {deadline - time.time():.0f} seconds, "
            "unless you run: slipway config confirm"
        )
    for name, each in status.nodes.items():
        if _is_applied(each, status.revision):
            yield f"{name}: applied"
        else:
            yield f"{name}: {'incomplete' if each.list_problems() else 'pending'}"
            yield from (f"  {line}" for line in each.list_obstacles())
    yield from (f"{name}: unknown: {error}" for name, error in status.errors.items())
