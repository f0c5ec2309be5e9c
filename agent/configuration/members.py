"""The nodes that share this node's configuration."""

from __future__ import annotations

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.configuration import store


def list_member_names() -> tuple[str, ...]:
    """Return all members, online or not; on a standalone node, only itself."""
    conf = corosync_conf.read_corosync_conf() if store.find_cluster() else None
    return tuple(node.name for node in conf.nodes) if conf else (local_node_name(),)
