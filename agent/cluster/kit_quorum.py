"""Keep removed nodes and the kit's absent ones from blocking quorum.

With wait_for_all, Corosync grants quorum only after it has seen every configured node at once. That
prevents a second quorate partition beside one that auto_tie_breaker has kept running. A node that
is not a member cannot be such a partition, so the wait ends when all others are online.
"""

from __future__ import annotations

import logging

from agent.cluster.kit_state import list_absent_nodes
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.removal_cleanup import list_missed_removals
from agent.cluster.store.backend import RecordStore
from agent.cluster.view import has_quorum
from agent.core.errors import CommandFailed
from agent.core.process import run

SECONDS = 30
log = logging.getLogger(__name__)


def cancel_wait_for_all() -> None:
    """End the wait on the nodes that see each other. Quorum still requires a majority."""
    run(["corosync-cmapctl", "-s", "quorum.cancel_wait_for_all", "u8", "1"], timeout=SECONDS)


def stop_waiting_for_absent_nodes(shared: RecordStore) -> None:
    """End the wait if only removed nodes or the kit's absent ones are missing.

    Raises SlipwayError.
    """
    try:
        if not _list_non_members(shared) or has_quorum():
            return
        view = crm_mon.read_pacemaker()
        # Read again: only now the CIB is known to be the newest of all online nodes.
        absent = _list_non_members(shared)
    except CommandFailed:
        return
    configured = {node.name for node in corosync_conf.require_corosync_conf().nodes}
    if view and configured.difference(absent) <= set(view.online):
        log.info("all members are online, so quorum does not wait for %s", ", ".join(absent))
        cancel_wait_for_all()


def _list_non_members(shared: RecordStore) -> list[str]:
    texts = shared.texts()
    return sorted({*list_absent_nodes(texts), *list_missed_removals(texts)})
