"""Other cluster members as template sources, so that a template is downloaded only once.

Each member's service offers its store to the others, and mutual TLS authenticates both sides.
"""

from __future__ import annotations

from collections.abc import Callable

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.node.config import TemplateSource
from agent.runtime.dispatch.member_downloads import format_store_url


def list_peer_sources(
    read: Callable[[], corosync_conf.CorosyncConf | None] = corosync_conf.read_corosync_conf,
    own: str | None = None,
) -> tuple[TemplateSource, ...]:
    """Return a source for every other member; none on a standalone node.

    `own` is this node's name. Raises SlipwayError if the cluster's configuration is unreadable.
    """
    cluster = read()
    own = own or local_node_name()
    nodes = cluster.nodes if cluster else ()
    return tuple(
        TemplateSource(name=node.name, kind="member", url=format_store_url(node.name))
        for node in nodes
        if node.name != own and node.addresses
    )
