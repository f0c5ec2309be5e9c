"""The operations of `slipway ceph`."""

from __future__ import annotations

from agent.ceph import client, query
from agent.ceph.converge import converge
from agent.ceph.model import CephStatus
from agent.ceph.section import SECTION
from agent.cluster.names import local_node_name
from agent.cluster.view import read_members
from agent.configuration import read_section
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, operation


def locate_server(_request: Request) -> str:
    """Return a member that can run Ceph's commands, or "" for this node."""
    if client.is_available():
        return ""
    config = read_section(SECTION)
    online = read_members(local_node_name()).online if config.exists else ()
    return next((name for name in config.servers if name in online), "")


@operation("ceph.status", role=Role.VIEWER, changes=False, locate=locate_server)
def read_status(_request: Request) -> CephStatus:
    """Return the state of Ceph's monitors, disks and pool."""
    if not client.is_available():
        raise SlipwayError(
            "Ceph is not set up, or no member with Ceph disks is online",
            hint="See: journalctl -u slipway-ceph",
            code=ErrorCode.UNAVAILABLE,
        )
    return query.read_status()


@operation("ceph.sync", role=Role.ROOT, changes=False)
def synchronize(_request: Request) -> None:
    """Set up and start this node's Ceph daemons."""
    converge()
