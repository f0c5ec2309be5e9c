"""The operation that protects Ceph's data from the removal of a member."""

from __future__ import annotations

from agent.ceph import client, query
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, operation


class RemovalRequest(Request):
    """The member that is to leave. `off` confirms that it is powered off."""

    node: str
    off: bool = False


@operation("ceph.check-removal", role=Role.VIEWER, changes=False)
def check_removal(request: RemovalRequest) -> None:
    """Raise an error if Ceph still needs a member. A node without Ceph knows of no need."""
    if not client.is_available():
        return
    node = request.node
    try:
        status = query.read_status()
    except client.CephUnreachableError:
        if request.off:
            return
        raise
    own = [osd for osd in status.osds if osd.node == node]
    if running := [osd.id for osd in own if osd.up]:
        raise SlipwayError(
            f"{node} still has disks in Ceph: {', '.join(f'osd.{x}' for x in running)}",
            hint=f"Move their data away first, for example: slipway ceph remove-disk {running[0]}",
            code=ErrorCode.CONFLICT,
        )
    reasons = list(query.list_reasons_not_to_stop(node))
    if own and status.active_groups < status.placement_groups:
        reasons.append(f"some data in Ceph is unavailable, and the disks of {node} may hold it")
    if reasons and not request.off:
        raise SlipwayError(
            f"{node} cannot be removed now: {'; '.join(reasons)}",
            hint="Boot the nodes that are off; see: slipway ceph status. If this one is lost for "
            f"good, run: slipway cluster remove {node} --off",
            code=ErrorCode.CONFLICT,
        )
