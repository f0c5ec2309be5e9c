"""A node's guests as the web UI lists them, in a form that is cheap to poll."""

from __future__ import annotations

import hashlib
from collections.abc import Callable

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.core.model import LenientModel
from agent.monitoring.inventory import settings
from agent.monitoring.inventory.model import GuestSettings, HostUsage
from agent.monitoring.inventory.node import usage
from agent.node.stack import find_missing_role


class ListedGuest(LenientModel):
    """The fields of GuestSettings that the list displays."""

    cores: float
    memory_bytes: int
    tags: tuple[str, ...]
    template: bool


class ListedUsage(LenientModel):
    """The fields of GuestUsage that the list displays."""

    paused: bool
    uptime: int
    busy_cores: float
    cores: int
    memory_used_bytes: int


class NodeGuests(LenientModel):
    """One node's guests by key.

    Attributes:
        members: The names of all nodes, including this one.
        digest: Identifies the value of `guests`.
        guests: None if the caller already has the value with this digest.
        host: None for a caller who has roles only on pools or guests.
    """

    node: str
    members: tuple[str, ...]
    digest: str
    guests: dict[str, ListedGuest] | None
    active: dict[str, ListedUsage]
    host: HostUsage | None


def read_node_guests(known: str, is_visible: Callable[[str], bool]) -> NodeGuests:
    """Read the guests whose keys are visible, without their disks. Raises SlipwayError, OSError."""
    if find_missing_role("guest.list"):
        summaries, reading = {}, usage.read_node_usage()
    else:
        summaries = settings.summarize_local(usage.read_owned_definitions())
        reading = usage.read_guest_usage({}, summaries)
    keys = sorted(filter(is_visible, {*summaries, *reading.active}))
    guests = {
        key: ListedGuest.model_validate(summaries.get(key) or GuestSettings(), from_attributes=True)
        for key in keys
    }
    digest = hashlib.sha256(repr(guests).encode()).hexdigest()[:16]
    own = local_node_name()
    return NodeGuests(
        node=own,
        members=tuple(sorted({own, *corosync_conf.list_node_names()})),
        digest=digest,
        guests=None if digest == known else guests,
        active={
            key: ListedUsage.model_validate(each, from_attributes=True)
            for key, each in reading.active.items()
            if key in guests
        },
        host=reading.host,
    )
