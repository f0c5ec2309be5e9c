"""Opens the consoles of this node's guests.

No byte of a session is interpreted on the node, so a console has no escape key. That is why these
use libvirt's API and lxc-attach, and not `virsh console` and lxc-console.
"""

from __future__ import annotations

import os
import socket
import subprocess
import termios
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.process import ENVIRONMENT
from agent.guest_model.hardware import list_display_types
from agent.guests.consoles.model import ConsoleRequest
from agent.guests.container.sessions import make_attach_argv
from agent.guests.vm.definition import inspect_vm
from agent.node import vm_consoles

CHUNK_BYTES = 2**16
# The browser's terminal uses UTF-8. Without a locale, a shell discards input that is not ASCII.
UTF8_LOCALE = ("--set-var", "LANG=C.UTF-8")


@dataclass(frozen=True)
class Console:
    """An open console. Its functions block, and raise OSError if the console has ended.

    Attributes:
        read: Returns the next output, or nothing at the end. Another thread may call it.
        write: Accepts input, and returns how many bytes it has taken.
        resize: Sets the numbers of rows and columns. Only a shell has them.
    """

    read: Callable[[], bytes]
    write: Callable[[bytes], int]
    resize: Callable[[int, int], None] = lambda _rows, _columns: None


def open_console(request: ConsoleRequest) -> AbstractContextManager[Console]:
    """Open a console for the duration of a block. Raises SlipwayError, OSError."""
    if request.type == "shell":
        return _open_shell(request.name)
    if request.type == "serial":
        return _open_serial_port(request.name, force=request.force)
    return _open_screen(request.name)


@contextmanager
def _open_screen(name: str) -> Iterator[Console]:
    vm = inspect_vm(name, ClusterSnapshot())
    index = list_display_types(vm.running or vm.stored).index("vnc")
    with socket.socket(fileno=vm_consoles.open_display(name, index)) as display:
        display.setblocking(True)
        yield Console(partial(display.recv, CHUNK_BYTES), display.send)


@contextmanager
def _open_serial_port(name: str, *, force: bool) -> Iterator[Console]:
    with vm_consoles.open_serial_port(name, force=force) as port:
        yield Console(partial(port.read, CHUNK_BYTES), port.write)


@contextmanager
def _open_shell(name: str) -> Iterator[Console]:
    """Run root's shell in a container.

    On a terminal, lxc-attach gives the shell a new terminal of the container, so the container gets
    no descriptor of the node. Closing this terminal hangs up both, even if this process is killed.
    """
    ours, theirs = os.openpty()

    def resize(rows: int, columns: int) -> None:
        termios.tcsetwinsize(ours, (rows, columns))

    with open(ours, "r+b", buffering=0) as terminal:
        with open(theirs, "r+b", buffering=0) as streams:
            resize(24, 80)
            shell = subprocess.Popen(
                ["setsid", "--ctty", *make_attach_argv(name, (), *UTF8_LOCALE)],
                stdin=streams,
                stdout=streams,
                stderr=streams,
                cwd="/",
                env={"PATH": ENVIRONMENT["PATH"], "TERM": "xterm-256color"},
            )
        try:
            yield Console(partial(terminal.read, CHUNK_BYTES), terminal.write, resize)
        finally:
            shell.kill()
            shell.wait()
