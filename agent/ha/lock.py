"""The locks of an HA change."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import TypeVar

from agent.cluster import membership_lock
from agent.cluster.membership_lock import LOCK_RETRIES, lock_membership
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.controller import wait_for_failover
from agent.cluster.pacemaker.corosync_conf import require_corosync_conf
from agent.cluster.pacemaker.guard import NO_MATCH
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed, TransientError
from agent.core.lock import file_lock
from agent.core.wait import retry_with_backoff
from agent.node.guest_lock import lock_guests

T = TypeVar("T")


@contextmanager
def lock_ha_configuration(
    operation: str, cluster: ClusterSnapshot, *guests: str, skip: bool = False
) -> Iterator[None]:
    """Lock the guests on this node, and then the configuration of the whole cluster.

    HA changes share groups and cluster properties, and depend on the list of members. They
    therefore take the membership lock, and wait while another member holds it.
    """
    with lock_guests(guests, operation, skip=skip), ExitStack() as stack:
        if not skip:
            _wait_until_writable()
            _acquire(stack, cluster)
        yield


def change_in_one_write(
    operation: str, guest: str, change: Callable[[bool], T], cluster: ClusterSnapshot
) -> T:
    """Like `lock_ha_configuration`, but normally save the lock's two writes.

    `change(True)` must make its write depend on the version of the configuration that it has read.
    If that write matches nothing, or the lock is taken, `change(False)` runs under the lock.
    """
    with lock_guests([guest], operation), ExitStack() as stack:
        _wait_until_writable()
        with file_lock(membership_lock.FILE):
            cluster.refresh()
            cluster.require_quorum()
            try:
                if not membership_lock.LOCK.exists(cluster.texts()):
                    return change(True)
            except CommandFailed as error:
                if (error.argv[0], error.status) != ("cibadmin", NO_MATCH):
                    raise
        _acquire(stack, cluster)
        return change(False)


def _wait_until_writable() -> None:
    require_corosync_conf()
    wait_for_failover()


def _acquire(stack: ExitStack, cluster: ClusterSnapshot) -> None:
    def attempt() -> None:
        cluster.refresh()
        cluster.require_quorum()
        stack.enter_context(lock_membership(cluster, local_node_name()))

    retry_with_backoff(attempt, TransientError, lambda _error, _wait: None, LOCK_RETRIES)
    cluster.refresh()
