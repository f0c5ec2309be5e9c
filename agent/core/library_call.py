"""Command lines whose work a library does in this process, which saves starting a program."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Self


class LibraryError(Exception):
    """A library has refused a call. The text takes the place of the program's standard error."""


class LibraryCall(tuple[str, ...]):
    """A command line, and a function with the same effect that `process.run` calls instead.

    Dry runs and errors show the command line, and tests inject faults as for any program. The
    function returns what the program would print, or raises OSError or LibraryError. It can be
    neither interrupted nor timed out, so long work stays with programs.
    """

    function: Callable[[], str | None]

    def __new__(cls, argv: Sequence[str | Path], function: Callable[[], str | None]) -> Self:
        """Use the result wherever a whole command line is accepted. Its words lack the function."""
        made = super().__new__(cls, map(str, argv))
        made.function = function
        return made


def convert_to_words(argv: Sequence[str | Path]) -> tuple[str, ...]:
    """Return a command line as strings. A library call keeps its function."""
    return argv if isinstance(argv, LibraryCall) else tuple(map(str, argv))


def gather_words(arguments: Sequence[str | Path | tuple[str, ...]]) -> tuple[str, ...]:
    """Return the command line that a function has received: as words, or whole as one argument."""
    if len(arguments) == 1 and isinstance(arguments[0], tuple):
        return arguments[0]
    return tuple(map(str, arguments))
