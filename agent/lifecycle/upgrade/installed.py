"""This node's packages: their versions, dpkg's locks, and kernels that are no longer needed."""

from __future__ import annotations

import fnmatch
import platform
import re
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path

from agent.core.errors import CommandFailed
from agent.core.lock import file_lock
from agent.core.process import ProcessResult, run
from agent.core.wait import Backoff, retry_with_backoff
from agent.node.boot.kernels import newest_first

# apt's daily jobs, among them the unattended security updates, hold it while they run.
DAILY_LOCK = Path("/var/lib/apt/daily_lock")
LOCKED = re.compile(r"Could not get lock|lock was locked by")
LOCK_TRIES = Backoff(first=0.5, longest=10, total=900)
KERNEL = "linux-image-"


class PackagesLocked(CommandFailed):
    """Another program is using apt or dpkg."""


def pause_apt_daily_jobs() -> AbstractContextManager[None]:
    """Wait for apt's daily jobs to end, and have new ones wait while the context lasts."""
    return file_lock(DAILY_LOCK)


def run_after_dpkg_lock_wait(argv: Sequence[str]) -> ProcessResult:
    """Run apt or dpkg as soon as no other program holds their locks. Raises CommandFailed."""

    def attempt() -> ProcessResult:
        try:
            return run(argv)
        except CommandFailed as error:
            if LOCKED.search(error.output):
                raise PackagesLocked(error.argv, error.status, error.output) from None
            raise

    return retry_with_backoff(attempt, PackagesLocked, lambda _error, _seconds: None, LOCK_TRIES)


def read_versions(pattern: str) -> dict[str, str]:
    """Return the versions of the matching packages that are installed and configured."""
    columns = "--showformat=${db:Status-Status} ${Package} ${Version}\n"
    lines = run(["dpkg-query", "--show", columns, pattern], check=False).stdout.splitlines()
    return {words[1]: words[2] for words in map(str.split, lines) if words[0] == "installed"}


def is_older(version: str, other: str) -> bool:
    """Compare two package versions as dpkg does."""
    return run(["dpkg", "--compare-versions", version, "lt", other], check=False).status == 0


def select_old_kernels(kernels: Sequence[str], running: str) -> Sequence[str]:
    """Return those older than the running one and its predecessor. kernels: the newest first."""
    return kernels[kernels.index(running) + 2 :] if running in kernels else ()


def remove_old_kernels() -> None:
    """Remove old kernels, and with them their OpenZFS modules. Raises CommandFailed."""
    present = read_versions("linux-*")
    images = fnmatch.filter(present, f"{KERNEL}[0-9]*")
    kernels = newest_first([name.removeprefix(KERNEL) for name in images])
    if old := select_old_kernels(kernels, platform.release()):
        # The kernels in Debian's backports have their files in further packages.
        parts = ("image", "base", "binary", "modules")
        names = (f"linux-{part}-{version}" for version in old for part in parts)
        run_after_dpkg_lock_wait(["apt-get", "--yes", "purge", *(x for x in names if x in present)])
