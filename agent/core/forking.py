"""Child processes that run Python code. Only a process without threads may start them."""

from __future__ import annotations

import fcntl
import gc
import os
import select
import signal
import traceback
from collections.abc import Callable, Collection


def start_child(work: Callable[[], int | None], keep: Collection[int] = ()) -> int:
    """Run `work` in a new session, and return the process's ID. The result is its exit status.

    The child closes all files but the standard streams and those in `keep`.
    """
    if pid := os.fork():
        return pid
    status: int | None = 1
    try:
        os.setsid()
        # The garbage collector would copy shared pages, and close reused file descriptors.
        gc.freeze()
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        # Inherited sockets would keep the connections of other clients open.
        kept = [2, *sorted(keep), os.sysconf("SC_OPEN_MAX")]
        for first, end in zip(kept, kept[1:]):
            os.closerange(first + 1, end)
        status = work()
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(status or 0)


def signal_when_readable(descriptor: int, number: int | None) -> None:
    """Have the kernel signal this process when a pipe or socket gets data or is closed.

    None ends that.
    """
    fcntl.fcntl(descriptor, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(descriptor, fcntl.F_SETSIG, number or 0)
    flags = fcntl.fcntl(descriptor, fcntl.F_GETFL) & ~os.O_ASYNC
    fcntl.fcntl(descriptor, fcntl.F_SETFL, flags | (os.O_ASYNC if number else 0))


def die_when_readable(descriptor: int, *, whole_group: bool = False) -> None:
    """Have this process killed as soon as a pipe or socket has data or is closed."""
    signal_when_readable(descriptor, signal.SIGKILL)
    victim = -os.getpgrp() if whole_group else os.getpid()
    fcntl.fcntl(descriptor, fcntl.F_SETOWN, victim)
    # The kernel does not signal what has already happened.
    readable = select.poll()
    readable.register(descriptor, select.POLLIN)
    if readable.poll(0):
        os.kill(victim, signal.SIGKILL)
