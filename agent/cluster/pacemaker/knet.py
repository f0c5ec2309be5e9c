"""The state of Corosync's knet links from this node to the other members."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping

from agent.cluster.pacemaker.query import run_query
from agent.core.errors import CommandFailed, CommandTimeout

SECONDS = 30
_CONNECTED = re.compile(r"stats\.knet\.node(\d+)\.link(\d+)\.connected \(u8\) = ([01])")


def read_failed_links() -> Mapping[int, tuple[int, ...]]:
    """Return the numbers of the failed links by node id; none while Corosync is not running."""
    try:
        return parse_failed_links(run_query("corosync-cmapctl", "-m", "stats", seconds=SECONDS))
    except (CommandFailed, CommandTimeout):
        return {}


def parse_failed_links(statistics: str) -> Mapping[int, tuple[int, ...]]:
    """Parse the failed links from corosync-cmapctl's statistics."""
    down: dict[int, list[int]] = defaultdict(list)
    for member, link, connected in _CONNECTED.findall(statistics):
        if connected == "0":
            down[int(member)].append(int(link))
    return {member: tuple(sorted(links)) for member, links in down.items()}
