"""The line-mode front end, for terminals without cursor movement and for screen readers."""

from __future__ import annotations

import os
import select
import sys
from collections.abc import Sequence
from contextlib import nullcontext

from installer.ui.connection import EngineConnection
from installer.ui.dialogue import PageController
from installer.ui.i18n import _
from installer.ui.page import (
    Button,
    Effects,
    Field,
    FrontEndOnlyAction,
    GoToPage,
    MultiChoice,
    Page,
    PreformattedText,
    ProgressBar,
    SingleChoice,
    TextField,
)
from installer.ui.terminal import Terminal, without_echo

CHUNK_BYTES = 4096
# The polling interval while there is no input.
POLL_SECONDS = 0.2
# Longer option lists are not printed. The user types the value instead.
MAX_LISTED_OPTIONS = 30


class PageChanged(Exception):
    """The current page has changed, through user input or a change of the session's stage."""


class ExitLineMode(Exception):
    """The terminal or the connection has closed, or the user has requested a shell."""


class LineModeFrontEnd:
    """The line-mode front end. It prompts for one field at a time."""

    def __init__(self, connection: EngineConnection, terminal: Terminal) -> None:
        self._connection = connection
        self._typed = b""
        self._exit_action: FrontEndOnlyAction | None = None
        self._printed_lines = 0
        self.dialogue = PageController(connection.send, self._do, terminal.name)
        self.dialogue.connected(terminal.console)

    def run(self) -> FrontEndOnlyAction | None:
        """Run until the user requests a shell or the terminal closes. Return the request."""
        try:
            while True:
                try:
                    self._run_page(self.dialogue.page())
                except PageChanged:
                    continue
        except ExitLineMode:
            return self._exit_action

    def _run_page(self, page: Page) -> None:
        """Print one page and prompt for each of its fields."""
        self._print("", f"=== {page.title} ===", *page.lines)
        if page.warning:
            self._print(*page.warning.splitlines())
        if page.name in ("installing", "looking", "leaving"):
            self._follow_log(page)
        for name in [field.name for field in page.fields]:
            # Every input rebuilds the page, so fetch the field's current version.
            field = next((x for x in self.dialogue.page().fields if x.name == name), None)
            if field:
                self._ask(page, field)
        self._prompt_navigation(page)

    def _follow_log(self, page: Page) -> None:
        while True:
            log = self.dialogue.view.progress.log
            self._print(*log[min(self._printed_lines, len(log)) :])
            self._printed_lines = len(log)
            self._wait(page)

    def _ask(self, page: Page, field: Field) -> None:
        match field:
            case TextField():
                self._ask_text(page, field)
            case SingleChoice():
                self._ask_choice(page, field)
            case MultiChoice():
                self._ask_many(page, field)
            case PreformattedText():
                self._print(*field.lines)
            case ProgressBar():
                self._print(f"{int(100 * field.done)} %")
            case Button():
                if self._read(page, f"{field.label}? [y/N] ").lower() in ("y", "j"):
                    self._apply(page, field.press)

    def _ask_text(self, page: Page, field: TextField) -> None:
        shown = "" if field.secret else f" [{field.value}]"
        while True:
            with without_echo() if field.secret else nullcontext():
                typed = self._read(page, f"{field.label}{shown}: ")
            if not typed:
                return
            self._apply(page, field.change("" if typed == "-" else typed))
            if not (problem := self._problem(field.name)):
                return
            self._print(f"! {problem}")

    def _ask_choice(self, page: Page, field: SingleChoice) -> None:
        values = [option.value for option in field.options]
        if len(values) <= MAX_LISTED_OPTIONS:
            self._print(*(f"  {n}. {x.label}" for n, x in enumerate(field.options, 1)))
        shown = str(values.index(field.value) + 1) if field.value in values else field.value
        shown = shown if len(values) <= MAX_LISTED_OPTIONS else field.value
        while typed := self._read(page, f"{field.label} [{shown}]: "):
            value = _parse_option(typed, values)
            if value is not None:
                self._apply(page, field.change(value))
                return
            self._print(f"! {_('enter a number or a value from the list')}")

    def _ask_many(self, page: Page, field: MultiChoice) -> None:
        values = [option.value for option in field.options]
        for number, option in enumerate(field.options, 1):
            mark = "x" if option.value in field.values else " "
            self._print(
                f"  {number}. [{mark}] {option.label}", *([option.note] * bool(option.note))
            )
        while typed := self._read(page, f"{field.label} ({_('numbers')}): "):
            chosen = [_parse_option(word, values) for word in typed.replace(",", " ").split()]
            if None not in chosen:
                self._apply(page, field.change(tuple(x for x in chosen if x is not None)))
                return
            self._print(f"! {_('enter numbers from the list')}")

    def _prompt_navigation(self, page: Page) -> None:
        """Prompt for the next page, the previous page, or a repeat of this one."""
        page = self.dialogue.page()
        if page.blocked:
            self._print(f"! {page.blocked}")
        keys = [_("r repeat"), _("? help"), _("m menu")]
        keys = [
            *([_("Enter next")] if page.next else []),
            *([_("b back")] if page.back else []),
            *keys,
        ]
        match self._read(page, f"({', '.join(keys)}) ").lower():
            case "" if page.next and not page.blocked:
                self.dialogue.apply(page.next)
            case "?":
                self._print(page.help)
        raise PageChanged

    def _read(self, page: Page, prompt: str) -> str:
        """Read one line. The commands b, m, r and ? work at every prompt."""
        while True:
            self._write(prompt)
            while b"\n" not in self._typed:
                self._wait(page)
            line, _end, self._typed = self._typed.partition(b"\n")
            typed = line.decode(errors="replace").strip()
            if typed == "?":
                self._print(page.help)
            elif typed == "b" and page.back:
                self.dialogue.apply(page.back)
                raise PageChanged
            elif typed == "m":
                self.dialogue.apply((GoToPage("menu"),))
                raise PageChanged
            elif typed == "r":
                raise PageChanged
            else:
                return typed

    def _apply(self, page: Page, effects: Effects) -> None:
        """Apply the effects of an input, and wait until the engine has validated it."""
        self.dialogue.apply(effects)
        while not self.dialogue.judged:
            self._wait(None)
        if self.dialogue.error:
            self._print(f"! {self.dialogue.error}")
        if self.dialogue.page().name != page.name:
            raise PageChanged

    def _wait(self, page: Page | None) -> None:
        """Wait for input or an engine message.

        Raises PageChanged if `page` is no longer current.
        """
        sources = [sys.stdin, self._connection]
        ready, _w, _x = select.select(sources, [], [], POLL_SECONDS)
        if self._connection in ready:
            for line in self._connection.receive():
                self.dialogue.receive(line)
            if self._connection.ended:
                raise ExitLineMode
        if sys.stdin in ready:
            data = os.read(sys.stdin.fileno(), CHUNK_BYTES)
            if not data:
                raise ExitLineMode
            self._typed += data.replace(b"\r", b"\n")
        if page and self.dialogue.page().name != page.name:
            raise PageChanged

    def _problem(self, name: str) -> str:
        field = next((x for x in self.dialogue.page().fields if x.name == name), None)
        return getattr(field, "problem", "") if field else ""

    def _do(self, action: FrontEndOnlyAction) -> None:
        if action.what == "show-log":
            self._print(*self.dialogue.view.progress.log)
        else:
            self._exit_action = action
            raise ExitLineMode

    def _print(self, *lines: str) -> None:
        self._write("".join(f"{line}\n" for line in lines))

    def _write(self, text: str) -> None:
        sys.stdout.write(text)
        sys.stdout.flush()


def _parse_option(typed: str, values: Sequence[str]) -> str | None:
    """Return the value that the user selected by number or by name, or None."""
    if typed.isdigit() and 1 <= int(typed) <= len(values):
        return values[int(typed) - 1]
    return typed if typed in values else None
