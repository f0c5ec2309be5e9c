"""The console program: it runs a front end or a shell on one terminal."""

from __future__ import annotations

import select
import signal
import sys
import time
from pathlib import Path

from agent.core.errors import SlipwayError
from installer.core.kernel_cmdline import CMDLINE_PATH
from installer.report.server import SOCKET_PATH
from installer.ui.connection import EngineConnection
from installer.ui.front_end import FullScreenFrontEnd, exec_shell
from installer.ui.line_mode import LineModeFrontEnd
from installer.ui.page import FrontEndOnlyAction
from installer.ui.terminal import Terminal, detect_terminal
from installer.ui.unattended import UnattendedWatcher

# The boot menu's shell entry sets this kernel parameter.
SHELL_PARAMETER = "slipway.shell"
CONNECT_TIMEOUT_SECONDS = 120.0
RETRY_SECONDS = 0.5


def main(*, plain: bool, login: bool, path: Path = SOCKET_PATH) -> int:
    """Run a front end on this terminal.

    Args:
        plain: Use the line mode.
        login: The program replaces the login prompt. It stays silent during an unattended
            installation, and starts a shell if the installer is not running.
        path: The engine's socket.
    """
    # Exit when the terminal closes, even if the parent ignores SIGHUP (nohup).
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    if login and SHELL_PARAMETER in CMDLINE_PATH.read_text().split():
        exec_shell()
    terminal = detect_terminal()
    connection = connect(path, CONNECT_TIMEOUT_SECONDS if login else 0.0)
    if connection is None:
        if login:
            exec_shell()
        raise SlipwayError(
            "the installer is not running",
            where=str(path),
            hint="Run: systemctl status slipway-installer",
        )
    if login and terminal.console:
        UnattendedWatcher(connection).until_needed(sys.stdin.fileno())
        if connection.ended:
            # The server or the engine is restarting. The next front end will wait again.
            return 0
    mount_point, action = _run_front_end(connection, terminal, path, plain or terminal.plain)
    if action and action.what == "shell":
        exec_shell(mount_point)
    return 0


def _run_front_end(
    connection: EngineConnection, terminal: Terminal, path: Path, plain: bool
) -> tuple[str, FrontEndOnlyAction | None]:
    """Run the front end. Return the rescued system's mount point and the user's exit action."""
    if plain:
        front = LineModeFrontEnd(connection, terminal)
        action = front.run()
        connection.keep()
        dialogue = front.dialogue
    else:
        connection.close()
        screen = FullScreenFrontEnd(lambda: EngineConnection(path), terminal)
        action = screen.run()
        dialogue = screen.dialogue
    state = dialogue.view.state
    systems = state.systems if state.stage == "rescue" else ()
    return next((system.place for system in systems if system.place), ""), action


def connect(path: Path, seconds: float) -> EngineConnection | None:
    """Connect to the engine, retrying for up to `seconds`. Return None on timeout."""
    end = time.monotonic() + seconds
    while True:
        try:
            return EngineConnection(path)
        except OSError:
            if time.monotonic() >= end:
                return None
            select.select([], [], [], RETRY_SECONDS)
