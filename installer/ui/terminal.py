"""Detect the name, size and capabilities of a front end's terminal."""

from __future__ import annotations

import os
import re
import sys
import termios
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from agent.core.consoles import ACTIVE

# The default size for a terminal that reports none. A new serial console reports 0 by 0.
DEFAULT_COLUMNS, DEFAULT_ROWS = 80, 24
VIRTUAL_TERMINAL_PATTERN = re.compile(r"tty\d+")
# These terminal types cannot move the cursor.
DUMB_TERMINAL_TYPES = frozenset({"", "dumb", "unknown", "network", "dialup"})


@dataclass(frozen=True)
class Terminal:
    """The terminal that a front end runs on.

    Attributes:
        name: Identifies the terminal to other users.
        console: The device name, if the terminal is a kernel console.
        ascii: The terminal may lack box-drawing characters.
        plain: The terminal needs the line mode.
    """

    name: str
    console: str = ""
    columns: int = DEFAULT_COLUMNS
    rows: int = DEFAULT_ROWS
    ascii: bool = False
    plain: bool = False


def detect_terminal() -> Terminal:
    """Detect the terminal on standard input. Set a default size if it has none."""
    if not sys.stdin.isatty():
        return Terminal("ssh" if "SSH_CONNECTION" in os.environ else "pipe", plain=True)
    descriptor = sys.stdin.fileno()
    rows, columns = termios.tcgetwinsize(descriptor)
    if not rows or not columns:
        rows, columns = DEFAULT_ROWS, DEFAULT_COLUMNS
        termios.tcsetwinsize(descriptor, (rows, columns))
    name = os.ttyname(descriptor).removeprefix("/dev/")
    if "SSH_CONNECTION" in os.environ:
        client = os.environ["SSH_CONNECTION"].split()[0]
        return Terminal(f"SSH {client}", "", columns, rows, False, _is_plain())
    # A virtual terminal's font has box-drawing characters. A serial terminal's may not.
    ascii = not VIRTUAL_TERMINAL_PATTERN.fullmatch(name) and not name.startswith("pts/")
    console = name if name in read_kernel_consoles() else ""
    return Terminal(name, console, columns, rows, ascii, _is_plain())


def read_kernel_consoles(active: Path = ACTIVE) -> frozenset[str]:
    """List the kernel's consoles. tty0 is reported as tty1, the first virtual terminal."""
    try:
        names = active.read_text().split()
    except OSError:
        return frozenset()
    return frozenset("tty1" if name == "tty0" else name for name in names)


@contextmanager
def without_echo() -> Iterator[None]:
    """Hide what the user types during the block, except for the newline."""
    if not sys.stdin.isatty():
        yield
        return
    original = termios.tcgetattr(sys.stdin)
    input_flags, output_flags, control_flags, local_flags, *rest = original
    local_flags = local_flags & ~termios.ECHO | termios.ECHONL
    hidden = [input_flags, output_flags, control_flags, local_flags, *rest]
    termios.tcsetattr(sys.stdin, termios.TCSANOW, hidden)
    try:
        yield
    finally:
        # This fails if the terminal has been disconnected.
        with suppress(termios.error):
            termios.tcsetattr(sys.stdin, termios.TCSANOW, original)


def _is_plain() -> bool:
    return os.environ.get("TERM", "") in DUMB_TERMINAL_TYPES
