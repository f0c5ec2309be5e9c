"""Write text to every kernel console: the screen and the serial consoles."""

from __future__ import annotations

import os
import time
from collections.abc import Collection
from pathlib import Path

ACTIVE = Path("/sys/class/tty/console/active")
DEVICES = Path("/dev")
BUSY_SECONDS = 2.0


class MultiConsoleWriter:
    """A writer for all consoles. It skips one that fails, and waits only once for a busy one.

    A console is busy while another program, such as a login prompt, writes to it. An unconnected
    serial port may be busy indefinitely, and must not block the writer.
    """

    def __init__(self, active: Path, devices: Path) -> None:
        """`active` is the kernel's list of consoles; `devices` is the directory of their nodes."""
        self._active = active
        self._devices = devices
        self._stuck: set[str] = set()

    def write(self, text: str, *, omit: Collection[str] = ()) -> None:
        """Write one or more lines to every console, except those named in `omit`."""
        data = f"{text}\n".replace("\n", "\r\n").encode()
        for name in self._names():
            if name in omit:
                continue
            try:
                written = self._write(name, data)
            except OSError:
                continue
            if written:
                self._stuck.discard(name)
            else:
                self._stuck.add(name)

    def _names(self) -> list[str]:
        try:
            return self._active.read_text().split()
        except OSError:
            return []

    def _write(self, name: str, data: bytes) -> bool:
        console = os.open(self._devices / name, os.O_WRONLY | os.O_NOCTTY | os.O_NONBLOCK)
        try:
            return _write_all(console, data, 0.0 if name in self._stuck else BUSY_SECONDS)
        finally:
            os.close(console)


def _write_all(console: int, data: bytes, seconds: float) -> bool:
    """Return whether the console accepted all of the data before the timeout."""
    end = time.monotonic() + seconds
    while data:
        try:
            data = data[os.write(console, data) :]
        except BlockingIOError:
            if time.monotonic() >= end:
                return False
            time.sleep(0.01)
    return True
