"""Failure counts of the Pacemaker resources on this node."""

from __future__ import annotations

from xml.etree import ElementTree

from agent.cluster import local
from agent.cluster.names import own_name
from agent.cluster.pacemaker import monitor
from agent.core.errors import CommandFailed, CommandTimeout
from agent.health.model import Count, Health

# The fail count of a resource that Pacemaker no longer restarts.
INFINITY = 1000000


def read(before: Health, now: float) -> dict[str, Count]:
    """Return the failures by resource, or the previous counts while Pacemaker is not running."""
    if not local.configured():
        return {}
    try:
        return parse(monitor.query(), own_name(), before, now)
    except (CommandFailed, CommandTimeout):
        return before.restarts


def parse(xml: str, own: str, before: Health, now: float) -> dict[str, Count]:
    """Parse crm_mon's XML for the node `own`. Pacemaker expires its fail counts after a while."""
    histories = ElementTree.fromstring(xml).iterfind(
        f"node_history/node[@name='{own}']/resource_history"
    )
    totals = {each.get("id", ""): int(each.get("fail-count", "0")) for each in histories}
    return {
        name: before.restarts.get(name, Count(total=total)).at(total, now)
        for name, total in totals.items()
        if total < INFINITY
    }
