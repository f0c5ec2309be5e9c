"""The operations that servers run for the other members."""

from __future__ import annotations

from collections.abc import Collection
from uuid import UUID

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, operation
from agent.runtime.dispatch.member_calls import require_member
from agent.storage.ceph import blocklist, client, keys, plan, query, status
from agent.storage.ceph.model import CephStatus, Osd


class KeyRequest(Request):
    """The cluster whose monitors' key is wanted."""

    fsid: UUID


class BlocklistRequest(Request):
    """`admit` is a member that has no image open, and may therefore leave the blocklist."""

    admit: str = ""


class StopRequest(Request):
    """The nodes that would be down at the same time."""

    nodes: tuple[str, ...]


class LossRequest(Request):
    """The node whose monitor and disks would be lost. Without one, a disk that is down is lost."""

    node: str = ""


@operation("ceph.server.key", role=Role.ADMINISTRATOR, changes=False)
def send_monitor_key(request: KeyRequest) -> str:
    """Return the monitors' key to another member."""
    require_member()
    key = keys.read_monitor_key(str(request.fsid))
    if not key:
        raise SlipwayError("this node lacks the key of Ceph's monitors", code=ErrorCode.NOT_FOUND)
    return key


@operation("ceph.server.status", role=Role.VIEWER, changes=False)
def read_status(_request: Request) -> CephStatus:
    """Return what the monitors report."""
    members = query.read_members()
    return status.read_server_status(members, members.require_cluster())


@operation("ceph.server.blocklist", role=Role.ADMINISTRATOR, changes=True)
def update_blocklist(request: BlocklistRequest) -> tuple[str, ...]:
    """Block the fenced members, admit one, and return those that are blocked afterwards."""
    with client.connect() as ceph:
        return blocklist.update_blocklist(ceph, request.admit)


@operation("ceph.server.check-stop", role=Role.VIEWER, changes=False)
def explain_unsafe_stop(request: StopRequest) -> str:
    """Return why guests would lose access to their data without these nodes, or ""."""
    with client.connect() as ceph:
        # A container could not unmount its disk, and Pacemaker would fence its node.
        if any("full" in each["state"] for each in ceph.ask("osd dump")["osds"]):
            return "Ceph is full"
        return _explain_unsafe_stop(ceph, request.nodes)


@operation("ceph.server.check-loss", role=Role.VIEWER, changes=False)
def explain_unsafe_loss(request: LossRequest) -> str:
    """Return why Ceph may still need what would be lost, or "".

    Health checks cannot decide this: they can be muted, and appear only after a minute.
    """
    with client.connect() as ceph:
        osds = query.read_osds(ceph)
        if request.node:
            reason = _explain_unsafe_stop(ceph, (request.node,))
            if reason or not any(each.node == request.node for each in osds):
                return reason
        return plan.explain_missing_data(query.read_placement_groups(ceph), osds)


def _explain_unsafe_stop(ceph: client.Ceph, nodes: Collection[str]) -> str:
    if reason := plan.explain_quorum_loss(nodes, query.read_monitors(ceph)):
        return reason
    return explain_unsafe_osd_stop(ceph, [x for x in query.read_osds(ceph) if x.node in nodes])


def explain_unsafe_osd_stop(ceph: client.Ceph, osds: Collection[Osd]) -> str:
    """Return why guests would lose access to their data without these disks, or ""."""
    running = [each for each in osds if each.is_up]
    try:
        if running:
            # For some seconds, the manager still counts the copies on a disk that has stopped.
            down = [each for each in query.read_osds(ceph) if each.is_in and not each.is_up]
            ceph.ask("osd ok-to-stop", ids=[str(each.id) for each in (*running, *down)])
    except client.CephRefusalError as error:
        return f"some data in Ceph would have too few copies ({error.reason.strip()})"
    return ""
