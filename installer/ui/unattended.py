"""Keep a console's front end hidden until the installation needs a user."""

from __future__ import annotations

import os
import select

from installer.ui.connection import EngineConnection
from installer.ui.dialogue import PageController
from installer.ui.page import FrontEndOnlyAction

CHUNK_BYTES = 1024


class UnattendedWatcher:
    """Follows the session silently, while the engine writes its log lines to the console."""

    def __init__(self, connection: EngineConnection) -> None:
        self._connection = connection
        self._dialogue = PageController(connection.send, _ignore_action, "")
        self._dialogue.connected("")

    def until_needed(self, terminal: int) -> None:
        """Wait until the session needs a user, Enter is pressed, or the engine exits.

        Args:
            terminal: The file descriptor to read keys from.
        """
        while not self._dialogue.view.state.attended and not self._connection.ended:
            ready, _w, _x = select.select([self._connection, terminal], [], [])
            if terminal in ready and b"\n" in os.read(terminal, CHUNK_BYTES):
                return
            if self._connection in ready:
                for line in self._connection.receive():
                    self._dialogue.receive(line)


def _ignore_action(_wanted: FrontEndOnlyAction) -> None:
    """Ignore a local action. No page is displayed, so none can occur."""
