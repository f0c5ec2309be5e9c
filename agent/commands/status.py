"""`slipway status`: whether the node is ready, and what it still lacks."""

from __future__ import annotations

import argparse

from agent.commands.parsers import Subcommands, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.core.wait import poll_until
from agent.lifecycle.first_boot import status
from agent.lifecycle.first_boot.operations import read_status

READY, NOT_READY = 0, 3
WAIT_SECONDS = 600.0


def add_parser(commands: Subcommands) -> None:
    """Add `status` to the command line."""
    parser = add_command(
        commands,
        "status",
        "show whether this node is ready",
        "Show whether this node is ready and, if it is, the cluster's problems. Exit status: 0 if "
        "it is ready, 3 if it is not.",
        "slipway status",
        "slipway status --wait 300",
    )
    add_json_option(parser)
    parser.add_argument(
        "--wait",
        type=float,
        nargs="?",
        const=WAIT_SECONDS,
        default=0.0,
        metavar="SECONDS",
        help=f"wait until the node is ready, with this timeout; default: {WAIT_SECONDS:g}",
    )
    set_handler(parser, show_status)


def show_status(options: argparse.Namespace) -> int:
    """Print the status once the node is ready or --wait has expired. Return the exit status."""
    current = wait_until_ready(options.wait)
    print(current.model_dump_json(indent=2) if options.json else format_status(current), flush=True)
    if current.ready and not options.json:
        _show_problems()
    return READY if current.ready else NOT_READY


def _show_problems() -> None:
    """Readiness needs neither a role nor the node's service, so their absence is no failure."""
    # Imported late, so that programs that poll with --json do not pay for it.
    from agent.commands import problems

    try:
        print(problems.format_problems(problems.read_cluster_problems()))
    except SlipwayError as error:
        print(f"the cluster's problems are not shown: {error}")


def wait_until_ready(seconds: float) -> status.AgentStatus:
    """Poll until the node is ready or the timeout expires, and return the last status."""
    # The call bypasses the node's service, which may not have started yet.
    return poll_until(lambda seen: seen.ready, lambda: read_status(Request()), seconds)


def format_status(current: status.AgentStatus) -> str:
    """Format the node's status and its setup steps."""
    lines: list[str] = [current.stage]
    if node := current.node:
        lines[0] = f"{node.fqdn}: {current.stage}"
        lines.append(f"web interface: {node.web_url or 'no address yet'}")
        lines.append(f"clock: {current.clock}; hardware virtualization (KVM): {node.kvm}")
    for name, step in current.steps.items():
        lines.append(f"  {name:10} {step.state:12} {step.seconds:7.1f} s  {step.reason}".rstrip())
    lines += [f"missing: {line}" for line in current.unmet]
    return "\n".join(lines)
