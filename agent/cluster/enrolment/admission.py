"""Decide whether a node may join the cluster. Pure."""

from __future__ import annotations

from agent.cluster.enrolment_protocol import EnrolCommand, EnrolmentResponse, KitInquiry
from agent.cluster.kit_state import KIT
from agent.cluster.store.registry import COROSYNC_KEY_PENDING
from agent.cluster.trust.authority import hash_public_key_pem
from agent.cluster.trust.records import OPEN_SECONDS, PendingEnrolment, TrustRecords
from agent.cluster.trust.token import is_secret_accepted
from agent.cluster.view import MembershipSnapshot

REFUSED = EnrolmentResponse(status=403, error="the token is refused")
NO_QUORUM = EnrolmentResponse(status=503, error="the cluster has no quorum", quorate=False)


def check_can_sign(view: MembershipSnapshot, records: TrustRecords) -> EnrolmentResponse | None:
    """Return None if this member may enrol nodes, or else a redirect or a transient error."""
    if not view.quorate:
        return NO_QUORUM
    signers = records.signers()
    if view.own in signers:
        return None
    online = [name for name in signers if name in view.online and name in view.members]
    if not online:
        missing = ", ".join(signers) or "none is left; on a member: slipway cluster renew-authority"
        return EnrolmentResponse(
            status=503, error=f"no member that signs certificates is online: {missing}"
        )
    return EnrolmentResponse(
        status=421, error="another member signs", leader=view.endpoint(online[0])
    )


def check_can_add(view: MembershipSnapshot) -> EnrolmentResponse | None:
    """Return None if this member may add nodes, or else a redirect or a transient error."""
    if not view.quorate:
        return NO_QUORUM
    if view.leading and view.device and not view.device_votes:
        # Until the new node runs, it only raises the number of votes that quorum needs.
        error = f"the quorum device {view.device} gives no vote now"
        return EnrolmentResponse(status=503, error=error)
    if view.leading:
        return None
    if view.leader is None or view.leader not in view.members:
        return EnrolmentResponse(status=503, error="the cluster is choosing its controller")
    return EnrolmentResponse(
        status=421, error="another member is the controller", leader=view.endpoint(view.leader)
    )


def decide_enrolment(
    view: MembershipSnapshot, records: TrustRecords, request: EnrolCommand, now: float
) -> EnrolmentResponse | PendingEnrolment:
    """Return the enrolment to record for this request, or the rejection.

    An unknown, wrong, expired or revoked token and a wrong node name all get the same response.
    """
    record = records.tokens().get(request.id)
    if not is_secret_accepted(record, request.secret, request.node, now) or record is None:
        return REFUSED
    if request.node in view.members and (request.node in view.online or not record.replace):
        return EnrolmentResponse(status=409, error=f"{request.node} is a member already")
    taken = {address for n, a in view.members.items() if n != request.node for address in a}
    if used := sorted(taken & set(request.addresses)):
        return EnrolmentResponse(status=409, error=f"a member has the address {used[0]}")
    links = {len(addresses) for n, addresses in view.members.items() if n != request.node}
    if links and len(request.addresses) not in links:
        return EnrolmentResponse(
            status=409,
            error=f"the cluster has {max(links)} links, the node has {len(request.addresses)}",
        )
    digest = hash_public_key_pem(request.key)
    return PendingEnrolment(request.node, digest, int(now) + OPEN_SECONDS, record.replace)


def is_admitted_by_kit(records: TrustRecords, inquiry: KitInquiry, now: float) -> bool:
    """Return whether the kit still expects this node, or this very server has its certificate."""
    state = KIT.read(records.texts)
    issued = {(each.node, each.key) for each in records.certificates()}
    return (inquiry.node, inquiry.key) in issued or bool(state and state.admits(inquiry.node, now))


def decide_add_node_request(
    view: MembershipSnapshot, records: TrustRecords, token_id: str, node: str, digest: str
) -> EnrolmentResponse | bool:
    """Return True if the node must be added, False if it is a member already, or the rejection."""
    if node in view.members and node in view.online:
        return False
    enrolment = records.enrolment(token_id)
    if enrolment is None or (enrolment.node, enrolment.key_digest) != (node, digest):
        return EnrolmentResponse(status=403, error="no enrolment is open for this certificate")
    if missing := view.offline(but=node):
        return EnrolmentResponse(status=503, error=f"members are offline: {', '.join(missing)}")
    if node not in view.members and COROSYNC_KEY_PENDING.exists(records.texts):
        # pcs reuses a removed node's ID, and a member that missed the removal would reject that.
        return EnrolmentResponse(status=503, error="the members are still replacing their key")
    return True
