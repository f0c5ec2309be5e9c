"""Reads, attaches and detaches all settings of a guest, through the features' handlers."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

from agent.access.references import list_existing_keys
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import current_caller
from agent.core.errors import CommandFailed, CommandTimeout, ErrorCode, SlipwayError
from agent.core.progress import listening, warn
from agent.guests.settings import kept
from agent.ownership.handler import load_handlers
from agent.ownership.identity import GuestId, identify
from agent.ownership.keys import SUFFIXES, make_guest_key

# By the names of their handlers.
Settings = dict[str, Any]


def read_settings(guest: GuestId, cluster: ClusterSnapshot) -> Settings:
    """Return the settings under a guest's name. Raises SlipwayError or OSError."""
    found = {each.name: each.read(guest, cluster) for each in load_handlers()}
    return {name: value for name, value in found.items() if value is not None}


def read_own_settings(guest: GuestId, cluster: ClusterSnapshot) -> Settings:
    """Like `read_settings`, with those that the guest has not got back yet."""
    owed = kept.read_kept(guest, cluster)
    return (owed.settings if owed else {}) | read_settings(guest, cluster)


def list_pool_settings(pool: str | None, cluster: ClusterSnapshot) -> Settings:
    """Return the settings of a new guest. Raises SlipwayError if the pool does not exist."""
    found = {each.name: each.for_pool(pool, cluster) for each in load_handlers()} if pool else {}
    return {name: value for name, value in found.items() if value is not None}


def select_protections(settings: Mapping[str, Any]) -> Settings:
    """Return the settings that protect a guest."""
    return {x.name: settings[x.name] for x in load_handlers() if x.protects and x.name in settings}


def check_new_name(new: GuestId, own: Mapping[str, Any], cluster: ClusterSnapshot) -> bool:
    """Return whether settings are prepared for a free name. Raises SlipwayError.

    `own` has those of the guest that is to get the name. A pool's user cannot take others.
    """
    is_prepared = False
    for handler in load_handlers():
        if handler.protects and (found := handler.read(new, cluster)) is not None:
            is_prepared, mine = True, own.get(handler.name)
            is_clash = handler.is_exclusive and mine is not None
            if found != mine and (is_clash or current_caller().is_delegated):
                raise SlipwayError(
                    f"the name {new.name} is reserved, because it has other {handler.title}",
                    hint="Choose another name, or have the cluster's administrator remove them.",
                    code=ErrorCode.CONFLICT,
                )
    return is_prepared


def warn_of_replaced(new: GuestId, own: Mapping[str, Any], cluster: ClusterSnapshot) -> None:
    """Name the settings that a restored guest loses, because its name has others."""
    for each in load_handlers():
        is_held = each.is_exclusive and each.name in own
        if is_held and each.read(new, cluster) not in (None, own[each.name]):
            warn(f"{new.name} gets the {each.title} that its name has now, not its former ones")


def clear_name(new: GuestId, cluster: ClusterSnapshot) -> None:
    """Remove what a guest that another tool has deleted has left under a free name."""
    for handler in load_handlers():
        # A guest can be restored while Pacemaker is down.
        with suppress(CommandFailed, CommandTimeout):
            if not handler.protects and handler.read(new, cluster) is not None:
                with _changing(cluster):
                    handler.detach(new)


def attach(guest: GuestId, settings: Mapping[str, Any], cluster: ClusterSnapshot) -> None:
    """Add settings to a guest, in order. Raises SlipwayError at the first failure."""
    for handler in load_handlers():
        try:
            if handler.name in settings:
                # A section would warn that the guest does not exist yet.
                with listening(lambda _message: None), _changing(cluster):
                    handler.attach(guest, settings[handler.name])
        except (SlipwayError, OSError) as error:
            raise SlipwayError(
                f"{guest.name} has not got its {handler.title}: {error}",
                code=getattr(error, "code", None),
            ) from error


def detach(former: GuestId, cluster: ClusterSnapshot, *, but: Collection[str] = ()) -> None:
    """Remove the settings under a name that the guest no longer has. Raises SlipwayError, OSError.

    Another guest may have that name now, and loses nothing.
    """
    if identify(former.key).identity not in ("", former.identity):
        return
    for handler in load_handlers():
        if handler.name not in but and handler.read(former, cluster) is not None:
            if not (handler.protects and has_twin(former)):
                with _changing(cluster):
                    handler.detach(former)


@contextmanager
def _changing(cluster: ClusterSnapshot) -> Iterator[None]:
    """A handler does not write through the snapshot."""
    try:
        yield
    finally:
        cluster.refresh()


def has_twin(guest: GuestId) -> bool:
    """Return whether a guest of the other kind has the same name. Raises SlipwayError."""
    keys = {make_guest_key(kind, guest.name) for kind in SUFFIXES} - {guest.key}
    return not keys.isdisjoint(list_existing_keys())


def settle(guest: GuestId, record: kept.Kept, cluster: ClusterSnapshot) -> None:
    """Give a guest its kept settings, and remove them from its other names. Raises SlipwayError.

    After a failure the record has only the missing ones, so a retry undoes no later change.
    """
    left = dict(record.settings)
    try:
        for handler in load_handlers():
            if handler.name in left:
                attach(guest, {handler.name: left[handler.name]}, cluster)
                del left[handler.name]
    finally:
        for key in set(record.keys) - {guest.key}:
            detach(GuestId(key, guest.identity), cluster, but=left)
        kept.save(guest, record.model_copy(update={"settings": left}), cluster)
