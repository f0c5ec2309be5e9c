"""Finds the member that has a guest."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.pacemaker.cib import parse_nvpairs
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.core.errors import CommandFailed, CommandTimeout, ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.ownership.keys import (
    SUFFIXES,
    GuestKind,
    definition_copy_path,
    format_guest_key,
    make_guest_key,
    parse_claim,
    select_claims,
)
from agent.ownership.operations import list_local_keys
from agent.runtime.dispatch import router


def locate_guest(name: str, kind: GuestKind | None, cluster: ClusterSnapshot) -> str:
    """Return the member that has a guest now. A replica does not count.

    Returns "" on a standalone node, for an unknown guest, and if the CIB cannot be read. If a VM
    and a container have the name, this node's is meant. Raises SlipwayError if they are on two
    other members.
    """
    if not local_daemons.is_cluster_configured():
        return ""
    own, keys = local_node_name(), {make_guest_key(x, name) for x in SUFFIXES if kind in (None, x)}
    try:
        members = list_members()
        owners = _read_owners(keys, members, cluster)
    except SlipwayError:
        return ""
    if own in owners.values() or (keys - owners.keys()).intersection(list_local_keys(Request())):
        return own
    nodes = sorted(set(owners.values()) or _find_holders(keys, members - {own}))
    if len(nodes) > 1:
        raise SlipwayError(
            f"several guests are named {name}: on {' and '.join(nodes)}",
            hint="Add the guest's kind if the command accepts one, or run it on the guest's node.",
            code=ErrorCode.CONFLICT,
        )
    return nodes[0] if nodes else ""


def check_name_unused_elsewhere(name: str, cluster: ClusterSnapshot) -> None:
    """Raise SlipwayError if another member has a guest of this name, as far as that is known."""
    if not local_daemons.is_cluster_configured():
        return
    keys, others = {make_guest_key(x, name) for x in SUFFIXES}, list_members() - {local_node_name()}
    nodes: Collection[str] = ()
    with suppress(CommandFailed, CommandTimeout):
        nodes = others.intersection(_read_owners(keys, others, cluster).values())
    if nodes := nodes or _find_holders(keys, others):
        raise SlipwayError(
            f"a guest named {name} already exists on {min(nodes)}",
            hint="Names are unique in a cluster; see: slipway guest list --cluster",
            code=ErrorCode.CONFLICT,
            field="name",
        )


def is_member_responding(node: str) -> bool:
    """Return whether a member accepts operations."""
    try:
        router.call(list_local_keys, Request(), node)
    except (SlipwayError, OSError):
        return False
    return True


def list_members() -> set[str]:
    """Return the names in corosync.conf."""
    return set(corosync_conf.list_node_names())


def _read_owners(
    keys: Collection[str], members: Collection[str], cluster: ClusterSnapshot
) -> dict[str, str]:
    """Return the node of each claimed guest. The claim of a removed member does not count."""
    owners = {key: claim.node for key, claim in select_claims(cluster.texts(), keys).items()}
    # A claim follows only some seconds after Pacemaker has moved its guest.
    owners |= read_active_nodes(owners, cluster) if owners else {}
    return {key: node for key, node in owners.items() if node in members}


def read_active_nodes(keys: Collection[str], cluster: ClusterSnapshot) -> Mapping[str, str]:
    """Return the nodes on which Pacemaker runs those guests that are HA-managed."""
    copies = {str(definition_copy_path(key)): key for key in keys}
    resources = {
        primitive.get("id"): key
        for primitive in cluster.get_section("resources").iter("primitive")
        if (key := copies.get(parse_nvpairs(primitive, "instance_attributes").get("config", "")))
    }
    states = crm_mon.parse_resources(cluster.status) if resources else ()
    return {resources[x.id]: x.node for x in states if x.id in resources and x.active and x.node}


def _find_holders(keys: set[str], nodes: Collection[str]) -> list[str]:
    """Ask members in parallel, and return those that define one of the guests."""
    holders = []
    for node, answer in router.call_in_parallel(list_local_keys, Request(), nodes).items():
        with suppress(SlipwayError, OSError):
            if keys.intersection(answer.result()):
                holders.append(node)
    return holders


def check_owned_locally(kind: GuestKind, name: str, shared: RecordStore) -> None:
    """Raise SlipwayError if another member owns the guest, or if the owner cannot be determined."""
    if not local_daemons.is_cluster_configured():
        return
    guest, own = make_guest_key(kind, name), local_node_name()
    try:
        claim = parse_claim(shared.texts(), guest)
    except (CommandFailed, CommandTimeout) as error:
        raise SlipwayError(
            f"cannot determine which node owns {format_guest_key(guest)}",
            hint="try again when the cluster is running: slipway cluster status",
            code=ErrorCode.UNAVAILABLE,
        ) from error
    if claim and claim.node != own:
        raise SlipwayError(
            f"{format_guest_key(guest)} is on {claim.node}: {own} has at most a replica",
            hint=f"if it has just migrated, try again, or run the command on {claim.node}; "
            "to end replication: slipway replicate delete",
            code=ErrorCode.CONFLICT,
        )
