"""Checks of a kit that lists all members. The node would fail them only after installation."""

from __future__ import annotations

from collections.abc import Collection

from agent.cluster.kit import ClusterKit
from agent.cluster.network.links import Addresses, find_matching_local_addresses
from agent.core.errors import SlipwayError
from installer.answers.cluster import Cluster

KIT_KEY = "answer file, cluster.kit"


class KitAddressError(SlipwayError):
    """The kit lists an address for this node that the node will not have."""


def decode_kit(cluster: Cluster) -> ClusterKit | None:
    """Decode the kit, if the answer has one. Raises SlipwayError."""
    try:
        return ClusterKit.decode(cluster.kit.get_secret_value()) if cluster.kit else None
    except SlipwayError as error:
        raise SlipwayError(error.message, where=KIT_KEY, hint=error.hint) from None


def check_table_matches_kit(cluster: Cluster) -> None:
    """Raise SlipwayError if the table has fewer links than the kit."""
    kit = decode_kit(cluster)
    if kit is None:
        return
    links = len(next(iter(kit.nodes.values())))
    if cluster.links and len(cluster.links) < links:
        raise SlipwayError(
            f"the number of links is {len(cluster.links)} here, but {links} in the kit",
            where="answer file, cluster.links",
            hint="Remove the key, and give slipway kit one --addresses for each link. Or create "
            "the kit with slipway kit --join-tokens, which leaves the links to each node.",
        )


def select_kit_additions(cluster: Cluster) -> Cluster:
    """Return the table without `links` and `ha` where they only repeat its kit."""
    kit = decode_kit(cluster)
    if kit is None:
        return cluster
    links = cluster.links if len(cluster.links) > len(next(iter(kit.nodes.values()))) else ()
    return cluster.model_copy(update={"links": links, "ha": cluster.ha and not kit.ha})


def list_kit_addresses(cluster: Cluster, node: str) -> tuple[str, ...]:
    """Return the node's address on each link of the kit; nothing if the answer has no kit.

    Raises SlipwayError if the kit does not list the node.
    """
    kit = decode_kit(cluster)
    if kit and node not in kit.nodes:
        raise SlipwayError(
            f"the kit of the cluster {kit.name} does not list this node, {node}",
            where=KIT_KEY,
            hint=f"It lists {', '.join(kit.nodes)}. Correct global.fqdn, or join with a token "
            f"from a member: slipway token create --node {node}",
        )
    return kit.nodes[node] if kit else ()


def summarize_kit(cluster: Cluster) -> tuple[str, ...]:
    """Return the plan's line on the cluster that the node forms; nothing without a kit."""
    kit = decode_kit(cluster)
    if kit is None:
        return ()
    size = len(kit.nodes)
    return (
        f"cluster {kit.name}, {'with' if kit.ha or cluster.ha else 'without'} HA: forms once "
        f"{size // 2 + 1} of {size} nodes have booted",
    )


def require_kit_addresses(cluster: Cluster, node: str, own: Collection[str]) -> None:
    """Raise KitAddressError unless `own`, all addresses of the node, has those of the kit."""
    for link, address in enumerate(list_kit_addresses(cluster, node), 1):
        if address not in own:
            raise KitAddressError(
                f"the kit lists {address} for {node}, but the node has {', '.join(own)}",
                where=KIT_KEY,
                hint=f"Give the node its address on cluster link {link} in [network]. If the kit "
                "is wrong, create a new one for all nodes.",
            )


def check_links_match_kit(cluster: Cluster, node: str, static: Addresses) -> None:
    """Raise KitAddressError if an entry of `links` selects another address than the kit's.

    With further links, the kit's may be at any position.
    """
    listed = list_kit_addresses(cluster, node)
    selected = {x for place in cluster.links for x in find_matching_local_addresses(place, static)}
    leased = sum(not find_matching_local_addresses(place, static) for place in cluster.links)
    if len(cluster.links) > len(listed) and len(set(listed) - selected) <= leased:
        return
    for place, address in zip(cluster.links, listed, strict=False):
        found = find_matching_local_addresses(place, static)
        if found and address not in found:
            raise KitAddressError(
                f"the cluster link {place} has {found[0]}, but the kit lists {address} for it",
                where="answer file, cluster.links",
                hint="Remove the key, because the kit defines the links.",
            )
