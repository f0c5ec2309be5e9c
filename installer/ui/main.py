"""The console program: it runs a front end or a shell on one terminal."""

from __future__ import annotations

import select
import signal
import sys
import time
from pathlib import Path

from agent.core.errors import SlipwayError
from installer.core.command_line import COMMAND_LINE
from installer.report.server import SOCKET
from installer.ui.client import Connection
from installer.ui.front_end import FrontEnd, shell
from installer.ui.page import Do
from installer.ui.plain import Plain
from installer.ui.terminal import Terminal, this_terminal
from installer.ui.waiting import Waiting

# The boot menu's shell entry sets this kernel parameter.
SHELL = "slipway.shell"
CONNECT_SECONDS = 120.0
RETRY_SECONDS = 0.5


def main(*, plain: bool, login: bool, path: Path = SOCKET) -> int:
    """Run a front end on this terminal.

    Args:
        plain: Use the line mode.
        login: The program replaces the login prompt. It stays silent during an unattended
            installation, and starts a shell if the installer is not running.
        path: The engine's socket.
    """
    # Exit when the terminal closes, even if the parent ignores SIGHUP (nohup).
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    if login and SHELL in COMMAND_LINE.read_text().split():
        shell()
    terminal = this_terminal()
    connection = connect(path, CONNECT_SECONDS if login else 0.0)
    if connection is None:
        if login:
            shell()
        raise SlipwayError(
            "the installer is not running",
            where=str(path),
            hint="Run: systemctl status slipway-installer",
        )
    if login and terminal.console:
        Waiting(connection).until_needed(sys.stdin.fileno())
        if connection.ended:
            # The server or the engine is restarting. The next front end will wait again.
            return 0
    mount_point, action = _run_front_end(connection, terminal, path, plain or terminal.plain)
    if action and action.what == "shell":
        shell(mount_point)
    return 0


def _run_front_end(
    connection: Connection, terminal: Terminal, path: Path, plain: bool
) -> tuple[str, Do | None]:
    """Run the front end. Return the rescued system's mount point and the user's exit action."""
    if plain:
        front = Plain(connection, terminal)
        action = front.run()
        connection.keep()
        dialogue = front.dialogue
    else:
        connection.close()
        screen = FrontEnd(lambda: Connection(path), terminal)
        action = screen.run()
        dialogue = screen.dialogue
    state = dialogue.view.state
    systems = state.systems if state.stage == "rescue" else ()
    return next((system.place for system in systems if system.place), ""), action


def connect(path: Path, seconds: float) -> Connection | None:
    """Connect to the engine, retrying for up to `seconds`. Return None on timeout."""
    end = time.monotonic() + seconds
    while True:
        try:
            return Connection(path)
        except OSError:
            if time.monotonic() >= end:
                return None
            select.select([], [], [], RETRY_SECONDS)
