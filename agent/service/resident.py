"""The main process of the node's service. It has everything imported, and only forks.

Its children are the HTTP server, a worker for each command, and the runs of the reconcilers. It
never reads a key or a request itself, because its copies also run other users' commands.
"""

from __future__ import annotations

import os
import select
import signal
import socket
import struct
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from systemd import daemon

from agent.core.errors import SlipwayError
from agent.core.forking import die_when_readable, start_child
from agent.core.socket_activation import take_sockets
from agent.service.command_worker import serve_command
from agent.service.launcher import thin_client
from agent.service.preloading import preload
from agent.service.reconcile.catalogue import RECONCILERS
from agent.service.reconcile.scheduler import Scheduler
from agent.service.server import serve_operations

# Further commands of a user other than root run in their own processes.
WORKERS_PER_USER = 64


class CommandSocket:
    """Forks a worker for each thin client.

    systemd does not hold this socket, so that a client learns at once that the service is down.
    """

    def __init__(self, path: Path, version: tuple[int, int], main: Callable[[], int]) -> None:
        self._version, self._main, self._users = version, main, dict[int, int]()
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        path.unlink(missing_ok=True)
        self.listener.bind(str(path))
        path.chmod(0o666)
        self.listener.listen()

    def accept(self) -> None:
        """Serve one client. If that fails, it runs its command itself."""
        with suppress(OSError), self.listener.accept()[0] as connection:
            peer = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
            pid, uid, _ = struct.unpack("iII", peer)
            if not uid or Counter(self._users.values())[uid] < WORKERS_PER_USER:
                work = partial(serve_command, connection, pid, uid, self._version, self._main)
                self._users[start_child(work, keep=[connection.fileno()])] = uid

    def note_exit(self, pid: int) -> None:
        """Forget a worker."""
        self._users.pop(pid, None)


def run_service(main: Callable[[], int]) -> None:
    """Serve until the process is terminated. Raises SlipwayError. `main` runs a command."""
    sockets, version = take_sockets("slipway-api.service"), thin_client.read_version()
    preload()
    server = _start_server(sockets)
    commands = CommandSocket(Path(thin_client.SOCKET), version, main)
    scheduler, signals = Scheduler(RECONCILERS), _listen_for_signals()
    daemon.notify("READY=1", unset_environment=True)
    try:
        while True:
            sources = (signals, commands.listener, scheduler)
            ready = select.select(sources, (), (), scheduler.run_due())[0]
            if signals in ready and signal.SIGTERM in os.read(signals, 4096):
                return
            if commands.listener in ready:
                commands.accept()
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                if ended[0] == server:
                    raise SlipwayError("the server for operations has ended")
                commands.note_exit(ended[0])
                scheduler.note_exit(ended[0], os.waitstatus_to_exitcode(ended[1]))
    finally:
        commands.listener.close()
        scheduler.stop()
        with suppress(ProcessLookupError):
            os.kill(server, signal.SIGTERM)
            os.waitpid(server, 0)


def _start_server(sockets: list[socket.socket]) -> int:
    """The server must not keep its ports if this process is killed, so it watches a pipe."""
    watched, _ = os.pipe()

    def serve() -> None:
        die_when_readable(watched)
        serve_operations(sockets)

    pid = start_child(serve, keep=[watched, *(each.fileno() for each in sockets)])
    for each in sockets:
        each.close()
    return pid


def _listen_for_signals() -> int:
    """Return a pipe that receives the number of each signal."""
    reading, writing = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    signal.set_wakeup_fd(writing, warn_on_full_buffer=False)
    for number in (signal.SIGTERM, signal.SIGCHLD):
        signal.signal(number, lambda *_: None)
    return reading
