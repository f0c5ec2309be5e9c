"""Remove a member from a quorate cluster, and invalidate its credentials."""

from __future__ import annotations

from importlib import import_module

from agent import features
from agent.cluster import removal_cleanup
from agent.cluster.kit_closing import close_kit
from agent.cluster.kit_state import list_absent_nodes
from agent.cluster.membership_lock import lock_membership
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.status import ClusterState
from agent.cluster.trust.records import TrustRecords
from agent.core.errors import ErrorCode, OperatorRequiredError, SlipwayError
from agent.core.process import run

# The timeout of one pcs command.
SECONDS = 120


def check_removal(
    node: str, state: ClusterState, known: TrustRecords, *, off: bool = False
) -> None:
    """Check that this member may remove the node now. Raises SlipwayError or OperatorRequiredError.

    `off` means that the operator has confirmed that the node is powered off. A former member that
    still has certificates was only partly removed, and may be removed again.
    """
    members = {member.name: member for member in state.members}
    if node not in members and node not in {x.node for x in known.certificates()}:
        raise SlipwayError(
            f"{node} is not a member",
            hint=f"the members are {', '.join(members)}",
            code=ErrorCode.NOT_FOUND,
        )
    if node == state.node:
        raise SlipwayError("a node cannot remove itself", hint="run the command on another member")
    if not state.quorum.quorate:
        raise OperatorRequiredError(
            "the cluster has no quorum here, so no member can be removed",
            hint="see: slipway cluster status",
        )
    # A node that has never been a member has no guests to protect.
    off = off or node in list_absent_nodes(known.texts)
    if node in members and members[node].state == "to be fenced" and not off:
        raise OperatorRequiredError(
            f"{node} is being fenced",
            hint="wait until it is offline: slipway cluster status. Pacemaker fences no node while "
            f"it runs no resource; if the node is powered off: slipway cluster remove {node} --off",
        )


def remove_member(node: str, state: ClusterState, *, off: bool = False) -> None:
    """Remove a member, online or not, and rotate the keys that it knew. Idempotent.

    With `off`, the operator has confirmed that the node is powered off, so its guests may fail
    over. On an online node, pcs stops the cluster's daemons and deletes their configuration. The
    node's certificate is revoked afterwards, whether or not that succeeded.

    Raises SlipwayError, or TransientError while another member changes the membership.
    """
    shared, pcsd = Cib(), Pcsd()
    check_removal(node, state, TrustRecords(shared.texts()), off=off)
    if off:
        run(["pcs", "stonith", "confirm", node, "--force"], check=False, timeout=SECONDS)
    with lock_membership(shared, state.node):
        online = (member.name for member in state.members if member.state == "online")
        removal_cleanup.catch_up_with_removals(shared, state.node, online)
        # The kit's key is about to be replaced, so its absent nodes can no longer arrive.
        absent = close_kit(shared, pcsd)
        try:
            if node in {member.name for member in state.members}.difference(absent):
                known = import_module(features.KNOWN_SECRETS)
                known.record_known_secrets(node, shared, state.quorum.server)
                pcsd.remove_node(node)
            removal_cleanup.rotate_shared_keys(shared)
            pcsd.forget_host(node)
        finally:
            # Done last: applying the revocation list restarts the tunnel that pcs needs.
            removal_cleanup.revoke_node_credentials(node, shared)
