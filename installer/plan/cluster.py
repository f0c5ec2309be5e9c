"""Plan the node's cluster configuration from [cluster] and the network plan."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from ipaddress import ip_interface

from pydantic import SecretStr

from agent.cluster.network.links import Addresses, find_matching_local_addresses, parse_network
from agent.core import ports
from agent.core.errors import SlipwayError
from agent.core.field_types import NODE_NAME
from agent.network.node.planning.model import NetworkPlan
from agent.node import config
from installer.answers.cluster import Cluster
from installer.answers.schema import Answer
from installer.plan.join import (
    check_join_token_matches_node,
    decode_join_token,
    parse_token_records,
    require_dns_if_join_needs_it,
)
from installer.plan.kit import (
    check_links_match_kit,
    check_table_matches_kit,
    list_kit_addresses,
    require_kit_addresses,
    select_kit_additions,
)
from installer.plan.model import WriteSecret

TOKEN, KIT, FORMING_KIT = "cluster token", "cluster kit", "forming kit"


class ClusterPlanError(SlipwayError):
    """The [cluster] table cannot be applied to this node."""

    def __init__(self, message: str, *, hint: str | None = None) -> None:
        super().__init__(message, where="[cluster]", hint=hint)


def plan_cluster(cluster: Cluster, network: NetworkPlan) -> config.ClusterConfig:
    """Return the [cluster] table of node.toml, which holds no secrets.

    Raises:
        SlipwayError: The node name is invalid for a member, the join token is unusable, or a
            cluster link does not exist in the network plan.
    """
    if cluster.mode == "none":
        return config.ClusterConfig()
    _check_member(cluster, network.fqdn)
    require_dns_if_join_needs_it(cluster, has_name_server=_has_name_server(network))
    _check_links(cluster.links, network)
    if cluster.mode == "form":
        name = network.fqdn.partition(".")[0]
        static = _static_addresses(network)
        if not _dynamic_interfaces(network):
            own = [str(interface.ip) for link in static.values() for interface in link]
            require_kit_addresses(cluster, name, own)
        _check_links(list_kit_addresses(cluster, name), network)
        check_links_match_kit(cluster, name, static)
        cluster = select_kit_additions(cluster)
    places = cluster.links or (() if cluster.kit else (network.management_interface,))
    return config.ClusterConfig(
        mode=cluster.mode,
        name=cluster.name or "",
        links=cluster.links,
        ipv4_links=tuple(place for place in places if place in network.dhcp4_links),
        ha=cluster.ha,
    )


def check_cluster(answer: Answer) -> None:
    """Reject a [cluster] table that works on no server. Raises SlipwayError."""
    cluster, network = answer.cluster, answer.network
    decode_join_token(cluster)
    parse_token_records(cluster)
    check_table_matches_kit(cluster)
    if cluster.mode != "none" and isinstance(answer.global_.fqdn, str):
        _check_member(cluster, answer.global_.fqdn)
    if network.source == "from-answer" and not any(link.dhcp for link in network.links):
        require_dns_if_join_needs_it(cluster, has_name_server=bool(network.dns))
        if isinstance(answer.global_.fqdn, str):
            name = answer.global_.fqdn.partition(".")[0]
            require_kit_addresses(cluster, name, network.static_addresses)


def _check_member(cluster: Cluster, fqdn: str) -> None:
    name = fqdn.partition(".")[0]
    if not re.fullmatch(NODE_NAME, name):
        raise ClusterPlanError(
            f"{name} is not a valid name for a cluster member",
            hint="use lower-case letters, digits and hyphens in global.fqdn",
        )
    check_join_token_matches_node(cluster, name)
    list_kit_addresses(cluster, name)


def _has_name_server(network: NetworkPlan) -> bool:
    """Whether the node has a name server, or may get one from DHCP."""
    versions = (version for x in network.profiles for version in (x.ipv4, x.ipv6) if version)
    return any(version.dns or version.method == "auto" for version in versions)


def collect_cluster_warnings(cluster: Cluster, network: NetworkPlan) -> Iterator[str]:
    """Yield warnings about the node's cluster links."""
    if cluster.mode == "none":
        return
    static = _static_addresses(network)
    listed = list_kit_addresses(cluster, network.fqdn.partition(".")[0])
    added = select_kit_additions(cluster)
    used = set(added.links or listed or (network.management_interface,))
    if listed and (added.ha or added.links):
        yield (
            "ha or links adds to the kit, so this node is ready only when all of the kit's nodes "
            "have booted; slipway kit with --ha and one --addresses for each link avoids that"
        )
    for address in listed:
        if not find_matching_local_addresses(address, static):
            yield (
                f"the kit lists {address}, which is not a static address of this node: reserve it "
                "in the DHCP server, or the node cannot become a member"
            )
    for name in sorted(used & _dynamic_interfaces(network)):
        yield (
            f"{name} has its address from DHCP, and a member's address must not change: "
            "reserve it in the DHCP server"
        )
    own = {
        address for place in used for address in find_matching_local_addresses(place, static)[:1]
    }
    for interface in (x for link in static.values() for x in link if str(x.ip) in own):
        if interface.network.num_addresses == 1:
            yield (
                f"the cluster link {interface} has no network of its own: unless a route covers "
                f"that address, any host can reach the enrolment port {ports.ENROLMENT} while a "
                "join token is valid"
            )
    if len(used) < 2:
        yield (
            "the cluster has one link: add a second one, so that a link failure does not "
            "split the cluster"
        )


def build_cluster_secrets(cluster: Cluster) -> Mapping[str, SecretStr]:
    """Return the contents of the secret files, by the names that WriteSecret actions use."""
    secrets = {}
    if cluster.token:
        secrets[TOKEN] = cluster.token
    if cluster.kit:
        secrets[FORMING_KIT] = cluster.kit
    if cluster.authority:
        kit = {"authority": cluster.authority.get_secret_value(), "tokens": cluster.tokens}
        secrets[KIT] = SecretStr(json.dumps(kit))
    return secrets


def plan_cluster_secret_files(cluster: Cluster) -> Iterator[WriteSecret]:
    """Yield the actions that write the join token and the kit for the agent."""
    paths = {TOKEN: config.JOIN_TOKEN, KIT: config.CLUSTER_KIT, FORMING_KIT: config.FORMING_KIT}
    for name in build_cluster_secrets(cluster):
        yield WriteSecret(path=str(paths[name]), secret=name)


def _static_addresses(network: NetworkPlan) -> Addresses:
    return {
        profile.id: tuple(
            ip_interface(text)
            for version in (profile.ipv4, profile.ipv6)
            if version
            for text in version.addresses
        )
        for profile in network.profiles
    }


def _dynamic_interfaces(network: NetworkPlan) -> set[str]:
    """Return the interfaces that have only addresses from DHCP or router advertisements."""
    static = _static_addresses(network)
    return {
        profile.id
        for profile in network.profiles
        if not static[profile.id]
        and any(x and x.method == "auto" for x in (profile.ipv4, profile.ipv6))
    }


def _check_links(places: tuple[str, ...], network: NetworkPlan) -> None:
    """Raise ClusterPlanError unless each cluster link has a static address or may use DHCP."""
    static = _static_addresses(network)
    known = [str(interface) for link in static.values() for interface in link]
    for place in places:
        if parse_network(place) is None and place not in static:
            raise ClusterPlanError(
                f"the node has no interface {place}", hint=f"it has {', '.join(sorted(static))}"
            )
        found = find_matching_local_addresses(place, static)
        if parse_network(place) and len(found) > 1:
            raise ClusterPlanError(
                f"the node has several addresses in {place}",
                hint=f"specify one of: {', '.join(found)}",
            )
        leased = _dynamic_interfaces(network) & ({place} if place in static else set(static))
        if not found and not leased:
            raise ClusterPlanError(
                f"the node has no address that matches the cluster link {place}",
                hint=f"it has {', '.join(known) or 'no static address'}",
            )
