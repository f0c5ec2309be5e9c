"""Reads the HA configuration, and decides when a guest fails back."""

from __future__ import annotations

from agent.api.guests import GuestRef, list_guests
from agent.api.properties import OptionTexts
from agent.cluster import local_daemons
from agent.core.operation import Request
from agent.ha.model import HaGuest, HaOverview
from agent.ha.operations import list_ha
from agent.ownership.keys import JSON_GUEST_KINDS
from agent.runtime.dispatch.router import call

RESOURCE_TYPES = {"vm": "vm", "container": "ct"}


def read_overview() -> HaOverview:
    """Return the groups, and the HA-managed guests that the caller may see."""
    if not local_daemons.is_cluster_configured():
        return HaOverview(enabled=False, why_off="the node is standalone", guests=(), groups=())
    return call(list_ha, Request())


def list_resources(overview: HaOverview) -> list[tuple[GuestRef, HaGuest]]:
    """Pair the HA-managed guests with their VMIDs."""
    managed = {(each.kind, each.name): each for each in overview.guests}
    guests = list_guests() if managed else []
    pairs = ((x, managed.get((JSON_GUEST_KINDS[x.kind], x.name))) for x in guests)
    return [(guest, resource) for guest, resource in pairs if resource]


def format_sid(guest: GuestRef) -> str:
    """Return a guest's ID as an HA resource, such as vm:100."""
    return f"{RESOURCE_TYPES[guest.kind]}:{guest.vmid}"


def has_no_failback(overview: HaOverview, group: str, texts: OptionTexts) -> bool:
    """Return a group's option `nofailback`. In Slipway, failback is a setting of each guest."""
    if "nofailback" in texts:
        return texts["nofailback"] == "1"
    members = [each for each in overview.guests if each.group == group]
    return bool(members) and not any(each.failback for each in members)
