"""The table [access] of the cluster's configuration: pools of guests, and grants of roles."""

from __future__ import annotations

import re
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, model_validator

from agent.core.caller import Role
from agent.core.field_types import invalid_value_error
from agent.core.model import Model
from agent.core.request_fields import Option

RoleName = Literal["viewer", "operator", "administrator"]


def _matching(pattern: str, expected: str) -> AfterValidator:
    def check(text: str) -> str:
        if not re.fullmatch(pattern, text) or not text.isprintable():
            raise invalid_value_error(expected)
        return text

    return AfterValidator(check)


PoolName = Annotated[
    str, _matching(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}", "up to 64 letters, digits and _ . -")
]
NEW_POOL = Option("pool of guests for the new guest; see `slipway pool`", "POOL")
# The names of a directory may contain spaces.
AccountName = Annotated[str, _matching(r"[^\s:-][^:]{0,255}", "the name of a user or a group")]
Comment = Annotated[str, _matching(r".{0,255}", "one line of up to 255 characters")]
# KIND/NAME. The commands append a checksum of a VM's UUID, so that no later VM is mistaken for it.
GuestReference = Annotated[
    str,
    _matching(
        r"(vm|container)/(?!\.\.?(/|$))[^/]{1,255}(/[0-9a-f]{8})?", '"vm/NAME" or "container/NAME"'
    ),
]


def strip_identity(reference: str) -> str:
    """Return KIND/NAME."""
    return "/".join(reference.split("/")[:2])


def format_grantee(user: str | None, group: str | None = None) -> str:
    """Return the form that a user or a group has in `Caller.grantees`."""
    return f"user:{user}" if user else f"group:{group}"


class Pool(Model):
    """A set of guests on which roles can be granted."""

    comment: Comment = ""
    guests: tuple[GuestReference, ...] = ()


class Grant(Model):
    """The role of a user or a group on a pool, on a guest, or else on the whole cluster.

    `spelling` is the name by which a client of the REST API has chosen the role.
    """

    user: AccountName | None = None
    group: AccountName | None = None
    role: RoleName
    pool: PoolName | None = None
    guest: GuestReference | None = None
    spelling: Comment = ""

    @model_validator(mode="after")
    def _check_choices(self) -> Self:
        if bool(self.user) == bool(self.group):
            raise ValueError("a grant needs either a user or a group")
        if self.pool and self.guest:
            raise ValueError("a grant is for a pool or for a guest, but not for both")
        return self

    @property
    def grantee(self) -> str:
        """Its user or group, as in `Caller.grantees`."""
        return format_grantee(self.user, self.group)

    @property
    def level(self) -> Role:
        """Its role."""
        return Role[self.role.upper()]

    @property
    def is_cluster_wide(self) -> bool:
        """Whether it applies to the whole cluster."""
        return not self.pool and not self.guest


class AccessConfig(Model):
    """The pools by name, and the grants."""

    pools: dict[PoolName, Pool] = Field(default_factory=dict)
    grants: tuple[Grant, ...] = ()

    @model_validator(mode="after")
    def _check_references(self) -> Self:
        seen = set[str]()
        for guest in (strip_identity(x) for pool in self.pools.values() for x in pool.guests):
            if guest in seen:
                raise ValueError(f"{guest} is listed twice, but a guest can be in only one pool")
            seen.add(guest)
        for grant in self.grants:
            if grant.pool and grant.pool not in self.pools:
                raise ValueError(f"a grant names the pool {grant.pool}, which does not exist")
        return self
