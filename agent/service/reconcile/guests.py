"""Synchronizes the guests' definitions, and applies the records that concern guests."""

from __future__ import annotations

import logging

from agent.backup import disaster_recovery
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import SlipwayError
from agent.ha.memory import reconcile_memory
from agent.ha.migration_history import reconcile_migrations
from agent.ha.placement.enforcement import reconcile_constraints
from agent.ha.replication.reconcile import reconcile_replication
from agent.lifecycle.maintenance.drain import start_maintenance_if_needed
from agent.lifecycle.upgrade.trigger import start_upgrade_if_needed
from agent.ownership.sync import sync_definitions
from agent.service.reconcile.mirrors import constrain_guests

log = logging.getLogger(__name__)


def reconcile_guests() -> list[str]:
    """Raises TransientError without quorum, and SlipwayError or OSError."""
    try:
        sync_definitions()
        apply_guest_records()
    finally:
        # The whole cluster depends on this, whatever fails on this node.
        waiting = reconcile_constraints(local_node_name())
        reconcile_migrations(local_node_name())
    return waiting


def apply_guest_records() -> None:
    """Bring replication, maintenance and upgrades into line with the records."""
    reconcile_replication()
    records, own = Cib().texts(), local_node_name()
    disaster_recovery.sync_encryption_certificate(records)
    start_maintenance_if_needed(own, records)
    start_upgrade_if_needed(own, records)
    try:
        constrain_guests()
        reconcile_memory(own)
    except SlipwayError as error:
        log.warning("Pacemaker does not know the guests' current needs: %s", error)
