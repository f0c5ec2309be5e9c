"""The operations of `slipway pool` and `slipway acl`."""

from __future__ import annotations

import grp
import pwd
from collections.abc import Iterable
from typing import Annotated

from pydantic import Field

from agent.access import plan, references
from agent.access.changes import change_access
from agent.access.identity import identify_account
from agent.access.known_accounts import is_known, spell_user
from agent.access.model import (
    AccessConfig,
    AccountName,
    Comment,
    Grant,
    Pool,
    PoolName,
    RoleName,
    format_grantee,
    strip_identity,
)
from agent.access.rights import read_rights
from agent.access.scopes import ListScope, Visibility
from agent.configuration import Change
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Request, operation
from agent.core.progress import warn
from agent.core.request_fields import Option

# NAME, vm/NAME or container/NAME.
GuestWord = Annotated[str, Field(pattern=r"^((vm|container)/)?[^/\x00-\x1f]{1,255}$")]


class PoolRequest(ChangeRequest):
    """Names a pool."""

    name: PoolName


class CreatePoolRequest(PoolRequest):
    """A new pool."""

    comment: Annotated[Comment, Option("description of the pool", "TEXT")] = ""


class SetPoolRequest(PoolRequest):
    """A pool's new comment, and the guests to add and to remove.

    With `move`, an added guest leaves the pool that it is in.
    """

    comment: Comment | None = None
    add: tuple[GuestWord, ...] = ()
    remove: tuple[GuestWord, ...] = ()
    move: bool = False


class RevokeRequest(ChangeRequest):
    """Users and groups, and a pool, a guest or neither. With `role`, other roles stay."""

    users: tuple[AccountName, ...] = ()
    groups: tuple[AccountName, ...] = ()
    pool: PoolName | None = None
    guest: GuestWord | None = None
    role: RoleName | None = None


class GrantRequest(RevokeRequest):
    """The role that users and groups get on a pool, on a guest, or else on the whole cluster."""

    role: RoleName
    spelling: Comment = ""


class RightsRequest(Request):
    """Names an account; by default, the caller."""

    user: AccountName | None = None


class PoolRow(LenientModel):
    """A pool. Each guest is KIND/NAME."""

    name: str
    comment: str
    guests: tuple[str, ...]


class EffectiveRights(LenientModel):
    """A user's role on the cluster, and the higher roles on pools and on guests (KIND/NAME).

    A limited user has roles only on pools or guests, and sees only those guests.
    """

    user: str
    role: RoleName | None
    has_grants: bool
    is_limited: bool
    pools: dict[str, RoleName]
    guests: dict[str, RoleName]


def _keep_pools(rows: Iterable[PoolRow], visible: Visibility) -> object:
    return tuple(x for x in rows if visible.rights.role_for_pool(visible.caller, x.name))


def _keep_grants(rows: Iterable[Grant], visible: Visibility) -> object:
    return tuple(row for row in rows if row.grantee in visible.caller.grantees)


@operation("pool.list", role=Role.VIEWER, changes=False, scope=ListScope(_keep_pools))
def list_pools(_request: Request) -> tuple[PoolRow, ...]:
    """List the pools with their guests."""
    pools = sorted(read_rights().config.pools.items())
    existing = references.list_existing_keys() if pools else frozenset()
    return tuple(
        PoolRow(name=name, comment=pool.comment, guests=_list_members(pool, existing))
        for name, pool in pools
    )


def _list_members(pool: Pool, existing: frozenset[str]) -> tuple[str, ...]:
    return tuple(strip_identity(x) for x in sorted(pool.guests) if _exists(x, existing))


def _exists(reference: str, existing: frozenset[str]) -> bool:
    key, identity = references.parse_reference(reference)
    return key in existing and references.is_same_guest(key, identity)


@operation("pool.create", role=Role.ADMINISTRATOR, changes=True)
def create_pool(request: CreatePoolRequest) -> Change:
    """Create an empty pool."""

    def edit(config: AccessConfig) -> AccessConfig:
        if request.name in config.pools:
            raise SlipwayError(
                f"the pool {request.name} already exists", code=ErrorCode.CONFLICT, field="name"
            )
        return plan.with_pool(config, request.name, Pool(comment=request.comment))

    return change_access(edit, f"create the pool {request.name}", dry_run=request.dry_run)


@operation("pool.set", role=Role.ADMINISTRATOR, changes=True)
def change_pool(request: SetPoolRequest) -> Change:
    """Change a pool's comment and its guests."""
    name, existing = request.name, references.list_existing_keys()
    added = [references.make_reference(references.find_guest_key(x, existing)) for x in request.add]

    def edit(config: AccessConfig) -> AccessConfig:
        pool = plan.find_pool(config, name)
        if request.comment is not None:
            pool = pool.model_copy(update={"comment": request.comment})
        if not request.move:
            _check_in_no_other_pool(config, name, added, existing)
        removed = {guest for word in request.remove for guest in _find_member(name, pool, word)}
        config = plan.without_members(plan.with_pool(config, name, pool), removed)
        return plan.with_members(config, name, added)

    return change_access(edit, f"change the pool {name}", dry_run=request.dry_run)


def _check_in_no_other_pool(
    config: AccessConfig, name: str, added: Iterable[str], existing: frozenset[str]
) -> None:
    guests = set(map(strip_identity, added))
    for other, pool in config.pools.items():
        if other != name and (taken := guests.intersection(_list_members(pool, existing))):
            raise SlipwayError(
                f"{min(taken)} already belongs to the pool {other}",
                hint=f"To move it to {name}, add --move.",
                code=ErrorCode.CONFLICT,
            )


def _find_member(name: str, pool: Pool, word: str) -> set[str]:
    if found := _expand(word).intersection(map(strip_identity, pool.guests)):
        return found
    raise SlipwayError(f"{word} is not a member of the pool {name}", code=ErrorCode.NOT_FOUND)


def _expand(word: str) -> set[str]:
    return set(map(references.format_reference, references.list_possible_keys(word)))


@operation("pool.delete", role=Role.ADMINISTRATOR, changes=True)
def delete_pool(request: PoolRequest) -> Change:
    """Delete an empty pool, and the grants on it."""
    name, existing = request.name, references.list_existing_keys()

    def edit(config: AccessConfig) -> AccessConfig:
        if guests := _list_members(plan.find_pool(config, name), existing):
            raise SlipwayError(
                f"the pool {name} is not empty",
                hint=f"To remove its guests from it, run: slipway pool remove {name} "
                + " ".join(guests),
                code=ErrorCode.CONFLICT,
            )
        return plan.without_pool(config, name)

    return change_access(edit, f"delete the pool {name}", dry_run=request.dry_run)


@operation("acl.list", role=Role.VIEWER, changes=False, scope=ListScope(_keep_grants))
def list_grants(_request: Request) -> tuple[Grant, ...]:
    """List the grants. A guest is KIND/NAME."""
    grants = read_rights().config.grants
    existing = references.list_existing_keys() if any(x.guest for x in grants) else frozenset()
    return tuple(
        grant.model_copy(update={"guest": grant.guest and strip_identity(grant.guest)})
        for grant in grants
        if not grant.guest or _exists(grant.guest, existing)
    )


@operation("acl.grant", role=Role.ADMINISTRATOR, changes=True)
def grant_role(request: GrantRequest) -> Change:
    """Give users and groups a role. It replaces their earlier one on the same target."""
    summary, guest = f"grant {request.role} to {_describe(request)}", None
    if request.guest:
        key = references.find_guest_key(request.guest, references.list_existing_keys())
        guest = references.make_reference(key)
    values = request.model_dump(include={"role", "pool", "spelling"})
    users = map(spell_user, request.users)
    grantees = [*((x, None) for x in users), *((None, x) for x in request.groups)]

    def edit(config: AccessConfig) -> AccessConfig:
        for user, group in grantees:
            grant = Grant(user=user, group=group, guest=guest, **values)
            config = plan.with_grant(config, grant)
        return config

    change = change_access(edit, summary, dry_run=request.dry_run)
    _warn_of_unknown_names(request)
    return change


@operation("acl.revoke", role=Role.ADMINISTRATOR, changes=True)
def revoke_role(request: RevokeRequest) -> Change:
    """Remove the grants of users and groups on one target."""
    summary = f"revoke the role of {_describe(request)}"
    grantees = {format_grantee(x) for user in request.users for x in (user, spell_user(user))}
    grantees.update(format_grantee(None, group) for group in request.groups)
    guests = _expand(request.guest) if request.guest else {""}

    def is_meant(grant: Grant) -> bool:
        is_target = grant.pool == request.pool and strip_identity(grant.guest or "") in guests
        return is_target and grant.grantee in grantees and request.role in (None, grant.role)

    def edit(config: AccessConfig) -> AccessConfig:
        kept = tuple(grant for grant in config.grants if not is_meant(grant))
        return config.model_copy(update={"grants": kept})

    return change_access(edit, summary, dry_run=request.dry_run)


def _describe(request: RevokeRequest) -> str:
    """Name the grantees and the target. Raises SlipwayError if the request is incomplete."""
    if not request.users and not request.groups:
        raise SlipwayError("name at least one user or group", code=ErrorCode.INVALID)
    if request.pool and request.guest:
        raise SlipwayError("name a pool or a guest, but not both", code=ErrorCode.INVALID)
    target = f"the pool {request.pool}" if request.pool else request.guest or "the cluster"
    return f"{', '.join((*request.users, *request.groups))} on {target}"


def _warn_of_unknown_names(request: GrantRequest) -> None:
    """The account may exist only on another member, or the directory may be down."""
    kinds = (("user", request.users, pwd.getpwnam), ("group", request.groups, grp.getgrnam))
    for kind, names, look_up in kinds:
        for name in (each for each in names if not is_known(each, look_up)):
            warn(f"this node knows no {kind} {name}")


@operation("acl.show", role=Role.ANYONE, changes=False)
def read_effective_rights(request: RightsRequest) -> EffectiveRights:
    """Return a user's roles, including those from groups. Only administrators may name a user."""
    caller = current_caller()
    if request.user not in (None, caller.name):
        if caller.role < Role.ADMINISTRATOR:
            raise SlipwayError(
                "only an administrator may see another user's permissions", code=ErrorCode.FORBIDDEN
            )
        caller = identify_account(request.user or "")
    pools, guests = dict[str, Role](), dict[str, Role]()
    if caller.scoped_role > caller.role:
        rights = read_rights()
        pools = {name: rights.role_for_pool(caller, name) for name in rights.config.pools}
        for key in rights.list_keys():
            guests[references.format_reference(key)] = rights.role_for_guest(caller, key)
    return EffectiveRights(
        user=caller.name,
        role=min(caller.role, Role.ADMINISTRATOR).name.lower() if caller.role else None,
        has_grants=bool(caller.grantees),
        is_limited=caller.is_limited,
        pools={name: x.name.lower() for name, x in sorted(pools.items()) if x > caller.role},
        guests={name: x.name.lower() for name, x in sorted(guests.items()) if x > caller.role},
    )
