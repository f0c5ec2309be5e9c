"""`slipway overview`: the whole cluster, as the page shows it."""

from __future__ import annotations

import argparse
import gc
import importlib
import socket

from agent.cluster.names import own_name
from agent.commands import problems
from agent.core.errors import SlipwayError
from agent.overview import parts, server
from agent.overview.ask import Watch
from agent.overview.model import Overview, Part, Subject
from agent.overview.server import FOLDER

# systemd gives the listening socket as this file descriptor: see sd_listen_fds(3).
FIRST_SOCKET = 3


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `overview` to the command line."""
    parser = commands.add_parser(
        "overview",
        help="show the whole cluster: every node, and what is wrong",
        description="Ask every member what only it knows, and show all of it: what is wrong, and "
        "what to do. Exit status: 0, or 3 when something needs a person.",
    )
    parser.add_argument("--json", action="store_true", help="print an object")
    parser.add_argument(
        "--follow",
        type=float,
        metavar="SECONDS",
        help="ask again and again, and print an object, on a line, whenever more is known",
    )
    parser.set_defaults(function=show)
    actions = parser.add_subparsers(help=argparse.SUPPRESS)
    actions.add_parser("serve", description="Answer page and members.").set_defaults(function=serve)


def show(options: argparse.Namespace) -> int:
    """Print the overview. Returns the exit status."""
    watch = Watch(own_name())
    if options.follow:
        for seen in watch.follow(options.follow):
            print(seen.model_dump_json(), flush=True)
    seen = watch.once()
    print(seen.model_dump_json(indent=2) if options.json else text(seen))
    return problems.status(seen.problems)


def text(seen: Overview) -> str:
    """The overview for a person."""
    lines = []
    for name, answer in seen.nodes.items():
        status = answer.parts.get("status", Part()).value or {}
        lines.append(f"{name:20} {answer.error or status.get('stage', 'unknown')}")
    return "\n".join([*lines, problems.text(seen.problems)])


def serve(_options: argparse.Namespace) -> int:
    """Answer until nobody asks any more. Raises SlipwayError when systemd gave no socket."""
    # The parts are commands of this program. Their modules are read once, not in each process.
    from agent.__main__ import dispatch, make_parser

    make_parser()
    importlib.import_module("libvirt")
    # Or each process that collects its garbage would touch, and so copy, all of them.
    gc.freeze()

    def collect(subject: Subject) -> dict[str, Part]:
        together = parts.TOGETHER.get(subject, ())
        return parts.collect(parts.COMMANDS[subject], dispatch, together=together)

    try:
        listening = socket.socket(fileno=FIRST_SOCKET)
    except OSError as error:
        raise SlipwayError(
            "there is no socket", hint="systemctl start slipway-overview.socket"
        ) from error
    server.Server(listening, collect, FOLDER).serve_until_idle()
    return 0
