"""The changes of pools and grants. Pure."""

from __future__ import annotations

from collections.abc import Callable, Collection

from agent.access.model import AccessConfig, Grant, Pool, strip_identity
from agent.core.errors import ErrorCode, SlipwayError


def find_pool(config: AccessConfig, name: str) -> Pool:
    """Return a pool. Raises SlipwayError."""
    if name not in config.pools:
        raise SlipwayError(
            f"the pool {name} does not exist",
            hint="To list the pools, run: slipway pool list",
            code=ErrorCode.NOT_FOUND,
        )
    return config.pools[name]


def with_pool(config: AccessConfig, name: str, pool: Pool) -> AccessConfig:
    """Add or replace a pool."""
    return config.model_copy(update={"pools": dict(sorted({**config.pools, name: pool}.items()))})


def without_pool(config: AccessConfig, name: str) -> AccessConfig:
    """Remove a pool and its grants, so that a later pool of the name does not get them."""
    pools = {key: pool for key, pool in config.pools.items() if key != name}
    return AccessConfig(pools=pools, grants=tuple(x for x in config.grants if x.pool != name))


def with_members(config: AccessConfig, name: str, references: Collection[str]) -> AccessConfig:
    """Put guests into a pool, and remove them from any other. Raises SlipwayError."""
    config = without_members(config, {strip_identity(each) for each in references})
    pool = find_pool(config, name)
    guests = tuple(sorted({*pool.guests, *references}))
    return with_pool(config, name, pool.model_copy(update={"guests": guests}))


def without_members(config: AccessConfig, guests: Collection[str]) -> AccessConfig:
    """Remove guests, each given as KIND/NAME, from their pools."""
    pools = without_references(config, lambda x: strip_identity(x) in guests).pools
    return config.model_copy(update={"pools": pools})


def with_grant(config: AccessConfig, grant: Grant) -> AccessConfig:
    """Add a grant. It replaces the grantee's role on the same target. Raises SlipwayError."""
    if grant.pool:
        find_pool(config, grant.pool)
    if grant in config.grants:
        return config
    others = (each for each in config.grants if _get_subject(each) != _get_subject(grant))
    return config.model_copy(update={"grants": (*others, grant)})


def _get_subject(grant: Grant) -> tuple[str, str | None, str]:
    return grant.grantee, grant.pool, strip_identity(grant.guest or "")


def without_references(config: AccessConfig, matches: Callable[[str], bool]) -> AccessConfig:
    """Remove the matching guests from their pools, and remove their grants."""
    return replace_references(config, lambda x: None if matches(x) else x)


def replace_references(config: AccessConfig, change: Callable[[str], str | None]) -> AccessConfig:
    """Change each reference to a guest; None removes it."""
    pools = {
        name: pool.model_copy(update={"guests": tuple(filter(None, map(change, pool.guests)))})
        for name, pool in config.pools.items()
    }
    grants = []
    for grant in config.grants:
        guest = grant.guest and change(grant.guest)
        if guest or not grant.guest:
            grants.append(grant.model_copy(update={"guest": guest}))
    return config.model_copy(update={"pools": pools, "grants": tuple(grants)})
