"""Commits a change of [access], and puts it into effect on all members."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from agent.access.model import AccessConfig
from agent.access.section import SECTION
from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import crm_mon
from agent.configuration import Change, change_section, node
from agent.configuration.store import read_snapshot
from agent.core.caller import Role, acting_as
from agent.core.errors import SlipwayError
from agent.core.operation import Request, operation
from agent.runtime.dispatch import router
from agent.runtime.dispatch.member_calls import THIS_MEMBER


def change_access(
    edit: Callable[[AccessConfig], AccessConfig], summary: str, *, dry_run: bool = False
) -> Change:
    """Change the section like `change_section`. The caller's next call may go to any member.

    A member that does not respond now copies the section later, like any other.
    """
    change = change_section(SECTION, edit, dry_run=dry_run, summary=summary)
    if change.difference and not dry_run and local_daemons.is_cluster_configured():
        with suppress(SlipwayError), acting_as(THIS_MEMBER):
            view = crm_mon.read_pacemaker()
            peers = set(view.online if view else ()) - {local_node_name()}
            router.call_in_parallel(copy_access_section, Request(), peers)
    return change


@operation("acl.sync", role=Role.ADMINISTRATOR, changes=True)
def copy_access_section(_request: Request) -> None:
    """Copy the cluster's pools and grants to this node."""
    with node.lock_node():
        snapshot = read_snapshot()
        if snapshot.is_taken_over(SECTION):
            node.copy_section(SECTION, snapshot)
