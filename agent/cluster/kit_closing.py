"""Close the kit: remove its absent nodes, and replace the key that every answer file holds.

Each stage is recorded before it is acted on, so the controller resumes an interrupted closing.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterable

from agent.cluster.kit_state import KIT, KitState
from agent.cluster.membership_lock import lock_membership
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import Transaction
from agent.core.errors import TransientError
from agent.core.process import run
from agent.node import clock

# Replacing the key needs pcsd on every member, so the last node gets this long to start.
SETTLE_SECONDS = 120
# Without a time server, the clock may be ahead by a time zone.
UNTRUSTED_CLOCK_SECONDS = 24 * 3600
SECONDS = 120
log = logging.getLogger(__name__)


def close_kit(shared: RecordStore, pcsd: Pcsd) -> tuple[str, ...]:
    """Close the kit if there is one, and return the nodes that were removed.

    The caller holds the membership lock. The controller replaces Corosync's key afterwards. Raises
    SlipwayError.
    """
    texts = shared.texts()
    state = KIT.read(texts)
    if state is None or state.stage == "closed":
        return ()
    if not KIT.compare_and_swap(shared, texts, state.model_copy(update={"stage": "closing"})):
        raise TransientError("a node of the kit has just arrived", hint="Repeat the command.")
    configured = {node.name for node in corosync_conf.require_corosync_conf().nodes}
    if listed := [node for node in state.absent if node in configured]:
        log.warning("the kit is closed; these nodes now need a join token: %s", ", ".join(listed))
        pcsd.remove_nodes(listed)
    elif state.absent:
        purge_nodes(state.absent)
    if state.absent:
        pcsd.forget_hosts(state.absent)
    change = Transaction()
    change.write(KIT, state.model_copy(update={"stage": "closed", "absent": ()}))
    change.write(registry.COROSYNC_KEY_PENDING, True)
    change.commit(shared)
    return state.absent


def purge_nodes(names: Iterable[str]) -> None:
    """Make the running cluster forget nodes that corosync.conf no longer has."""
    run(["corosync-cfgtool", "-R"], timeout=SECONDS)
    for name in names:
        run(["crm_node", "--force", "--remove", name], timeout=SECONDS)


def is_closing_due(state: KitState, now: float, *, clock_trusted: bool) -> bool:
    """Return whether the kit has no further use. Pure."""
    if state.stage != "open":
        return state.stage == "closing"
    if state.absent:
        return now >= state.expires + (0 if clock_trusted else UNTRUSTED_CLOCK_SECONDS)
    return abs(now - state.last_arrival) >= SETTLE_SECONDS


def close_kit_when_due(own: str, shared: RecordStore, pcsd: Pcsd) -> None:
    """On the controller, close a kit that has no further use, once all members are online."""
    state = KIT.read(shared.texts())
    if not state or not is_closing_due(state, time.time(), clock_trusted=clock.is_clock_trusted()):
        return
    view = _read_view_on_controller(own)
    if view and {node.name for node in view.nodes}.difference(state.absent) <= set(view.online):
        with lock_membership(shared, own):
            close_kit(shared, pcsd)


def delete_kit_records(own: str, shared: RecordStore) -> None:
    """On the controller, delete a closed kit's records after Corosync's key was replaced.

    Every member has taken part in that, and so has opened its grant.
    """
    texts = shared.texts()
    state = KIT.read(texts)
    if state is None or state.stage != "closed" or registry.COROSYNC_KEY_PENDING.exists(texts):
        return
    if not _read_view_on_controller(own):
        return
    change = Transaction()
    change.delete(KIT)
    for node in registry.KIT_GRANTS.list_keys(texts):
        change.delete(registry.KIT_GRANTS[node])
    change.commit(shared)


def _read_view_on_controller(own: str) -> crm_mon.PacemakerView | None:
    view = crm_mon.read_pacemaker()
    return view if view and view.controller == own else None
