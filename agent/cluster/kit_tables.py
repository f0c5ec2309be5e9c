"""Choose the kind of a new kit, and format the [cluster] table of each of its nodes."""

from __future__ import annotations

import datetime
import json
from collections.abc import Mapping, Sequence

from agent.cluster import kit
from agent.cluster.names import check_addresses
from agent.core.template import render

# Each node's IP address on each link. A node whose address is unknown has none.
NodeAddresses = Mapping[str, Sequence[str]]


def find_reason_for_join_tokens(nodes: NodeAddresses) -> str:
    """Return why a kit cannot list these nodes as members, or "" if it can."""
    if unknown := [node for node, addresses in nodes.items() if not addresses]:
        return f"the IP address of {unknown[0]} is unknown"
    if len({":" in addresses[0] for addresses in nodes.values()}) > 1:
        return "some nodes have an IPv4 address and others an IPv6 address"
    return ""


def describe_kit(name: str, nodes: NodeAddresses, reason_for_tokens: str) -> str:
    """Return one sentence on how a new kit forms its cluster."""
    if reason_for_tokens:
        return (
            f"the kit of {name} uses join tokens, because {reason_for_tokens}: "
            f"{next(iter(nodes))} creates the cluster, and the others join one at a time"
        )
    return (
        f"the kit of {name} lists all members: the cluster forms once {len(nodes) // 2 + 1} of "
        f"{len(nodes)} have booted"
    )


def create_kit_tables(
    name: str,
    nodes: NodeAddresses,
    now: datetime.datetime,
    lifetime: datetime.timedelta = kit.LIFETIME,
    *,
    ha: bool = False,
    join_tokens: bool = False,
) -> dict[str, str]:
    """Create a kit, and return each node's [cluster] table as TOML. The tables are secret.

    Raises SlipwayError for an invalid or duplicate name or address.
    """
    if join_tokens:
        first = {node: addresses[0] for node, addresses in nodes.items() if addresses}
        parts = kit.create_answer_cluster_sections(name, list(nodes), first, now, lifetime, ha=ha)
        return {node: part.table() + _format_links(nodes[node]) for node, part in parts.items()}
    made = kit.generate_cluster_kit(name, nodes, now, lifetime, ha=ha)
    expiry = datetime.datetime.fromtimestamp(made.expires, datetime.UTC)
    table = render("agent/kit/form.toml", kit=made, expiry=f"{expiry:%Y-%m-%d %H:%M} UTC")
    return dict.fromkeys(nodes, table)


def _format_links(addresses: Sequence[str]) -> str:
    """Format the key `links`. With one address, the answer file chooses the links."""
    return f"links = {json.dumps(check_addresses(addresses))}\n" if len(addresses) > 1 else ""
