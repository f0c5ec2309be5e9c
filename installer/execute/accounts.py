"""Check and create the node's user accounts."""

from __future__ import annotations

import grp
import pwd
from collections.abc import Iterable
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from installer.plan.model import AddUser


def check_accounts_can_be_created(users: Iterable[AddUser]) -> None:
    """Raise SlipwayError if one of the accounts could not be created.

    The live system is the node image plus the installer, so it has the same accounts and groups.
    """
    groups = {group.gr_name for group in grp.getgrall()}
    names = {account.pw_name for account in pwd.getpwall()}
    for user in users:
        # useradd also creates a group with the account's name.
        if user.name in names | groups:
            raise SlipwayError(
                f"the node already has a system account or group named {user.name}",
                where="users",
                hint="choose another name; no disk was changed",
            )
        if unknown := sorted(set(user.groups) - groups):
            raise SlipwayError(
                f"the node has no group {', '.join(unknown)}",
                where=f"users: {user.name}",
                hint="no disk was changed",
            )
        groups.add(user.name)


def add_user(action: AddUser, target: Path) -> None:
    """Create an account with a home directory. Raises CommandFailed."""
    about = ["--comment", action.full_name, "--groups", ",".join(action.groups)]
    run(["useradd", "--root", target, "--create-home", "--shell", "/bin/bash", *about, action.name])


def set_password(target: Path, user: str, secret: str, *, hashed: bool) -> None:
    """Set the password of an account in the target, from plain text or a crypt(3) hash.

    Raises:
        SlipwayError: The password does not fit on one line of chpasswd's input.
        CommandFailed: chpasswd failed.
    """
    if any(character in secret for character in "\n\r\0"):
        raise SlipwayError(f"the password of {user} must be one line")
    # With --prefix, the live system's chpasswd edits the target's files, so nothing runs in the
    # target. Without a method, it uses that of the target's login.defs, or DES if none is set.
    method = ["--encrypted"] if hashed else ["--crypt-method", "YESCRYPT"]
    run(["chpasswd", "--prefix", target, *method], input=f"{user}:{secret}\n")
