"""Other cluster members as template sources, so that a template is downloaded only once.

Each member serves its store through the cluster's tunnel, which admits only members and
authenticates both sides.
"""

from __future__ import annotations

from collections.abc import Callable

from agent.cluster.names import own_name
from agent.cluster.pacemaker import configuration
from agent.core import ports
from agent.node.config import TemplateSource


def member_sources(
    read: Callable[[], configuration.Configuration | None] = configuration.read,
    own: str | None = None,
) -> tuple[TemplateSource, ...]:
    """Return a source for every other member; none on a standalone node.

    `own` is this node's name. Raises SlipwayError if the cluster's configuration is unreadable.
    """
    cluster = read()
    own = own or own_name()
    nodes = cluster.nodes if cluster else ()
    return tuple(
        TemplateSource(name=node.name, kind="member", url=_address(node.addresses[0]))
        for node in nodes
        if node.name != own and node.addresses
    )


def _address(host: str) -> str:
    return f"http://{ports.endpoint(host, ports.TEMPLATES)}"
