"""Deletes finished live migrations from Pacemaker's history, where they can hide a running VM.

Pacemaker 3.0 pairs a `migrate_to` with any `migrate_from` of the same two nodes, however old. If it
plans again between the two actions, it therefore regards the VM as stopped, although it runs on the
target, and may start it on a third node too.
"""

from __future__ import annotations

from agent.cluster.pacemaker import controller
from agent.cluster.pacemaker.query import SECONDS
from agent.core.process import run

# A successful stop has superseded these, so the next election would drop them too.
_FINISHED = (
    "--xpath=/cib/status/node_state/lrm/lrm_resources/lrm_resource[@type='VirtualDomain']{}"
    "/lrm_rsc_op[starts-with(@operation, 'migrate_')][@rc-code=0]"
    "[@call-id < ../lrm_rsc_op[@operation='stop'][@rc-code=0]/@call-id]"
)


def forget_migrations(resource: str = "") -> None:
    """Delete the finished migrations of one resource, or of all. Raises SlipwayError."""
    xpath = _FINISHED.format(resource and f"[@id='{resource}']")
    if not run(["cibadmin", "--query", xpath], check=False, timeout=SECONDS).status:
        run(["cibadmin", "--delete-all", "--force", xpath], timeout=SECONDS)


def reconcile_migrations(own: str) -> None:
    """Pacemaker also migrates on its own. A deletion would abort its transition, so this waits."""
    if controller.is_idle(own):
        forget_migrations()
