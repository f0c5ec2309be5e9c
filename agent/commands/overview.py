"""`slipway overview`: the status of the whole cluster, as the dashboard shows it."""

from __future__ import annotations

import argparse
import gc
import importlib
import socket

from agent.cluster.names import local_node_name
from agent.commands import problems
from agent.commands.parsers import INTERNAL, Subcommands, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.overview import collector, server
from agent.overview.client import OverviewPoller
from agent.overview.model import Overview, ReportSection, ReportSubject
from agent.overview.server import CACHE_DIR

# systemd gives the listening socket as this file descriptor: see sd_listen_fds(3).
SYSTEMD_SOCKET_FD = 3


def add_parser(commands: Subcommands) -> None:
    """Add `overview` to the command line."""
    parser = add_command(
        commands,
        "overview",
        "show every node and the cluster's problems",
        "Query every node, and show its status, the cluster's problems and their remedies. Exit "
        "status: 0, or 3 if a problem is critical.",
        "slipway overview",
        "slipway overview --follow 5",
    )
    add_json_option(parser)
    parser.add_argument(
        "--follow",
        type=float,
        metavar="SECONDS",
        help="poll at this interval, and print each update as one line of JSON",
    )
    set_handler(parser, show_overview)
    actions = parser.add_subparsers(help=argparse.SUPPRESS, prog=parser.prog)
    parser = add_command(
        actions,
        "serve",
        INTERNAL,
        "Serve this node's status to the dashboard and the other nodes.",
        "slipway overview serve",
    )
    set_handler(parser, serve_status)


def show_overview(options: argparse.Namespace) -> int:
    """Print the overview. Returns the exit status."""
    watch = OverviewPoller(local_node_name())
    if options.follow:
        for overview in watch.follow(options.follow):
            print(overview.model_dump_json(), flush=True)
    overview = watch.once()
    print(overview.model_dump_json(indent=2) if options.json else format_overview(overview))
    return problems.choose_exit_status(overview.problems)


def format_overview(seen: Overview) -> str:
    """Format the overview as one line per node, followed by the problems."""
    lines = []
    for name, answer in seen.nodes.items():
        status = answer.parts.get("status", ReportSection()).value or {}
        lines.append(f"{name:20} {answer.error or status.get('stage', 'unknown')}")
    return "\n".join([*lines, problems.format_problems(seen.problems)])


def serve_status(_options: argparse.Namespace) -> int:
    """Serve status requests until idle. Raises SlipwayError if systemd passed no socket."""
    # Each report section is a command of this program. Import their modules once, before forking.
    from agent.__main__ import dispatch, make_parser

    make_parser()
    importlib.import_module("libvirt")
    # Otherwise garbage collection in each child would touch, and so copy, all shared pages.
    gc.freeze()

    def collect(subject: ReportSubject) -> dict[str, ReportSection]:
        together = collector.SHARED_PROCESS_SECTIONS.get(subject, ())
        return collector.run_report_commands(
            collector.SECTION_COMMANDS[subject], dispatch, together=together
        )

    try:
        listening = socket.socket(fileno=SYSTEMD_SOCKET_FD)
    except OSError as error:
        raise SlipwayError(
            "systemd passed no listening socket", hint="systemctl start slipway-overview.socket"
        ) from error
    server.OverviewServer(listening, collect, CACHE_DIR).serve_until_idle()
    return 0
