"""The commands that open a container's console, or run a command in it."""

from __future__ import annotations

import argparse
import shlex
import sys

from agent.commands.calls import call_operation
from agent.commands.container.common import add_container_command, select_container
from agent.commands.parsers import Subcommands
from agent.core.cli_terminal import is_terminal, set_handler
from agent.core.foreground import run_in_foreground
from agent.guests.container import sessions
from agent.runtime.dispatch.ssh_sessions import SessionKey, make_session_key


def add_parsers(actions: Subcommands) -> None:
    """Add `console` and `exec`."""
    parser = add_container_command(
        actions,
        "console",
        "open a container's console",
        "Connect this terminal to the console of a running container. To leave it, type Ctrl-A Q.",
        "console web",
    )
    set_handler(parser, open_console)

    parser = add_container_command(
        actions,
        "exec",
        "run a command in a container",
        "Run a command as root of a running container, with this command's input and output. The "
        "exit status is the command's.",
        "exec web -- apt-get update",
        "exec web",
    )
    parser.add_argument("command", nargs="*", metavar="COMMAND", help="default: root's shell")
    parser.set_defaults(takes_secret=True)
    set_handler(parser, run_command)


def open_console(options: argparse.Namespace) -> int:
    """Connect the terminal to a container's console."""
    with make_session_key() as key:
        request = sessions.ConsoleRequest(**select_container(options), key=key.public)
        return _join(options, call_operation(options, sessions.open_console, request), key)


def run_command(options: argparse.Namespace) -> int:
    """Run a command in a container."""
    with make_session_key() as key:
        request = sessions.ExecRequest(
            **select_container(options), key=key.public, command=options.command
        )
        return _join(options, call_operation(options, sessions.open_command, request), key)


def _join(options: argparse.Namespace, session: sessions.Session, key: SessionKey) -> int:
    if options.explain:
        print(shlex.join(session.argv))
        return 0
    if session.offer is None:
        return run_in_foreground(session.argv)
    key.trust(session.offer)
    terminal = "-t" if is_terminal(sys.stdin) and is_terminal(sys.stdout) else "-T"
    return run_in_foreground((*key.ssh, terminal, "--", session.offer.host))
