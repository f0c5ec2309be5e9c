"""`slipway upgrade`: rolling upgrades of a cluster, and rollbacks."""

from __future__ import annotations

import argparse
import json
import logging
import sys
from pathlib import Path

from agent.commands.calls import add_no_wait_option, call_operation
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption, split_commas
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.lifecycle.upgrade import operations
from agent.lifecycle.upgrade.checks import CHECK_NAMES
from agent.lifecycle.upgrade.operations import (
    ReleaseRequest,
    ResumeRequest,
    RollbackRequest,
    StartRequest,
)


def add_parser(commands: Subcommands) -> None:
    """Add `upgrade` to the command line."""
    actions = add_command_group(
        commands,
        "upgrade",
        "run a rolling upgrade of all nodes",
        "Upgrade all nodes to another release, one at a time, or roll a node back.",
        "slipway upgrade check --from slipway.iso",
    )
    parser = add_command(
        actions,
        "check",
        "run the preflight checks for an upgrade",
        "Show the release and run the preflight checks. Nothing is changed. Exit status: 0 if all "
        "checks pass, otherwise 1.",
        "slipway upgrade check --from slipway.iso",
    )
    _add_release(parser)
    set_handler(parser, check_upgrade)

    parser = add_command(
        actions,
        "start",
        "start a rolling upgrade",
        "Upgrade all nodes, one at a time. Each node is drained, installs the release, reboots, "
        "and gets its guests back. A node that is not ready after the reboot rolls back, and the "
        "others wait.",
        "slipway upgrade start --from slipway.iso --pause",
    )
    _add_release(parser)
    add_request_options(parser, StartRequest)
    parser.add_argument(
        "--accept",
        action=ListOption,
        type=_parse_checks,
        default=[],
        metavar="CHECK,...",
        help=f"continue even if these checks fail: {', '.join(CHECK_NAMES)}",
    )
    add_no_wait_option(parser)
    set_handler(parser, start_upgrade)

    parser = add_command(
        actions,
        "status",
        "show the progress of each node",
        "Show the release of the current or last upgrade, and the progress of each node.",
        "slipway upgrade status",
    )
    add_json_option(parser)
    set_handler(parser, show_status)

    parser = add_command(
        actions,
        "resume",
        "continue after a pause or a failure",
        "Continue a paused upgrade, and retry the nodes whose upgrade failed.",
        "slipway upgrade resume --skip node3",
    )
    add_request_options(parser, ResumeRequest)
    set_handler(parser, resume_upgrade, report="Resumed the upgrade.")

    parser = add_command(
        actions,
        "rollback",
        "roll a node back to its previous release",
        "Restore the packages that a node had before the upgrade; this is possible for a week. "
        "Guests, data and the administrator's configuration stay as they are. The node is drained "
        "and reboots twice.",
        "slipway upgrade rollback node1",
    )
    parser.add_argument("node", metavar="NODE", help="name of the node")
    set_handler(parser, request_rollback)
    _add_internal(actions)


def _add_release(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "release", nargs="?", metavar="RELEASE", help="name of the release; default: the newest"
    )
    parser.add_argument(
        "--from",
        dest="place",
        metavar="SOURCE",
        help="URL of a repository, or an ISO image, drive or directory that contains one; "
        "default: the source of the last release",
    )


def _add_internal(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "node",
        INTERNAL,
        "Print this node's failed preflight checks as JSON.",
        "slipway upgrade node",
    )
    set_handler(parser, show_failed_preflight_checks)
    parser = add_command(
        actions,
        "installed",
        INTERNAL,
        "Print this node's package version and site key digest as JSON.",
        "slipway upgrade installed",
    )
    set_handler(parser, show_installed_software)
    parser = add_command(
        actions,
        "prepare-rollback",
        INTERNAL,
        "Install this release's rollback program in the previous system.",
        "slipway upgrade prepare-rollback",
    )
    set_handler(parser, install_rollback_program)
    parser = add_command(
        actions,
        "tonight",
        INTERNAL,
        "Exit with 0 if this node installs security updates tonight, otherwise with 1.",
        "slipway upgrade tonight",
    )
    set_handler(parser, check_security_update_turn)
    parser = add_command(
        actions,
        "work",
        INTERNAL,
        "Run this node's pending steps of an upgrade.",
        "slipway upgrade work",
    )
    set_handler(parser, run_pending_steps)
    parser = add_command(
        actions,
        "forget",
        INTERNAL,
        "Delete rollback snapshots and old kernels after a week.",
        "slipway upgrade forget",
    )
    set_handler(parser, prune_snapshots_and_old_kernels)


def check_upgrade(options: argparse.Namespace) -> int:
    """Print the release and the preflight checks. Return 1 if a check fails."""
    request = ReleaseRequest(release=options.release, source=_resolve_source(options.place))
    failed = call_operation(options, operations.check_release, request)
    for each in failed:
        print(each)
    for name in CHECK_NAMES:
        if name not in {each.name for each in failed}:
            print(f"{name:10} good")
    return 1 if failed else 0


def _resolve_source(source: str | None) -> str:
    if not source or source.startswith(operations.URL_SCHEMES):
        return source or ""
    return str(Path(source).absolute())


def show_installed_software(_options: argparse.Namespace) -> int:
    """Print what this node has installed, for the member that checks."""
    print(operations.read_installation(Request()).model_dump_json())
    return 0


def install_rollback_program(_options: argparse.Namespace) -> int:
    """Prepare the previous system for a rollback. The package's postinst calls this."""
    call_operation(_options, operations.prepare_rollback, Request())
    return 0


def show_failed_preflight_checks(_options: argparse.Namespace) -> int:
    """Print this node's failed preflight checks, for the node that runs `upgrade check`."""
    failed = call_operation(_options, operations.check_local_node, Request())
    print(json.dumps([each.model_dump() for each in failed]))
    return 0


def start_upgrade(options: argparse.Namespace) -> int:
    """Store the upgrade plan in the cluster; each node then runs its own part."""
    request = read_request(
        StartRequest,
        options,
        release=options.release,
        source=_resolve_source(options.place),
        accept=options.accept,
    )
    nodes = call_operation(options, operations.begin_upgrade, request)
    print(
        f"{' → '.join(nodes)}: see `slipway upgrade status`; the upgrade continues in the "
        "background"
    )
    return 0


def show_status(options: argparse.Namespace) -> int:
    """Print the progress of each node."""
    status = call_operation(options, operations.read_upgrade_status, Request())
    if options.json:
        print(json.dumps(status.model_dump(), indent=2))
        return 0
    if status.release is None:
        print("no upgrade has been started")
        return 0
    print(f"release {status.release}{', with a pause after one node' if status.pause else ''}")
    for node, each in status.nodes.items():
        print(f"  {node:20} {each.step}{f': {each.why}' if each.why else ''}")
    return 0


def resume_upgrade(options: argparse.Namespace) -> int:
    """Continue after a pause, and retry the nodes that failed."""
    call_operation(options, operations.continue_upgrade, read_request(ResumeRequest, options))
    return 0


def request_rollback(options: argparse.Namespace) -> int:
    """Request the rollback of a node."""
    call_operation(options, operations.begin_rollback, RollbackRequest(node=options.node))
    print(f"{options.node} will be drained and rolled back")
    return 0


def check_security_update_turn(_options: argparse.Namespace) -> int:
    """Return 0 if it is this node's turn for security updates; one node updates per night."""
    return 0 if operations.is_security_update_turn(Request()) else 1


def run_pending_steps(_options: argparse.Namespace) -> int:
    """Run this node's pending upgrade steps. slipway-upgrade.service calls this."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    call_operation(_options, operations.run_steps, Request())
    return 0


def prune_snapshots_and_old_kernels(_options: argparse.Namespace) -> int:
    """Delete expired rollback snapshots and old kernels. slipway-forget.service calls this."""
    call_operation(_options, operations.prune_rollback, Request())
    return 0


def _parse_checks(text: str) -> list[str]:
    names = split_commas(text)
    if unknown := [name for name in names if name not in CHECK_NAMES]:
        choices = ", ".join(CHECK_NAMES)
        raise argparse.ArgumentTypeError(f"invalid choice: {unknown[0]!r} (choose from {choices})")
    return names
