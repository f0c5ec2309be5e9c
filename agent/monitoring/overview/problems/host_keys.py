"""Containers that can impersonate each other, because they have the same SSH host key."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from agent.monitoring.overview.model import Overview, Problem
from agent.monitoring.overview.problems.common import get_section_value

RENEW = "sh -c 'rm /etc/ssh/ssh_host_*_key* && ssh-keygen -A'"


def evaluate_host_keys(found: Overview) -> Iterator[Problem]:
    """Yield a problem for each of them. It names no other, which its users may not see."""
    reports = (get_section_value(answer, "health") or {} for answer in found.nodes.values())
    keys = {name: x for each in reports for name, x in each.get("host_keys", {}).items()}
    owners = Counter(digest for digests in keys.values() for digest in set(digests))
    for name, digests in sorted(keys.items()):
        if any(owners[digest] > 1 for digest in digests):
            yield Problem(
                name=f"guest/{name}/host-keys",
                level="warning",
                what=f"the container {name} has the same SSH host key as another container",
                todo=f"while it runs: slipway container exec {name} -- {RENEW}; "
                f"slipway container reboot {name}",
            )
