"""Which of this node's accounts two-factor authentication does not cover yet."""

from __future__ import annotations

import pwd
import time
from contextlib import suppress

from agent.access.identity import identify_account
from agent.access.sign_in import plan, query
from agent.access.sign_in.second_factors import files
from agent.access.withdrawal.local_accounts import read_local_accounts
from agent.core.caller import Role

KEY_TYPES = ("ssh-", "ecdsa-", "sk-")


def list_unenrolled() -> list[str]:
    """Return the local accounts that have a password, but no TOTP secret. Raises OSError."""
    usable = {name for name, x in read_local_accounts().items() if x.password and not x.is_locked}
    return sorted(usable - files.read_secrets().keys())


def lacks_required_secret(user: str) -> bool:
    """Return whether PAM rejects an account's password for want of a secret. Raises OSError."""
    with suppress(FileNotFoundError):
        feature = plan.ENROLLED_ONLY if user in read_local_accounts() else plan.TOTP
        return query.is_enabled_in_pam(feature) and user not in files.read_secrets()
    return False


def has_remote_administrator(*, without_secret_of: str = "") -> bool:
    """Return whether an administrator can use an SSH key or a TOTP secret. Raises OSError."""
    local, now = read_local_accounts(), time.time()
    expired = {name for name, each in local.items() if each.is_expired(now)}
    keys_only = {name for name, each in local.items() if each.is_locked or not each.password}
    enrolled = files.read_secrets().keys() - keys_only - {without_secret_of}
    names = (*filter(_has_ssh_key, local), *enrolled)
    return any(identify_account(x).role >= Role.ADMINISTRATOR for x in names if x not in expired)


def _has_ssh_key(user: str) -> bool:
    """A key with options may be limited to one command, and does not count."""
    with suppress(KeyError, OSError):
        path = query.locate(pwd.getpwnam(user).pw_dir) / ".ssh/authorized_keys"
        # Its owner can make it a pipe, or very large.
        if path.is_file():
            with path.open(errors="replace") as file:
                return any(x.startswith(KEY_TYPES) for x in file.read(1 << 16).splitlines())
    return False
