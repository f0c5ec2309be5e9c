"""Let a member leave its cluster and continue as a standalone node.

The member requests this with a record in the CIB. Another member then removes it in the usual way,
so none of its credentials stay valid.
"""

from __future__ import annotations

import logging
from collections.abc import Collection

from agent.cluster import local_daemons, package_holds, remove_node, units
from agent.cluster.clock import peers
from agent.cluster.network import hosts, libvirt
from agent.cluster.pacemaker import crm_mon, pcs, quorum
from agent.cluster.pacemaker.quorum import Votes
from agent.cluster.previous_release import channels
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.status import ClusterState, read_cluster
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import Transaction
from agent.cluster.store.registry import GUEST_CLAIMS, LEAVE_REQUESTS
from agent.cluster.trust.records import TrustRecords, find_leaving_members
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import OperatorRequiredError, SlipwayError, TransientError
from agent.core.process import run
from agent.core.wait import wait_until
from agent.node.systemd import Systemd

# The other members poll at least every two minutes, and may wait for each other.
SECONDS = 900.0
STOP_SECONDS = 120
log = logging.getLogger(__name__)


def check_can_leave(node: str, state: ClusterState, known: TrustRecords) -> None:
    """Check that the cluster can lose this online member. Pure.

    Raises OperatorRequiredError, or TransientError if the obstacle will clear automatically.
    """
    if not state.quorum.quorate:
        raise OperatorRequiredError(
            "the cluster has no quorum here, so no member can leave",
            hint="see: slipway cluster status",
        )
    others = [member for member in state.members if member.name != node]
    if not others:
        return
    online = [member for member in others if member.state == "online"]
    left = Votes(
        nodes=len(others),
        online=len(online),
        device=state.quorum.device,
        silent=not state.quorum.device_votes,
    )
    if left.device != "none" and left.nodes == 1:
        raise OperatorRequiredError(
            "a single member has no quorum with a quorum device",
            hint="remove the device first: slipway cluster qdevice remove",
        )
    if left.online < quorum.count_required_nodes(left):
        off = ", ".join(member.name for member in others if member not in online)
        raise OperatorRequiredError(
            f"the other members would have no quorum without {node}; offline: {off}",
            hint="start it; if it is permanently lost: slipway cluster remove NODE",
        )
    if known.signers() == (node,):
        raise TransientError(
            f"{node} is the only member with the cluster CA's key",
            hint="another member gets it within minutes",
        )


def request_removal(node: str, shared: RecordStore) -> None:
    """Request this node's removal, and wait for it. Raises TransientError.

    The last member destroys the cluster instead.
    """
    state, _ = read_cluster(node, ClusterSnapshot())
    if len(state.members) == 1:
        pcs.destroy_local_cluster()
        return
    LEAVE_REQUESTS[node].write(shared, True)
    what = "another member to remove this node; repeat the command to keep waiting"
    wait_until(lambda: not local_daemons.is_cluster_configured(), SECONDS, what, pause=1)


def choose_removing_member(online: Collection[str], going: Collection[str]) -> str:
    """Choose the member that removes the leaving ones, or "" if none remains. Pure."""
    return min(set(online) - set(going), default="")


def remove_leaving_members(own: str, shared: RecordStore) -> bool:
    """Remove the leaving members if this member is the chosen one, and return whether it was.

    Raises SlipwayError.
    """
    going = find_leaving_members(shared.texts())
    view = crm_mon.read_pacemaker() if going else None
    if view is None or choose_removing_member(view.online, going) != own:
        return False
    for node in sorted(going):
        state, known = read_cluster(own, ClusterSnapshot())[0], TrustRecords(shared.texts())
        member = node in {member.name for member in state.members}
        if member:
            check_can_leave(node, state, known)
        # A former member that still has a certificate was only partly removed.
        if member or node in {each.node for each in known.certificates()}:
            log.info("%s leaves the cluster", node)
            remove_node.remove_member(node, state)
        delete_guest_ownership_records(node, shared)
    return True


def delete_guest_ownership_records(node: str, shared: RecordStore) -> None:
    """Delete the claims of a former member's guests, which keep running on that node."""
    change = Transaction()
    for key, claim in GUEST_CLAIMS.read_all(shared.texts()).items():
        if claim.startswith(f"{node}:"):
            change.delete(GUEST_CLAIMS[key])
    change.delete(LEAVE_REQUESTS[node])
    change.commit(shared)


def become_standalone(folder: ClusterStateDir = ClusterStateDir()) -> None:
    """Remove this node's cluster services and credentials. Guests keep running. Idempotent.

    Raises SlipwayError while the node is still a member, and OSError.
    """
    if local_daemons.is_cluster_configured():
        raise SlipwayError("this node is a member of a cluster", hint="slipway cluster leave")
    # Written first, or the agent would create or join the cluster in node.toml again.
    folder.write(folder.left, "", secret=False)
    folder.request.unlink(missing_ok=True)
    remove_member_services(folder)


def remove_member_services(folder: ClusterStateDir) -> None:
    """Stop a member's services, and delete its credentials. Raises SlipwayError, OSError."""
    services = (*channels.UNITS, *reversed(units.SERVICES))
    for unit in (*services, *reversed(units.TRANSPORT), *units.ON_DEMAND):
        run(["systemctl", "disable", "--now", unit], timeout=STOP_SECONDS)
    run(["nft", "destroy", "table", "inet", "slipway_tunnel"])
    libvirt.stop_listening(Systemd())
    hosts.update_hosts_file({}, "")
    peers.remove_sources()
    package_holds.release_packages()
    folder.set_aside()
    folder.forget_earlier()
