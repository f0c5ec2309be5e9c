"""Pure planners: which nodes run monitors, and which of them creates the first."""

from __future__ import annotations

from collections.abc import Collection

from pydantic import SecretStr

from agent.ceph.model import MONITOR_COUNT, CephConfig, CephNode
from agent.core.errors import ErrorCode, SlipwayError


def plan_nodes(config: CephConfig, members: Collection[str], name: str, own: CephNode) -> CephConfig:
    """Record this node and forget former members. The largest servers get the free monitors."""
    nodes = {key: each for key, each in config.nodes.items() if key in members}
    if known := nodes.get(name):
        own = known.model_copy(update={"server": own.server})
    nodes[name] = own
    servers = sorted((x for x in nodes if nodes[x].server), key=lambda x: (-nodes[x].memory_mib, x))
    if config.fsid or len(servers) >= MONITOR_COUNT:
        missing = max(MONITOR_COUNT - sum(each.monitor for each in nodes.values()), 0)
        for key in [x for x in servers if not nodes[x].monitor][:missing]:
            nodes[key] = nodes[key].model_copy(update={"monitor": True})
    return config.model_copy(update={"nodes": nodes})


def plan_founding(config: CephConfig, name: str, fsid: str, secret: SecretStr) -> CephConfig:
    """Make this node the founder, if it runs a monitor and no member is or was the founder.

    Only one such change can be committed, so there is exactly one first monitor.
    """
    if config.exists or config.founder in config.nodes or name not in config.monitors:
        return config
    return config.model_copy(update={"fsid": fsid, "secret": secret, "founder": name})


def check_server_count(servers: Collection[str]) -> None:
    """Raise SlipwayError unless enough nodes have Ceph disks."""
    if len(servers) < MONITOR_COUNT:
        raise SlipwayError(
            f"Ceph needs disks on {MONITOR_COUNT} members to survive the loss of one, but has them "
            f"on {', '.join(sorted(servers)) or 'none'}",
            hint="Install another member with a Ceph disk.",
            code=ErrorCode.CONFLICT,
        )
