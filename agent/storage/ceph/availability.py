"""What any member can ask about Ceph, whether or not it is a server.

Only the members of a cluster with Ceph have the file RULES, so the frequent checks cost the others
nothing. A check before a permanent change asks the CIB instead.
"""

from __future__ import annotations

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.storage.ceph import member_operations as servers
from agent.storage.ceph import query, status
from agent.storage.ceph.health import FULL
from agent.storage.ceph.member_calls import call_server
from agent.storage.ceph.model import CLUSTER, NODES, STATUS_HINT, CephStatus
from agent.storage.ceph.node_files import RULES


def is_set_up() -> bool:
    """Return whether this node's cluster has Ceph, or disks for it. Raises SlipwayError."""
    if not local_daemons.is_cluster_configured():
        return False
    texts = Cib().texts()
    return CLUSTER.exists(texts) or bool(NODES.list_keys(texts))


def read_status() -> CephStatus:
    """Return the status. Raises SlipwayError only if Pacemaker does not respond."""
    if not is_set_up():
        return CephStatus()
    members, found = query.read_members(), CephStatus()
    if cluster := members.cluster:
        try:
            found = call_server(servers.read_status, Request(), members)
        except SlipwayError as error:
            found = status.describe_outage(error, cluster)
    return status.complete_status(found, members)


def explain_unsafe_stop(node: str) -> str:
    """Return why guests would lose access to their data if the node stopped now, or ""."""
    if not RULES.exists():
        return ""
    members = query.read_members()
    cluster, published = members.cluster, members.nodes.get(node)
    if not (cluster and cluster.is_ready and published and published.is_server):
        return ""
    request = servers.StopRequest(nodes=sorted({node, *members.in_maintenance}))
    try:
        return call_server(servers.explain_unsafe_stop, request, members)
    except SlipwayError as error:
        return error.message


def check_node_may_stop(node: str) -> None:
    """Raise SlipwayError unless the data stays available without the node."""
    if reason := explain_unsafe_stop(node):
        raise SlipwayError(
            f"{node} must not stop now: {reason}",
            hint=f"End the maintenance of other nodes, and wait for the recovery. {STATUS_HINT}",
            code=ErrorCode.CONFLICT,
        )


def check_disks_can_close(guest: str) -> None:
    """Raise SlipwayError if Ceph is full, so that the guest's last writes would wait.

    Pacemaker fences a node on which a guest does not stop.
    """
    if RULES.exists() and any(x.name in ("OSD_FULL", "POOL_FULL") for x in read_status().problems):
        raise SlipwayError(
            f"{guest} cannot stop while Ceph is full, and its node would be fenced",
            hint=FULL,
            code=ErrorCode.CONFLICT,
        )


def explain_unsafe_loss(node: str = "") -> str:
    """Return why Ceph may still need this node, or else any disk that is down; "" if it does not.

    If Ceph cannot be asked, that is the reason.
    """
    members = query.read_members()
    if not (members.cluster and members.cluster.is_ready):
        return ""
    try:
        return call_server(servers.explain_unsafe_loss, servers.LossRequest(node=node), members)
    except SlipwayError as error:
        published = members.nodes.get(node)
        is_client = published and not published.is_server and node not in members.cluster.monitors
        return "" if is_client else error.message


def check_node_may_be_removed(
    node: str, *, off: bool = False, accept_data_loss: bool = False
) -> None:
    """Raise SlipwayError if Ceph needs the member. `off` confirms that it is powered off."""
    if not is_set_up():
        return
    members = query.read_members()
    if not members.cluster or node not in members.links:
        return
    if node in members.online and not off:
        if disks := [each.name for each in read_status().disks if each.node == node]:
            raise SlipwayError(
                f"{node} still has disks in Ceph: {', '.join(disks)}",
                hint=f"Remove them first: slipway ceph remove-disk {disks[0]}",
                code=ErrorCode.CONFLICT,
            )
        check_node_may_stop(node)
    elif not accept_data_loss and (reason := explain_unsafe_loss(node)):
        raise SlipwayError(
            f"Ceph may need {node} to serve its data again: {reason}",
            hint="Start the nodes that are down; a removed node cannot return to Ceph. If it is "
            f"lost for good: slipway cluster remove {node}{' --off' * off} --accept-data-loss",
            code=ErrorCode.CONFLICT,
        )


def check_addresses_may_change(node: str, addresses: tuple[str, ...]) -> None:
    """Raise SlipwayError if a server would lose the address that its daemons listen on."""
    if not is_set_up():
        return
    members = query.read_members()
    published = members.nodes.get(node)
    if published and published.is_server and published.address in members.links[node]:
        link = members.links[node].index(published.address)
        if published.address not in addresses[link : link + 1]:
            raise SlipwayError(
                f"Ceph's daemons on {node} use {published.address}",
                hint="First move Ceph to another network: slipway ceph set --network CIDR",
                code=ErrorCode.CONFLICT,
            )
