"""The routes for grants, roles and a user's privileges."""

from __future__ import annotations

import re
from contextlib import suppress
from http import HTTPStatus
from typing import Any

from pydantic import Field

from agent.access import operations
from agent.access.model import Grant
from agent.access.references import format_reference
from agent.api.authentication.user_ids import REALM, format_user_id, parse_user_id
from agent.api.errors import ApiError, invalid
from agent.api.guests import find_guest, list_guests
from agent.api.parameters import Flag, Parameters, Words
from agent.api.permissions import roles
from agent.api.routing import route
from agent.api.storages.catalogue import list_storages
from agent.core.caller import Role, current_caller
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.runtime.dispatch.router import call

# Clients look for a privilege on the cluster below these paths too.
CLUSTER_PATHS = ("/", "/access", "/nodes", "/pool", "/sdn", "/storage", "/vms")
PATH_PATTERN = r"^/[A-Za-z0-9_./-]{0,255}$"


class PermissionsParameters(Parameters):
    """Selects a user and a path."""

    path: str | None = Field(None, pattern=PATH_PATTERN, description="Only this path.")
    userid: str | None = Field(None, description="Another user, for administrators.")


class AclParameters(Parameters):
    """Grants to add or to remove."""

    path: str = Field(pattern=PATH_PATTERN, description="`/`, `/pool/POOL` or `/vms/VMID`.")
    roles: Words = Field(description="One of the roles of `/access/roles`.")
    # The names of a directory may contain spaces.
    users: str = Field("", description="Users, separated by commas.")
    groups: str = Field("", description="Groups, separated by commas.")
    tokens: Words = Field((), description="Must be empty, because a token has its user's grants.")
    propagate: Flag = Field(True, description="Must be 1.")
    delete: Flag = Field(False, description="Remove the grants instead of adding them.")


class RoleParameters(Parameters):
    """Names a role."""

    roleid: str = Field(max_length=64, description="The role's name.")


@route("GET", "/access/permissions", Role.ANYONE)
def read_permissions(params: PermissionsParameters) -> dict[str, dict[str, int]]:
    """Return a user's privileges by path. A token's role limits those of its own user."""
    request = operations.RightsRequest(user=_parse_other_user(params.userid))
    rights = call(operations.read_effective_rights, request)
    everywhere = roles.CLUSTER_PRIVILEGES[rights.role]
    granted = {f"/pool/{name}": role for name, role in rights.pools.items()}
    for name, vmid in _list_vmids().items() if rights.guests else ():
        if name in rights.guests:
            granted[f"/vms/{vmid}"] = rights.guests[name]
    further = {path: roles.GUEST_PRIVILEGES[role] for path, role in granted.items()}
    if rights.role != "administrator" and "administrator" in granted.values():
        further |= dict.fromkeys(_list_storage_paths(), roles.STORAGE_PRIVILEGES)
    paths = [*(CLUSTER_PATHS if everywhere else ()), *further]
    return {
        path: dict.fromkeys(sorted({*everywhere, *further.get(path, ())}), 1)
        for path in ([_normalize(params.path)] if params.path else paths)
    }


def _list_storage_paths() -> list[str]:
    """The other privileges are also reported while the storages cannot be read."""
    with suppress(SlipwayError):
        return [f"/storage/{each.id}" for each in list_storages()]
    return []


def _parse_other_user(user_id: str | None) -> str | None:
    caller = current_caller()
    if user_id is None or user_id == format_user_id(caller.name, caller.token):
        return None
    return _parse_user("userid", user_id)


def _parse_user(parameter: str, user_id: str) -> str:
    name = parse_user_id(user_id)
    if not name:
        raise invalid(parameter, f"expected USER@{REALM}")
    return name


def _list_vmids() -> dict[str, int]:
    return {format_reference(guest.key): guest.vmid for guest in list_guests()}


def _normalize(path: str) -> str:
    return "/" + "/".join(filter(None, path.split("/")))


@route("GET", "/access/acl")
def list_grants(_params: Parameters) -> list[dict[str, Any]]:
    """List the grants. A user without a role on the cluster sees only those that apply to them."""
    grants = call(operations.list_grants, Request())
    vmids = _list_vmids() if any(grant.guest for grant in grants) else {}
    return [_describe(grant, vmids) for grant in grants if not grant.guest or grant.guest in vmids]


def _describe(grant: Grant, vmids: dict[str, int]) -> dict[str, Any]:
    path = f"/pool/{grant.pool}" if grant.pool else "/"
    return {
        "path": f"/vms/{vmids[grant.guest]}" if grant.guest else path,
        "type": "user" if grant.user else "group",
        "ugid": format_user_id(grant.user) if grant.user else grant.group,
        "roleid": roles.format_role_id(grant.role, grant.spelling),
        "propagate": 1,
    }


@route("PUT", "/access/acl", Role.ADMINISTRATOR)
def change_grants(params: AclParameters) -> None:
    """Give users and groups a role on a path, or remove it. It replaces their role on that path."""
    if params.tokens:
        raise invalid("tokens", "a token has the grants of its user, up to its own role")
    if not params.propagate:
        raise invalid("propagate", "a grant always applies to everything below its path")
    if len(params.roles) != 1 or params.roles[0] not in roles.ROLE_IDS:
        raise invalid("roles", f"expected one of {', '.join(roles.ROLE_IDS)}")
    role_id, target = params.roles[0], _parse_path(_normalize(params.path))
    if role_id in roles.GUEST_ROLE_IDS and not target:
        raise invalid("roles", f"{role_id} is only for a pool or a guest; use Administrator")
    users = [_parse_user("users", each) for each in _split(params.users)]
    if not users and not _split(params.groups):
        raise invalid("users", "name at least one user or group")
    values = {"users": users, "groups": _split(params.groups), "role": roles.ROLE_IDS[role_id]}
    if params.delete:
        call(operations.revoke_role, operations.RevokeRequest(**values, **target))
    else:
        call(operations.grant_role, operations.GrantRequest(**values, **target, spelling=role_id))


def _split(names: str) -> list[str]:
    return [name for each in names.split(",") if (name := each.strip())]


def _parse_path(path: str) -> dict[str, str]:
    if path == "/":
        return {}
    if pool := re.fullmatch("/pool/([^/]+)", path):
        return {"pool": pool[1]}
    if guest := re.fullmatch("/vms/([0-9]{3,9})", path):
        return {"guest": format_reference(find_guest(int(guest[1])).key)}
    raise invalid("path", "expected /, /pool/POOL or /vms/VMID")


@route("GET", "/access/roles", Role.ANYONE)
async def list_roles(_params: Parameters) -> list[dict[str, Any]]:
    """List the roles, which cannot be changed."""
    return [
        {"roleid": name, "privs": ",".join(roles.list_role_privileges(name)), "special": 1}
        for name in sorted(roles.ROLE_IDS)
    ]


@route("GET", "/access/roles/{roleid}", Role.ANYONE)
async def read_role(params: RoleParameters) -> dict[str, int]:
    """Return a role's privileges."""
    if params.roleid not in roles.ROLE_IDS:
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"role '{params.roleid}' does not exist")
    return dict.fromkeys(roles.list_role_privileges(params.roleid), 1)
