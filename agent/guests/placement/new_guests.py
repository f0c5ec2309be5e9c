"""The rules that name a guest which is about to be created."""

from __future__ import annotations

from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import warn
from agent.ha.placement.planner import Host, Layout, Tenant
from agent.ha.placement.section import read_rules
from agent.ownership.keys import make_guest_key
from agent.ownership.owner import list_members, locate_guest


def has_rules(name: str, cluster: ClusterSnapshot) -> bool:
    """Return whether an enabled rule names a guest."""
    return any(name in rule.guests for rule in read_rules(cluster).values())


def read_partners(name: str, cluster: ClusterSnapshot) -> Layout | None:
    """Locate the other guests of a guest's rules, even those that are too new to have a claim."""
    rules = {title: rule for title, rule in read_rules(cluster).items() if name in rule.guests}
    others = {other for rule in rules.values() for other in rule.guests} - {name}
    # Rules do not distinguish the kinds.
    guests = (
        Tenant(make_guest_key("vm", other), locate_guest(other, None, cluster)) for other in others
    )
    return Layout(map(Host, list_members()), guests, rules) if rules else None


def check_new_guest(key: str, cluster: ClusterSnapshot, *, is_restored: bool) -> None:
    """Raise SlipwayError if a strict rule forbids this node. A restore only gets a warning."""
    guest, own = Tenant(key), local_node_name()
    if layout := read_partners(guest.name, cluster):
        rating = layout.revise(guests=[guest]).rate([key], own)
        if rating.obstacle and not is_restored:
            raise SlipwayError(
                f"{guest.name} cannot be created on {own}: {rating.obstacle}",
                hint="Create it on another node, or change the rule: slipway ha rule set --help",
                code=ErrorCode.CONFLICT,
            )
        for text in filter(None, (rating.obstacle, *rating.drawbacks)):
            warn(text)
