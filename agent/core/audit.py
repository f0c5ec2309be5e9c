"""The audit log: every `slipway` command that changes something, whether or not it succeeds."""

from __future__ import annotations

import itertools
import pwd
import re
import shlex
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from agent.core import event_log
from agent.core.urls import mask_credentials

# The kernel keeps the login user across sudo. Services have none.
LOGIN_UID = Path("/proc/self/loginuid")
NO_LOGIN_UID = 2**32 - 1
CGROUP = Path("/proc/self/cgroup")
# These units run Slipway's own periodic work and hooks, which the journal covers.
INTERNAL_UNITS = re.compile(r"slipway-(?!first-boot)|pacemaker|libvirtd|lxc|apt-daily")
# Every command that is not listed here is recorded.
READ_ONLY = (
    "alerts show",
    "alerts test",
    "backup list",
    "backup status",
    "boot status",
    "cluster address show",
    "cluster processor",
    "cluster status",
    "container list",
    "events",
    "guest list",
    "guest may-start",
    "ha group list",
    "ha list",
    "kit",
    "maintenance status",
    "maintenance table",
    "overview",
    "problems",
    "replicate list",
    "status",
    "storage list",
    "template list",
    "token list",
    "upgrade check",
    "upgrade installed",
    "upgrade status",
    "upgrade tonight",
    "watch show",
)
DRY_RUN_OPTIONS = frozenset(("--dry-run", "--explain"))
MAX_ERROR_CHARACTERS = 200


def record_command(
    words: Sequence[str],
    folder: Path = event_log.FOLDER,
    login: Path = LOGIN_UID,
    *,
    error: str = "",
) -> None:
    """Record a finished command. `words` is its command line; `error` is why it failed."""
    if not is_mutating_command(words):
        return
    caller = read_login_user(login) or read_calling_unit()
    if not caller:
        return
    what = shlex.join(("slipway", *_without_secrets(words, failed=bool(error))))
    if error:
        what += f" ({error.splitlines()[0][:MAX_ERROR_CHARACTERS]})"
    text = "".join(char if char.isprintable() else "?" for char in mask_credentials(what))
    event = event_log.Event(
        time=time.time(), kind="failed" if error else "done", what=text, who=caller
    )
    # A user who cannot write the log cannot change anything either.
    with suppress(OSError):
        event_log.append_event(event, folder)


def is_mutating_command(words: Sequence[str]) -> bool:
    """Return whether a valid command line may change something."""
    paths = (path.split() for path in READ_ONLY)
    if any(list(words[: len(path)]) == path for path in paths):
        return False
    return DRY_RUN_OPTIONS.isdisjoint(itertools.takewhile(lambda word: word != "--", words))


def read_login_user(login: Path = LOGIN_UID) -> str:
    """Return the name of the user who logged in, or "" in a service."""
    try:
        uid = int(login.read_text())
    except (OSError, ValueError):
        return ""
    with suppress(KeyError):
        return "" if uid == NO_LOGIN_UID else pwd.getpwuid(uid).pw_name
    return str(uid)


def read_calling_unit() -> str:
    """Return the site's own systemd service that runs this command, or ""."""
    with suppress(OSError):
        unit = re.search(r"/([^/\n]+\.service)$", CGROUP.read_text(), re.MULTILINE)
        if unit and not INTERNAL_UNITS.match(unit[1]):
            return unit[1]
    return ""


def _without_secrets(words: Sequence[str], *, failed: bool) -> Sequence[str]:
    if words[0] == "join":
        return words[:1]
    # This command rejects a password that is given as an argument.
    return words[:3] if failed and list(words[:2]) == ["alerts", "set"] else words
