"""Deletes finished live migrations from Pacemaker's history, where they can hide a running VM.

Pacemaker 3.0 pairs a `migrate_to` with any `migrate_from` of the same two nodes, however old. If it
plans again between the two actions, it therefore regards the VM as stopped, although it runs on the
target, and may start it on a third node too.

Pacemaker answers a deletion by cibadmin with an election of its controller, in which every node
sends its latest actions again. `crm_resource --refresh` starts none, but it would also erase the
VM's failures, probe a node that is being upgraded, and need one call for each VM.
"""

from __future__ import annotations

from agent.cluster.pacemaker import controller
from agent.cluster.pacemaker.guard import NO_MATCH
from agent.cluster.pacemaker.query import SECONDS
from agent.core.errors import CommandFailed
from agent.core.process import run

_VMS = "--xpath=/cib/status/node_state/lrm/lrm_resources/lrm_resource[@type='VirtualDomain']"
# The VM has left that node since. A `migrate_to` stays, as it may be the only sign of the VM on
# its target. A failure stays until it expires, together with its count.
_SUPERSEDED = (
    f"{_VMS}/lrm_rsc_op[@operation='migrate_from'][@rc-code=0]"
    "[@call-id < ../lrm_rsc_op[@operation='stop'][@rc-code=0]/@call-id]"
)
# A pending action has the status -1, and a result other than 0.
_FAILED = "lrm_rsc_op[starts-with(@operation, 'migrate_')][@rc-code!=0][@op-status!=-1]"


def forget_migrations() -> None:
    """Call this before anything that makes Pacemaker move guests. Raises SlipwayError."""
    if _has_match(_SUPERSEDED):
        run(["cibadmin", "--delete-all", "--force", _SUPERSEDED], timeout=SECONDS)


def has_migration_failed(resource: str, since: float) -> bool:
    """Return whether a live migration that began after that time failed. Raises SlipwayError."""
    return _has_match(f"{_VMS}[@id='{resource}']/{_FAILED}[@last-rc-change>={int(since)}]")


def _has_match(xpath: str) -> bool:
    found = run(["cibadmin", "--query", xpath], check=False, timeout=SECONDS)
    if found.status not in (0, NO_MATCH):
        raise CommandFailed(found.argv, found.status, found.stderr)
    return found.status == 0


def reconcile_migrations(own: str) -> None:
    """Pacemaker also migrates on its own. A deletion would abort its transition, so this waits."""
    if controller.is_idle(own):
        forget_migrations()
