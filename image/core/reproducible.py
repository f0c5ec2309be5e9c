"""Keep the build host's clock, name and file modes out of the build's results."""

from __future__ import annotations

import os
import socket
import stat
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from agent.core.process import export_variable

# Packages record the host's name while they are installed. This one resolves without DNS.
HOST_NAME = "localhost"


@contextmanager
def fix_environment(epoch: int) -> Iterator[None]:
    """Have this thread's programs use `epoch` as the date, and write no later file times."""
    with export_variable("SOURCE_DATE_EPOCH", str(epoch)), export_variable("PYTHONHASHSEED", "0"):
        yield


def hide_host_name() -> None:
    """Give this thread and its programs a fixed host name. The host keeps its own."""
    os.unshare(os.CLONE_NEWUTS)
    socket.sethostname(HOST_NAME)


def normalize_files(paths: Iterable[Path]) -> None:
    """Remove the traces of a checkout from copies of its files: their age, and its umask.

    The files get the current time, which the programs that pack them reduce to the epoch.
    """
    for path in paths:
        os.utime(path, follow_symlinks=False)
        if not path.is_symlink():
            setgid = stat.S_ISGID if path.is_dir() else 0
            path.chmod(path.stat().st_mode & ~(stat.S_IWGRP | stat.S_IWOTH | setgid))
