"""The locks of an HA change."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from agent.cluster.membership_lock import LOCK_RETRIES, lock_membership
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.controller import wait_for_failover
from agent.cluster.pacemaker.corosync_conf import require_corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import TransientError
from agent.core.wait import retry_with_backoff
from agent.node.guest_lock import lock_guests


@contextmanager
def lock_ha_configuration(
    operation: str, cluster: ClusterSnapshot, *guests: str, skip: bool = False
) -> Iterator[None]:
    """Lock the guests on this node, and then the configuration of the whole cluster.

    HA changes share groups and cluster properties, and depend on the list of members. They
    therefore take the membership lock, and wait while another member holds it.
    """
    with lock_guests(guests, operation, skip=skip), ExitStack() as stack:

        def acquire() -> None:
            cluster.refresh()
            cluster.require_quorum()
            stack.enter_context(lock_membership(cluster, local_node_name()))

        if not skip:
            require_corosync_conf()
            wait_for_failover()
            retry_with_backoff(acquire, TransientError, lambda _error, _wait: None, LOCK_RETRIES)
            cluster.refresh()
        yield
