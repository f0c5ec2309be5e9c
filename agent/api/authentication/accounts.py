"""Whether an account may still use a ticket or a token. A check may wait for the directory."""

from __future__ import annotations

import grp
import os
import pwd
import re
import time
from contextlib import suppress
from pathlib import Path

from agent.access.sign_in.plan import SSSD_CONF_PATH
from agent.access.withdrawal.local_accounts import read_local_accounts
from agent.core.file_cache import cached_until_changed

SSSD_CONF = Path(SSSD_CONF_PATH)
NO_LOGIN_SHELLS = ("nologin", "false")


def find_account(name: str) -> pwd.struct_passwd | None:
    """Return an account of the node or the directory, with the spelling that PAM uses."""
    with suppress(KeyError, ValueError):
        return pwd.getpwnam(name)
    return None


def find_obstacle(name: str, *, with_password: bool) -> str:
    """Return the reason why the account may not use the API on this node, or "".

    A token needs neither a password nor a login shell.
    """
    account = find_account(name)
    if account is None:
        return "the account does not exist on this node"
    if with_password and os.path.basename(account.pw_shell) in NO_LOGIN_SHELLS:
        return "the account has no login shell"
    local = read_local_accounts().get(account.pw_name)
    if local is None:
        return "" if _is_admitted(account) else "the account is in no group that may log in"
    if local.is_expired(time.time()):
        return "the account has expired"
    if local.is_locked or (with_password and not local.password):
        return "the account's password is locked"
    return ""


def is_local(name: str) -> bool:
    """Return whether the account is one of this node, without asking the directory."""
    return name in read_local_accounts()


def read_expiry(name: str) -> int:
    """Return the time at which a local account expires, or 0."""
    local = read_local_accounts().get(name)
    return (local.expires or 0) if local else 0


def _is_admitted(account: pwd.struct_passwd) -> bool:
    """Apply sssd's rule, which PAM applies only at a login."""
    admitted = _read_admitted_groups(SSSD_CONF)
    own = os.getgrouplist(account.pw_name, account.pw_gid)
    for group in admitted:
        with suppress(KeyError):
            if grp.getgrnam(group).gr_gid in own:
                return True
    return not admitted


@cached_until_changed
def _read_admitted_groups(conf: Path) -> tuple[str, ...]:
    text = conf.read_text(errors="replace") if conf.exists() else ""
    found = re.search(r"^simple_allow_groups *=(.*)$", text, re.MULTILINE)
    return tuple(group.strip() for group in found[1].split(",")) if found else ()
