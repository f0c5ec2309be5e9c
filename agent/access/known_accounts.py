"""The accounts that the web UI offers for a grant, and the grantees that this node lacks."""

from __future__ import annotations

import grp
import pwd
from collections.abc import Callable
from contextlib import suppress

from agent.access.rights import read_rights
from agent.core.caller import Role
from agent.core.model import LenientModel
from agent.core.operation import Request, operation

# The IDs below are those of system accounts, and the one above is nobody's.
ORDINARY_IDS = range(1000, 65534)


class KnownAccounts(LenientModel):
    """The ordinary users and groups. A directory's accounts cannot be listed, but are known."""

    users: tuple[str, ...]
    groups: tuple[str, ...]
    unknown_users: tuple[str, ...]
    unknown_groups: tuple[str, ...]


def spell_user(name: str) -> str:
    """Return a user's name as the node has it. Those of Active Directory are lower-case."""
    with suppress(KeyError, ValueError):
        return pwd.getpwnam(name).pw_name
    return name


def is_known(name: str, look_up: Callable[[str], object]) -> bool:
    """Return whether `pwd.getpwnam` or `grp.getgrnam` finds a name."""
    try:
        look_up(name)
    except KeyError:
        return False
    return True


@operation("acl.accounts", role=Role.VIEWER, changes=False)
def list_accounts(_request: Request) -> KnownAccounts:
    """List this node's accounts."""
    grants = read_rights().config.grants
    users = sorted({each.user for each in grants if each.user})
    groups = sorted({each.group for each in grants if each.group})
    return KnownAccounts(
        users=tuple(sorted(x.pw_name for x in pwd.getpwall() if x.pw_uid in ORDINARY_IDS)),
        groups=tuple(sorted(x.gr_name for x in grp.getgrall() if x.gr_gid in ORDINARY_IDS)),
        unknown_users=tuple(x for x in users if not is_known(x, pwd.getpwnam)),
        unknown_groups=tuple(x for x in groups if not is_known(x, grp.getgrnam)),
    )
