"""Answers what a caller may do with a guest or a pool, from this node's copy of [access]."""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from agent.access.model import AccessConfig, Grant
from agent.access.references import is_same_guest, parse_reference
from agent.access.section import SECTION
from agent.configuration.records import SECTIONS
from agent.configuration.store import (
    UnreadableSectionError,
    decode_section,
    open_local_store,
    open_unsaved_store,
)
from agent.core.caller import Caller, Role

log = logging.getLogger(__name__)


class Rights:
    """The pools and grants at one moment, indexed by guest."""

    def __init__(self, config: AccessConfig) -> None:
        self.config = config
        self._members: dict[str, tuple[str, str]] = {}
        self._pool_grants = defaultdict[str, list[Grant]](list)
        self._guest_grants = defaultdict[str, list[tuple[Grant, str]]](list)
        for name, pool in config.pools.items():
            for key, identity in map(parse_reference, pool.guests):
                self._members[key] = name, identity
        for grant in config.grants:
            if grant.pool:
                self._pool_grants[grant.pool].append(grant)
            elif grant.guest:
                key, identity = parse_reference(grant.guest)
                self._guest_grants[key].append((grant, identity))

    def list_keys(self) -> set[str]:
        """Return the guests that are in a pool or have a grant."""
        return {*self._members, *self._guest_grants}

    def pool_of(self, key: str) -> str:
        """Return a guest's pool, or ""."""
        pool, identity = self._members.get(key, ("", ""))
        return pool if is_same_guest(key, identity) else ""

    def role_for_pool(self, caller: Caller, pool: str) -> Role:
        """Return the caller's role on a pool."""
        return max(caller.role, _select_role(caller, self._pool_grants.get(pool, ())))

    def role_for_guest(self, caller: Caller, key: str) -> Role:
        """Return the caller's role on a guest."""
        if caller.role >= caller.scoped_role:
            return caller.role
        return max(caller.role, self.granted_role(caller, key))

    def granted_role(self, caller: Caller, key: str) -> Role:
        """Return the role that the grants on a guest and on its pool give the caller."""
        pool, identity = self._members.get(key, ("", ""))
        grants = [(grant, identity) for grant in self._pool_grants.get(pool, ())]
        grants += self._guest_grants.get(key, ())
        own = (
            x for x, bound in grants if x.grantee in caller.grantees and is_same_guest(key, bound)
        )
        return _select_role(caller, own)


def _select_role(caller: Caller, grants: Iterable[Grant]) -> Role:
    roles = (grant.level for grant in grants if grant.grantee in caller.grantees)
    return min(max(roles, default=Role.ANYONE), caller.scoped_role)


def read_rights() -> Rights:
    """Return the current rights. The object stays the same until the section changes."""
    # A full disk must not keep a revoked grant in force.
    for store in (open_unsaved_store(), open_local_store()):
        with suppress(FileNotFoundError):
            status = (store.folder / SECTIONS[SECTION.name].name).stat()
            return _load_rights(store.folder, status.st_ino, status.st_mtime_ns)
    return _load_rights(store.folder, 0, 0)


@lru_cache(maxsize=1)
def _load_rights(_path: Path, _inode: int, _modified: int) -> Rights:
    try:
        unsaved = open_unsaved_store().texts()
        return Rights(decode_section(SECTION, open_local_store().texts() | unsaved))
    except UnreadableSectionError as error:
        log.error("no grant applies: %s", error.message)
        return Rights(AccessConfig())


def role_for_guest(caller: Caller, key: str) -> Role:
    """Return the caller's role on a guest: that on the cluster, or a higher one that is granted."""
    return read_rights().role_for_guest(caller, key)


def pool_of(key: str) -> str:
    """Return a guest's pool, or ""."""
    return read_rights().pool_of(key)
