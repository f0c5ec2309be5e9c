"""The full-screen front end: urwid's main loop around the dialogue."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import urwid

from installer.ui.connection import ConnectionFactory, EngineConnection
from installer.ui.dialogue import PageController
from installer.ui.i18n import _
from installer.ui.page import FrontEndOnlyAction
from installer.ui.screen import PALETTE, Screen
from installer.ui.terminal import Terminal

# The interval between attempts to reconnect.
RETRY_SECONDS = 1.0


class FullScreenFrontEnd:
    """The full-screen front end on one terminal. The session continues if it exits."""

    def __init__(self, connect: ConnectionFactory, terminal: Terminal) -> None:
        self._connect = connect
        self._terminal = terminal
        self._connection: EngineConnection | None = None
        self._watched: object = None
        self._exit_action: FrontEndOnlyAction | None = None
        self.dialogue = PageController(self._send, self._do, terminal.name)
        self._resize((terminal.columns, terminal.rows))
        self.screen = Screen(self.dialogue)
        self._loop = urwid.MainLoop(
            self.screen.widget,
            PALETTE,
            screen=urwid.raw_display.Screen(),
            handle_mouse=False,
            unhandled_input=self._key,
            input_filter=self._filter,
        )

    def run(self) -> FrontEndOnlyAction | None:
        """Run until the user requests a shell or the terminal closes. Return the request."""
        self._loop.screen.set_terminal_properties(colors=16)
        self._try_connect()
        self.screen.refresh()
        self._loop.run()
        if self._connection:
            if self._exit_action:
                self._connection.keep()
            else:
                self._connection.close()
        return self._exit_action

    def _try_connect(self, *_arguments: object) -> None:
        try:
            self._connection = self._connect()
        except OSError:
            self.dialogue.error = _("The installer is not responding. Reconnecting ...")
            self._loop.set_alarm_in(RETRY_SECONDS, self._try_connect)
            self.screen.refresh()
            return
        self.dialogue.error = ""
        self._watched = self._loop.watch_file(self._connection.fileno(), self._receive)
        self.dialogue.connected(self._terminal.console)

    def _receive(self) -> None:
        connection = self._connection
        if connection is None:
            return
        for line in connection.receive():
            self.dialogue.receive(line)
        if connection.ended:
            self._loop.remove_watch_file(self._watched)
            connection.close()
            self._connection = None
            self._try_connect()
        self.screen.refresh()

    def _send(self, line: bytes) -> None:
        if self._connection:
            self._connection.send(line)

    def _do(self, action: FrontEndOnlyAction) -> None:
        if action.what == "show-log":
            self.screen.show_log()
        else:
            self._exit_action = action
            raise urwid.ExitMainLoop

    def _filter(self, keys: list[str], _raw: list[int]) -> list[str]:
        return list(self._handle_screen_keys(keys))

    def _handle_screen_keys(self, keys: list[str]) -> Iterator[str]:
        for key in keys:
            if key == "window resize":
                self._resize(self._loop.screen.get_cols_rows())
            elif key == "ctrl l":
                # Redraw, because another program may have written to this terminal.
                self._loop.screen.clear()
            else:
                yield key
                continue
            self.screen.refresh()

    def _resize(self, size: tuple[int, int]) -> None:
        ascii = self._terminal.ascii
        self.dialogue.view = replace(self.dialogue.view, width=size[0], height=size[1], ascii=ascii)

    def _key(self, key: str) -> bool:
        return self.screen.key(key)


def exec_shell(place: str = "") -> None:
    """Replace this process with a shell, chrooted into `place` if that is given.

    When the shell exits, the parent (getty) starts a new front end. Nothing is lost, because the
    engine holds all state.
    """
    sys.stdout.write(_("Type exit to return to the installer.") + "\r\n")
    sys.stdout.flush()
    argv = ["/bin/bash", "--login"]
    if place:
        argv = ["chroot", place, *argv]
        os.chdir(place)
    else:
        os.chdir(Path.home())
    os.execvp(argv[0], argv)
