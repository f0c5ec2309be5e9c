"""The caller on whose behalf this process works: a name for the audit log, and a role."""

from __future__ import annotations

import os
import pwd
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from enum import IntEnum
from pathlib import Path

# The kernel keeps the login user across sudo. Services have none.
LOGIN_UID = Path("/proc/self/loginuid")
NO_LOGIN_UID = 2**32 - 1
CGROUP = Path("/proc/self/cgroup")
# These units run Slipway's own periodic work and hooks, which the journal covers.
INTERNAL_UNITS = re.compile(r"slipway-(?!first-boot)|pacemaker|libvirtd|lxc|apt-daily")


class Role(IntEnum):
    """What a caller may do. Each role includes the lower ones.

    ROOT is root's own process on the node. The node's service never grants it.
    """

    ANYONE = 0
    VIEWER = 1
    OPERATOR = 2
    ADMINISTRATOR = 3
    ROOT = 4


@dataclass(frozen=True)
class Caller:
    """Who has requested an operation.

    Attributes:
        name: The user or the site's service; empty for Slipway's own units and hooks.
        role: The role on the whole cluster.
        command: The command line, without secrets. Only root's is trusted and kept.
        origin: The member that forwarded the request; empty for a local one.
        token: The name of the user's API token with which the request was authenticated, if any.
        scoped_role: The highest role that the caller has on a pool or a guest.
        grantees: The user and the groups whose grants apply; see agent.access.
        is_delegated: `role` is raised for one operation, which a grant has permitted.
    """

    name: str
    role: Role
    command: str = ""
    origin: str = ""
    token: str = ""
    scoped_role: Role = Role.ANYONE
    grantees: tuple[str, ...] = ()
    is_delegated: bool = False

    @property
    def highest_role(self) -> Role:
        """The highest role that the caller has anywhere."""
        return max(self.role, self.scoped_role)

    @property
    def is_limited(self) -> bool:
        """Whether the caller has roles only on pools or guests, and so sees only those guests."""
        return self.role is Role.ANYONE and self.scoped_role > Role.ANYONE


_current: ContextVar[Caller | None] = ContextVar("caller", default=None)
# In a worker of the node's service, this is the directory of its client in /proc.
CLIENT: list[Path] = []


@contextmanager
def acting_as(caller: Caller) -> Iterator[None]:
    """Make every operation that the block calls run on behalf of this caller."""
    before = _current.set(caller)
    try:
        yield
    finally:
        _current.reset(before)


def current_caller() -> Caller:
    """Return the caller of the running operation, or else the owner of this process."""
    return _current.get() or identify_process()


def identify_process(command: str = "") -> Caller:
    """Identify the owner of this process. The node's service determines other users' roles."""
    if os.geteuid() != 0:
        return Caller(find_user_name(os.geteuid()), Role.ANYONE)
    unit = _read_unit()
    fallback = "" if INTERNAL_UNITS.match(unit) else unit or "root"
    return Caller(read_login_user(_locate(LOGIN_UID)) or fallback, Role.ROOT, command)


def read_login_user(login: Path = LOGIN_UID) -> str:
    """Return the name of the user who logged in, or "" in a service."""
    try:
        uid = int(login.read_text())
    except (OSError, ValueError):
        return ""
    return "" if uid == NO_LOGIN_UID else find_user_name(uid)


def find_user_name(uid: int) -> str:
    """Return a user's name, or the number if it has none."""
    with suppress(KeyError):
        return pwd.getpwuid(uid).pw_name
    return str(uid)


def _locate(own: Path) -> Path:
    return CLIENT[0] / own.name if CLIENT else own


def _read_unit() -> str:
    with suppress(OSError):
        if unit := re.search(r"/([^/\n]+\.service)$", _locate(CGROUP).read_text(), re.MULTILINE):
            return unit[1]
    return ""
