"""The cluster's part of a volume group's lock: a record that names the node that holds it.

The lock never expires, because a holder that has stalled can still write. It is broken only if
Pacemaker has fenced the holder, or if the holder reports that none of its processes changes the
group, as it does after a reboot or a crash of the command.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import crm_mon
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.controller import wait_for_failover
from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import Record
from agent.core.cancellation import raise_if_cancelled, uninterruptible
from agent.core.errors import SlipwayError, TransientError
from agent.core.progress import report_note
from agent.runtime.dispatch import router
from agent.storage.locks import local
from agent.storage.locks.local import GroupRequest, is_group_changing

# A caller times out when the same holder has had the lock for this long. Fencing takes less.
WAIT_SECONDS = 180.0
# A change takes less than this, so only then is the holder examined.
CHECK_SECONDS = 5.0
POLL_SECONDS = 0.2


@dataclass(frozen=True)
class Holder:
    """The node that has the lock, and since when, in seconds since 1970."""

    node: str
    since: int
    nonce: str

    def __str__(self) -> str:
        return f"{self.node} {self.since} {self.nonce}"


def _parse_holder(text: str) -> Holder:
    node, since, nonce = text.split()
    return Holder(node, int(since), nonce)


LOCKS = registry.VOLUME_GROUP_LOCKS.with_codec(_parse_holder)


def select_lock_record(group: str) -> Record[Holder]:
    """Return a group's record. Its name is an XML ID, which cannot contain a plus sign."""
    return LOCKS[group.replace("+", "_")]


@contextmanager
def lock_volume_group(group: str) -> Iterator[None]:
    """Hold the lock of a shared volume group. Raises SlipwayError, also without quorum."""
    if is_member := local_daemons.is_cluster_configured():
        wait_for_failover()
    with local.lock_locally(group), ExitStack() as stack:
        if is_member:
            stack.enter_context(hold_record(Cib(), group, local_node_name(), is_abandoned))
        yield


@contextmanager
def hold_record(
    store: RecordStore, group: str, node: str, may_break: Callable[[str, Holder], bool]
) -> Iterator[None]:
    """Hold the group's record for `node`. The caller has that node's file lock."""
    mine = _acquire(store, group, node, may_break)
    is_writing = False
    try:
        yield
    except KeyboardInterrupt:
        # Cancellation cannot end a command that waits for I/O.
        is_writing = local.is_lvm_writing()
        raise
    finally:
        # A record that stays, also without quorum, is later found to be abandoned.
        if not is_writing:
            with uninterruptible(), suppress(SlipwayError):
                select_lock_record(group).delete(store, mine)


def _acquire(
    store: RecordStore, group: str, node: str, may_break: Callable[[str, Holder], bool]
) -> Holder:
    record = select_lock_record(group)
    last, first_seen, next_check = None, 0.0, 0.0
    while True:
        raise_if_cancelled()
        seen, now = store.texts(), time.monotonic()
        holder = record.read(seen)
        if holder != last:
            last, first_seen, next_check = holder, now, now + CHECK_SECONDS
        is_free = holder is None
        if holder and (holder.node == node or now >= next_check):
            is_free, next_check = may_break(group, holder), now + CHECK_SECONDS
        if is_free:
            mine = Holder(node, int(time.time()), secrets.token_hex(8))
            if record.compare_and_swap(store, seen, mine):
                return mine
        elif holder and now - first_seen >= WAIT_SECONDS:
            raise TransientError(
                f"the volume group {group} is locked by {holder.node}, which may still write to it",
                hint=f"Repeat the command later. If {holder.node} is powered off, run: "
                f"pcs stonith confirm {holder.node}",
            )
        time.sleep(POLL_SECONDS)


def is_abandoned(group: str, holder: Holder) -> bool:
    """Return whether the holder is known to be unable to write to the group."""
    if holder.node == local_node_name():
        return not local.is_lvm_writing()
    report_note(f"Waiting for {holder.node}, which has locked the volume group {group}.")
    if (view := crm_mon.read_pacemaker()) and was_fenced(holder, view):
        return True
    try:
        return not router.call(is_group_changing, GroupRequest(volume_group=group), holder.node)
    except (SlipwayError, OSError):
        return False


def was_fenced(holder: Holder, view: crm_mon.PacemakerView) -> bool:
    """Return whether the holder was fenced after it took the lock, and is still gone. Pure."""
    nodes = (node for node in view.nodes if node.name == holder.node)
    if not view.quorate or any(node.online or node.unclean or node.pending for node in nodes):
        return False
    return any(
        datetime.fromisoformat(event.completed).timestamp() > holder.since
        for event in view.fenced
        if event.target == holder.node and event.status == "success" and event.completed
        if event.action != "on"
    )
