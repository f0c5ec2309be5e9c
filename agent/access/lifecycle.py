"""Keeps a guest's pool and grants with that guest while it is created, renamed and deleted.

An old reference is removed before a guest gets its name, and a new one is written only afterwards.
An interruption can therefore lose a permission, but never gives one to the wrong guest.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from agent.access import plan
from agent.access.changes import change_access
from agent.access.references import make_reference
from agent.access.section import SECTION
from agent.configuration import read_section
from agent.core.cancellation import uninterruptible
from agent.core.errors import SlipwayError
from agent.core.progress import warn
from agent.guests.definitions.model import GuestKind, make_guest_key


@contextmanager
def joining_pool(
    kind: GuestKind, name: str, pool: str | None, *, dry_run: bool = False
) -> Iterator[None]:
    """Put the guest that the block creates into a pool, or into none. Raises SlipwayError.

    The caller holds the name's lock, and has verified that no guest has the name.
    """
    if pool:
        plan.find_pool(read_section(SECTION), pool)
    if not dry_run:
        _forget(f"{kind}/{name}")
    yield
    if dry_run or not pool:
        return
    try:
        with uninterruptible():
            added = [make_reference(make_guest_key(kind, name))]
            summary = f"add {kind}/{name} to the pool {pool}"
            change_access(lambda config: plan.with_members(config, pool, added), summary)
    except SlipwayError as error:
        raise SlipwayError(
            f"{name} was created, but it is not in the pool {pool}: {error.message}",
            hint=f"An administrator can run: slipway pool add {pool} {name}",
        ) from error


@contextmanager
def carrying_access(kind: GuestKind, old: str, new: str, *, skip: bool = False) -> Iterator[None]:
    """Let a guest keep its pool and grants when the block renames it. Raises SlipwayError.

    The caller holds both locks, and has verified that no other guest has the new name.
    """
    before, after = f"{kind}/{old}", f"{kind}/{new}"
    if not skip:
        _forget(after)
    yield
    if skip or not _is_mentioned(before):
        return
    try:
        with uninterruptible():
            summary = f"rename {before} to {after} in the permissions"
            change_access(lambda config: plan.with_renamed_guest(config, before, after), summary)
    except SlipwayError as error:
        warn(f"{new} has lost the pool and the grants of {old}: {error.message}")


def forget_deleted_guest(kind: GuestKind, name: str, *, skip: bool = False) -> None:
    """Remove a deleted guest from its pool, and remove its grants."""
    try:
        if not skip:
            _forget(f"{kind}/{name}")
    except SlipwayError as error:
        warn(f"the permissions still mention the deleted guest {name}: {error.message}")


def _forget(guest: str) -> None:
    if _is_mentioned(guest):
        summary = f"remove the deleted guest {guest} from the permissions"
        change_access(lambda config: plan.without_guest(config, guest), summary)


def _is_mentioned(guest: str) -> bool:
    config = read_section(SECTION)
    return plan.without_guest(config, guest) != config
