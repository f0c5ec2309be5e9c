"""Determines an account's roles from its groups and from the grants."""

from __future__ import annotations

import grp
import os
import pwd
import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

from agent.access.model import format_grantee
from agent.access.rights import read_rights
from agent.core.caller import Caller, Role

# Members of the group libvirt control all VMs anyway.
GROUP_ROLES = {
    "slipway-viewers": Role.VIEWER,
    "slipway-operators": Role.OPERATOR,
    "libvirt": Role.OPERATOR,
    "sudo": Role.ADMINISTRATOR,
}
# The installer records the roles of the directory's groups as sudo rules.
DIRECTORY_RULES = Path("/etc/sudoers.d/slipway-directory")
RULE_ROLES = {
    "ALL=(root) NOPASSWD: SLIPWAY_LOOK": Role.VIEWER,
    "ALL=(root) NOPASSWD: SLIPWAY_LOOK, SLIPWAY_OPERATE": Role.OPERATOR,
    "ALL=(ALL:ALL) ALL": Role.ADMINISTRATOR,
}


def identify_account(name: str, limit: Role = Role.ADMINISTRATOR) -> Caller:
    """Return the caller for an account, with no role above `limit`. An unknown one has no role.

    This may wait for the directory server.
    """
    try:
        account = pwd.getpwnam(name)
    except (KeyError, ValueError):
        return Caller(name, Role.ANYONE)
    # The role of root does not depend on groups, so root never waits.
    groups = os.getgrouplist(account.pw_name, account.pw_gid) if account.pw_uid else ()
    return identify_user(account.pw_name, account.pw_uid, groups, limit)


def identify_user(
    name: str, uid: int, groups: Collection[int], limit: Role = Role.ADMINISTRATOR
) -> Caller:
    """Return the caller for a user who is in the groups with these IDs."""
    if uid == 0:
        return Caller(name, min(Role.ADMINISTRATOR, limit))
    grants, group_roles = read_rights().config.grants, (*GROUP_ROLES.items(), *_read_directory())
    named = {group for group, _ in group_roles} | {x.group for x in grants if x.group}
    joined = {group for group in named if _find_group_id(group) in groups}
    grantees = {format_grantee(name), *(format_grantee(None, group) for group in joined)}
    own = [grant for grant in grants if grant.grantee in grantees]
    roles = [role for group, role in group_roles if group in joined]
    roles += [grant.level for grant in own if grant.is_cluster_wide]
    scoped = [grant for grant in own if not grant.is_cluster_wide]
    return Caller(
        name,
        min(max(roles, default=Role.ANYONE), limit),
        scoped_role=min(max((grant.level for grant in scoped), default=Role.ANYONE), limit),
        grantees=tuple(sorted({grant.grantee for grant in own})),
    )


def list_groups_with_roles() -> set[str]:
    """Return the names of the groups whose members have a role somewhere."""
    granted = (grant.group for grant in read_rights().config.grants if grant.group)
    return {*GROUP_ROLES, *(group for group, _ in _read_directory()), *granted}


def _find_group_id(name: str) -> int | None:
    with suppress(KeyError):
        return grp.getgrnam(name).gr_gid
    return None


def _read_directory() -> Iterator[tuple[str, Role]]:
    with suppress(FileNotFoundError):
        for line in DIRECTORY_RULES.read_text().splitlines():
            rule = re.fullmatch(r'"%([^"]+)" (.+)', " ".join(line.split()))
            if rule and rule[2] in RULE_ROLES:
                yield rule[1], RULE_ROLES[rule[2]]
