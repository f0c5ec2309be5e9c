"""A front end's controller: it turns engine messages into pages and input into commands.

This module neither blocks nor draws. The urwid front end and the line mode do that.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import replace

from installer.inventory.model import Inventory
from installer.report.events import Event
from installer.session.protocol import (
    AttachFrontEnd,
    Command,
    CommandReply,
    SessionState,
    encode_command,
)
from installer.ui.i18n import set_language
from installer.ui.page import Effects, FrontEndOnlyAction, GoToPage, Page, SetFrontEndOnlyValue
from installer.ui.pages import MENU_PAGES, SETTINGS_PAGES, build_current_page
from installer.ui.progress import InstallationProgress
from installer.ui.view import PageContext


class PageController:
    """Tracks what one front end displays, and applies the effects of user input.

    Args:
        send: Sends a line to the engine.
        do: Performs an action in the front end itself.
        name: Identifies this front end to the users of the others.
    """

    def __init__(
        self, send: Callable[[bytes], None], do: Callable[[FrontEndOnlyAction], None], name: str
    ) -> None:
        self.view = PageContext()
        self.name = name
        self._send = send
        self._do = do
        self._number = 0
        self._waiting: dict[int, str] = {}
        self._home = "hardware"
        # The error of the last command. The next input clears it.
        self.error = ""

    @property
    def pending(self) -> bool:
        """Whether commands await a reply, in which case the state lags behind the input."""
        return bool(self._waiting)

    @property
    def judged(self) -> bool:
        """Whether the engine has validated everything that the user typed."""
        state = self.view.state
        # The engine validates the draft only in the "choosing" stage.
        checked = state.stage != "choosing" or state.checked >= state.version
        return checked and not self.pending

    def page(self) -> Page:
        """Return the page to display."""
        return build_current_page(self.view)

    def connected(self, console: str) -> None:
        """Attach to a new connection, on which the engine resends all events."""
        self._waiting.clear()
        self.view = replace(self.view, progress=InstallationProgress())
        self.apply((AttachFrontEnd(name=self.name, console=console),))

    def receive(self, line: bytes) -> None:
        """Process one line from the engine."""
        message = json.loads(line)
        if "phase" in message:
            event = Event.model_validate(message)
            self.view = replace(self.view, progress=self.view.progress.after(event))
        elif "state" in message:
            self._on_state(SessionState.model_validate(message["state"]))
        elif "inventory" in message:
            inventory = Inventory.model_validate(message["inventory"])
            self.view = replace(self.view, inventory=inventory)
        else:
            self._on_reply(CommandReply.model_validate(message))

    def _on_state(self, state: SessionState) -> None:
        if state.stage != self.view.state.stage and self.view.page in MENU_PAGES:
            self.view = replace(self.view, page=self._home)
        set_language(state.language)
        self.view = replace(self.view, state=state)

    def _on_reply(self, reply: CommandReply) -> None:
        command = self._waiting.pop(reply.id, "")
        self.view = replace(self.view, replies={**self.view.replies, command: reply})
        self.error = reply.error

    def apply(self, effects: Effects) -> None:
        """Apply the effects of a key press."""
        self.error = ""
        for effect in effects:
            match effect:
                case GoToPage():
                    self._go(effect.page)
                case SetFrontEndOnlyValue():
                    self.view = self.view.remember(effect.name, effect.value)
                case FrontEndOnlyAction():
                    self._do(effect)
                case _:
                    self._send_command(effect)

    def _go(self, page: str) -> None:
        if page in MENU_PAGES:
            if self.view.page in SETTINGS_PAGES:
                self._home = self.view.page
            # Discard the replies from an earlier visit to the page.
            kept = {k: v for k, v in self.view.replies.items() if k in ("sticks", "answer-file")}
            kept = kept if page == "qr" or self.view.page == "qr" else {}
            self.view = replace(self.view, replies=kept)
        self.view = replace(self.view, page=page or self._home)

    def _send_command(self, command: Command) -> None:
        self._number += 1
        self._waiting[self._number] = command.command
        replies = {k: v for k, v in self.view.replies.items() if k != command.command}
        self.view = replace(self.view, replies=replies)
        self._send(encode_command(self._number, command))

    def notice(self) -> str:
        """Return which other front end last changed which key, or "" if this one did."""
        changed = self.view.state.changed
        if changed is None or changed.by in ("", self.name) or self.view.state.stage != "choosing":
            return ""
        return f"{changed.by}: {'.'.join(changed.path)}"
