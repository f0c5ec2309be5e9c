"""The data model of a page: its text, its fields and the effects of its keys.

Pages are rebuilt from the state after every change. urwid and the line mode render the same pages.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal

from installer.session.protocol import Command


@dataclass(frozen=True)
class GoToPage:
    """Show another page."""

    page: str


@dataclass(frozen=True)
class SetFrontEndOnlyValue:
    """Store a value in this front end only, such as a password that is not yet confirmed."""

    name: str
    value: str


@dataclass(frozen=True)
class FrontEndOnlyAction:
    """An action that the front end performs without the engine."""

    what: Literal["shell", "show-log"]


Effect = Command | GoToPage | SetFrontEndOnlyValue | FrontEndOnlyAction
Effects = Sequence[Effect]


@dataclass(frozen=True)
class Option:
    """A selectable value and its label. `note` is shown on an extra line."""

    value: str
    label: str
    note: str = ""


@dataclass(frozen=True)
class TextField:
    """A text input field. `normal` converts typed text to the form that the state returns."""

    name: str
    label: str
    value: str
    change: Callable[[str], Effects]
    problem: str = ""
    secret: bool = False
    normal: Callable[[str], str] = str.strip


@dataclass(frozen=True)
class SingleChoice:
    """A field for selecting one option."""

    name: str
    label: str
    value: str
    options: tuple[Option, ...]
    change: Callable[[str], Effects]
    problem: str = ""


@dataclass(frozen=True)
class MultiChoice:
    """A field for selecting any number of options."""

    name: str
    label: str
    values: tuple[str, ...]
    options: tuple[Option, ...]
    change: Callable[[tuple[str, ...]], Effects]
    problem: str = ""


@dataclass(frozen=True)
class Button:
    """A button. `press` lists its effects."""

    name: str
    label: str
    press: Effects


@dataclass(frozen=True)
class PreformattedText:
    """Preformatted lines. They can be scrolled if `long` is set."""

    name: str
    lines: tuple[str, ...]
    long: bool = False


@dataclass(frozen=True)
class ProgressBar:
    """A progress bar. `done` ranges from 0 to 1."""

    name: str
    done: float


Field = TextField | SingleChoice | MultiChoice | Button | PreformattedText | ProgressBar


@dataclass(frozen=True)
class Page:
    """One page of the installer.

    Attributes:
        lines: The paragraphs above the fields.
        warning: A highlighted paragraph.
        next: The effects of the Next key. Empty if there is no next page.
        back: The effects of the Back key. Empty if there is no previous page.
        blocked: Why the user cannot continue yet.
    """

    name: str
    title: str
    help: str
    lines: tuple[str, ...] = ()
    warning: str = ""
    fields: tuple[Field, ...] = ()
    next: Effects = ()
    next_label: str = ""
    back: Effects = ()
    blocked: str = ""
