"""The loop of slipway-watch.service: periodic health checks and notifications."""

from __future__ import annotations

import logging
import time
from typing import NoReturn

from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.obstacle import describe_error_with_remedy
from agent.monitoring.alerts.delivery import read_delivery_health
from agent.monitoring.alerts.notifier import Notifier
from agent.monitoring.health import collector
from agent.monitoring.health.isolation import isolate_failure
from agent.monitoring.overview.client import OverviewPoller, has_ceph_files
from agent.monitoring.overview.collector import collect_in_order
from agent.monitoring.overview.model import NodeReport, Overview
from agent.monitoring.overview.sections import select_sections
from agent.storage.ceph.availability import is_set_up

# The check interval. A notification is sent within a minute, even with a confirming second check
# and a timeout for an offline node in both.
CHECK_INTERVAL_SECONDS = 40.0
# All nodes check at the same moment; the notifying node waits this long for the others' results.
PEER_WAIT_SECONDS = 4.0
log = logging.getLogger(__name__)


def has_cluster_ceph() -> bool:
    """Return whether the cluster has Ceph, even if this node could not be set up to use it."""
    try:
        return has_ceph_files() or is_set_up()
    except SlipwayError:
        return False


def monitor_forever() -> NoReturn:
    """Run health checks and send notifications until the process is terminated."""
    cluster = ClusterSnapshot()
    checks = {
        **collector.HEALTH_CHECKS,
        **collector.make_cluster_checks(cluster),
        "delivery": collector.HealthCheck(read_delivery_health),
    }
    watcher = collector.HealthCollector(collector.load(), checks)
    nodes = OverviewPoller(local_node_name(), has_ceph=has_cluster_ceph)

    def overview() -> Overview:
        # Only the notifying member looks, each time after a wait.
        cluster.refresh()
        parts = collect_in_order(select_sections("cluster"), cluster)
        return nodes.nodes_of(NodeReport(parts=parts))

    notifier = Notifier(nodes.own, overview)
    while True:
        # The checks read only Pacemaker's status, so the records are first read after the wait.
        cluster.refresh()
        with isolate_failure("this node's health"):
            collector.save(watcher.look(time.time()))
        time.sleep(PEER_WAIT_SECONDS)
        try:
            notifier.round(time.time(), cluster)
        except Exception as error:
            log.warning(
                "alerts cannot be processed now: %s", describe_error_with_remedy(error).what
            )
        time.sleep(CHECK_INTERVAL_SECONDS - time.time() % CHECK_INTERVAL_SECONDS)
