"""The routes that show the accounts and groups of the answering node. They are read-only."""

from __future__ import annotations

import grp
import os
import pwd
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from pydantic import Field

from agent.access.identity import identify_account, list_groups_with_roles
from agent.api.authentication import accounts, operations
from agent.api.authentication.model import ListedToken
from agent.api.authentication.token_routes import UserParameters, describe_token
from agent.api.authentication.user_ids import REALM, format_user_id
from agent.api.errors import ApiError
from agent.api.parameters import Flag, Parameters
from agent.api.routing import route
from agent.core.caller import Role, current_caller
from agent.core.operation import Request
from agent.runtime.dispatch import router


class UserListParameters(Parameters):
    """Selects users and their details."""

    enabled: Flag | None = Field(None, description="List only enabled, or only disabled, users.")
    full: Flag = Field(False, description="Include groups and, for administrators, tokens.")


class GroupParameters(Parameters):
    """A group."""

    groupid: str = Field(max_length=255, description="The group's name.")


@route("GET", "/access/users", Role.ANYONE)
def list_users(params: UserListParameters) -> list[dict[str, Any]]:
    """List the users that have a role or a token. Without a role on the cluster, only oneself."""
    caller, tokens, groups = current_caller(), _list_visible_tokens(), _find_groups()
    names = {caller.name, *(each.user for each in tokens)}
    if caller.role >= Role.VIEWER:
        known = {x.pw_name for x in pwd.getpwall()} | {x for each in groups for x in each.gr_mem}
        names |= {name for name in known if identify_account(name).highest_role >= Role.VIEWER}
    users = []
    for account in filter(None, map(accounts.find_account, sorted(names))):
        user = {"userid": format_user_id(account.pw_name), **_describe_user(account)}
        if params.full:
            own = (each for each in tokens if each.user == account.pw_name)
            user["groups"] = ",".join(_select_groups(account, groups))
            user["tokens"] = [{"tokenid": each.name, **describe_token(each)} for each in own]
        users.append(user)
    return [each for each in users if params.enabled in (None, each["enable"])]


@route("GET", "/access/users/{userid}", Role.ANYONE)
def read_user(params: UserParameters) -> dict[str, Any]:
    """Return a user's groups and, to administrators, the user's tokens."""
    caller = current_caller()
    if params.user != caller.name:
        _require_cluster_role()
    account = accounts.find_account(params.user)
    if account is None:
        raise ApiError(500, f"no such user: '{params.userid}' does not exist")
    own = (each for each in _list_visible_tokens() if each.user == account.pw_name)
    return {
        **_describe_user(account),
        "groups": _select_groups(account, _find_groups()),
        "tokens": {each.name: describe_token(each) for each in own},
    }


@route("GET", "/access/groups")
def list_groups(_params: Parameters) -> list[dict[str, str]]:
    """List the groups that have a role. Without a role on the cluster, the list is empty."""
    groups = _find_groups() if current_caller().role >= Role.VIEWER else []
    members = {each.gr_name: ",".join(_list_members(each)) for each in groups}
    return [{"groupid": name, **({"users": x} if x else {})} for name, x in members.items()]


@route("GET", "/access/groups/{groupid}")
def read_group(params: GroupParameters) -> dict[str, list[str]]:
    """Return the members of a group that has a role."""
    _require_cluster_role()
    for each in _find_groups():
        if each.gr_name == params.groupid:
            return {"members": _list_members(each)}
    raise ApiError(500, f"group '{params.groupid}' does not exist")


def _require_cluster_role() -> None:
    if current_caller().role < Role.VIEWER:
        raise ApiError(403, "Permission check failed: this needs a role on the whole cluster")


def _list_visible_tokens() -> tuple[ListedToken, ...]:
    if current_caller().role < operations.list_api_tokens.role:
        return ()
    return router.call(operations.list_api_tokens, Request())


def _describe_user(account: pwd.struct_passwd) -> dict[str, Any]:
    is_enabled = not accounts.find_obstacle(account.pw_name, with_password=False)
    full_name = account.pw_gecos.partition(",")[0]
    return {
        "enable": int(is_enabled),
        "expire": accounts.read_expiry(account.pw_name),
        "realm-type": REALM,
        **({"comment": full_name} if full_name.isprintable() and full_name else {}),
    }


def _find_groups() -> list[grp.struct_group]:
    found = []
    for name in sorted(list_groups_with_roles()):
        with suppress(KeyError):
            found.append(grp.getgrnam(name))
    return found


def _select_groups(account: pwd.struct_passwd, groups: Iterable[grp.struct_group]) -> list[str]:
    own = os.getgrouplist(account.pw_name, account.pw_gid)
    return [each.gr_name for each in groups if each.gr_gid in own]


def _list_members(group: grp.struct_group) -> list[str]:
    primary = (each.pw_name for each in pwd.getpwall() if each.pw_gid == group.gr_gid)
    return [format_user_id(name) for name in sorted({*group.gr_mem, *primary})]
