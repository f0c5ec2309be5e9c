"""The reconciliation that slipway-guests.service runs when definitions or records change."""

from __future__ import annotations

import logging

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.core.caller import Role
from agent.core.errors import SlipwayError, TransientError
from agent.core.operation import Request, operation
from agent.guests.backup import disaster_recovery, schedule
from agent.guests.definitions.sync import sync_definitions
from agent.guests.ha.memory import reconcile_memory
from agent.guests.maintenance.drain import start_maintenance_if_needed
from agent.guests.replication.reconcile import reconcile_replication
from agent.upgrade.trigger import start_upgrade_if_needed

log = logging.getLogger(__name__)


@operation("guest.sync", role=Role.ROOT, changes=True)
def reconcile_node(_request: Request) -> None:
    """Synchronize definitions, then apply the cluster's records to this node.

    A transient error is only logged, because the service runs again soon.
    """
    try:
        sync_definitions()
    except TransientError as error:
        log.info("%s", error.message)
        return
    reconcile_replication()
    records, own = Cib().texts(), local_node_name()
    schedule.reconcile_units(records)
    disaster_recovery.sync_encryption_certificate(records)
    start_maintenance_if_needed(own, records)
    start_upgrade_if_needed(own, records)
    try:
        reconcile_memory(own)
    except SlipwayError as error:
        log.warning("Pacemaker does not know the guests' current memory: %s", error)
