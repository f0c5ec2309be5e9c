"""Popups over a page: an option list and a text viewer."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import urwid

from installer.ui.i18n import _
from installer.ui.page import Effects, SingleChoice
from installer.ui.view import PageContext
from installer.ui.widgets import PressableLine, SelectableLine

WIDTH, MARGIN = 70, 4


class ListPopup:
    """The options of a choice field. Typing filters the list."""

    def __init__(self, field: SingleChoice, chosen: Callable[[Effects], None]) -> None:
        self._field = field
        self._chosen = chosen
        self._search = urwid.Edit(f"{_('Search')}: ")
        self._walker = urwid.SimpleFocusListWalker([])
        self._list = _TypedList(self._walker, self._search)
        urwid.connect_signal(self._search, "postchange", lambda _edit, _old: self._fill())
        self._fill()

    def _fill(self) -> None:
        query = self._search.edit_text.lower()
        options = [x for x in self._field.options if query in f"{x.value} {x.label}".lower()]
        rows = [
            urwid.AttrMap(PressableLine(x.label, self._press(x.value)), "popup", "focus")
            for x in options
        ]
        nothing = urwid.AttrMap(urwid.Text(_("No matches.")), "popup")
        self._walker[:] = rows or [nothing]
        if options and not query:
            values = [x.value for x in options]
            self._walker.set_focus(
                values.index(self._field.value) if self._field.value in values else 0
            )

    def _press(self, value: str) -> Callable[[], None]:
        return lambda: self._chosen(self._field.change(value))

    def refresh(self, _log: Sequence[str]) -> None:
        """Do nothing, because an option list does not show the log."""

    def over(self, below: urwid.Widget, view: PageContext) -> urwid.Widget:
        """Return the list as an overlay on a page."""
        frame = urwid.Frame(self._list, header=urwid.AttrMap(self._search, "popup"))
        rows = min(len(self._field.options) + 3, view.height - MARGIN)
        columns = min(WIDTH, view.width - MARGIN)
        return _overlay(frame, self._field.label, below, (columns, rows), view.ascii)


class _TypedList(urwid.ListBox):  # type: ignore[misc]
    """A list that forwards typed characters to the search field."""

    def __init__(self, walker: urwid.ListWalker, search: urwid.Edit) -> None:
        super().__init__(walker)
        self._search = search

    def keypress(self, size: tuple[int, int], key: str) -> str | None:
        # The space bar selects an option, unless a search is being typed.
        typed = len(key) == 1 and (key != " " or self._search.edit_text)
        if typed or key == "backspace":
            self._search.keypress((WIDTH,), key)
            return None
        unhandled: str | None = super().keypress(size, key)
        return unhandled


class TextPopup:
    """A text viewer that Esc closes. With `log`, it follows the installer's log."""

    def __init__(self, text: str, title: str, *, log: bool = False) -> None:
        self._title = title
        self._log = log
        self._length = 0
        self._walker = urwid.SimpleFocusListWalker([])
        self._show(text.splitlines())

    def _show(self, lines: Sequence[str]) -> None:
        self._length = len(lines)
        self._walker[:] = [urwid.AttrMap(SelectableLine(line), "popup") for line in lines or [""]]
        if self._log:
            self._walker.set_focus(len(self._walker) - 1)

    def refresh(self, log: Sequence[str]) -> None:
        """Show new log lines, if this popup shows the log."""
        if self._log and len(log) != self._length:
            self._show(log)

    def over(self, below: urwid.Widget, view: PageContext) -> urwid.Widget:
        """Return the text as an overlay on a page."""
        columns = view.width - 2 if self._log else min(WIDTH, view.width - MARGIN)
        needed = sum(x.base_widget.rows((columns - 2,)) for x in self._walker) + 2
        rows = view.height - 3 if self._log else min(needed, view.height - MARGIN)
        box, title = urwid.ListBox(self._walker), f"{self._title} ({_('Esc closes')})"
        return _overlay(box, title, below, (columns, rows), view.ascii)


def _overlay(
    box: urwid.Widget, title: str, below: urwid.Widget, size: tuple[int, int], ascii: bool
) -> urwid.Widget:
    columns, rows = size
    framed = urwid.AttrMap(urwid.LineBox(box, title, **border_characters(ascii)), "popup")
    return urwid.Overlay(framed, below, "center", columns, "middle", max(rows, 5))


def border_characters(ascii: bool) -> dict[str, str]:
    """Return urwid's border arguments: ASCII for terminals that may lack box characters."""
    if not ascii:
        return {}
    corners = dict.fromkeys(("tlcorner", "trcorner", "blcorner", "brcorner"), "+")
    return {**corners, "tline": "-", "bline": "-", "lline": "|", "rline": "|"}
