"""Synchronizes the guests' definitions, and applies the records that concern guests."""

from __future__ import annotations

import json
import logging
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path

from agent.backup import disaster_recovery
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.digests import get_digests_path, read_digests
from agent.cluster.store.records import RecordFamily
from agent.cluster.store.registry import HOME_NODES, REPLICATION_JOBS, Watcher
from agent.configuration.store import read_local_section
from agent.core import hints
from agent.core.errors import SlipwayError
from agent.core.files import write_if_changed
from agent.core.wait import poll_until
from agent.ha.memory import reconcile_memory
from agent.ha.migration_history import reconcile_migrations
from agent.ha.placement import section as placement
from agent.ha.placement.enforcement import reconcile_constraints
from agent.ha.replication.reconcile import reconcile_replication
from agent.lifecycle.maintenance.drain import start_maintenance_if_needed
from agent.lifecycle.upgrade.trigger import start_upgrade_if_needed
from agent.node.guest_lock import seems_locked
from agent.ownership import changes
from agent.ownership.keys import parse_guest_key
from agent.ownership.query import HA_MARKER_DIR
from agent.ownership.sync import synchronize
from agent.service.reconcile.mirrors import constrain_guests

REPLICATION, MAINTENANCE = map(get_digests_path, (Watcher.REPLICATION, Watcher.MAINTENANCE))
RECORDS = (get_digests_path(Watcher.GUESTS), REPLICATION, MAINTENANCE)
# The digests of the guests' records that the last successful run has handled.
HANDLED = hints.FOLDER / "guests.handled"
# An operation that is changing a guest publishes it itself, if it finishes within this time.
OPERATION_SECONDS = 1

log = logging.getLogger(__name__)


def reconcile_guests() -> list[str]:
    """Raises TransientError without quorum, and SlipwayError or OSError."""
    digests, cluster = read_digests(Watcher.GUESTS), ClusterSnapshot()
    try:
        synchronize(None, cluster)
        apply_guest_records(cluster)
    finally:
        # The whole cluster depends on this, whatever fails on this node.
        waiting = _reconcile_placement(cluster)
    write_if_changed(HANDLED, json.dumps(digests))
    return waiting


def update_guests(changed: Collection[Path]) -> list[str]:
    """Like `reconcile_guests`, for the guests and concerns that these changed files affect."""
    digests, handled = read_digests(Watcher.GUESTS), _read_handled()
    recorded = changes.select_changed_keys(handled, digests)
    local = changes.select_keys_of_files(set(changed).difference(RECORDS))
    if recorded is None or local is None:
        return reconcile_guests()
    # An HA-managed guest's record may have changed while the guest runs here.
    managed = {key for key in recorded if changes.is_managed(key, handled, digests)}
    keys = managed | {key for key in recorded | local if not changes.is_settled(key, digests)}
    names = [parse_guest_key(key)[1] for key in keys - recorded]
    poll_until(bool, lambda: not any(map(seems_locked, names)), OPERATION_SECONDS, 0.05)
    replicates = REPLICATION in changed or _has_any(Watcher.REPLICATION, REPLICATION_JOBS, recorded)
    maintains = MAINTENANCE in changed or _has_any(Watcher.MAINTENANCE, HOME_NODES, recorded)
    cluster, waiting = ClusterSnapshot(), list[str]()
    # Without any guests, this only requires quorum.
    if keys or replicates or maintains:
        synchronize(keys, cluster)
    if replicates:
        reconcile_replication()
    if maintains:
        _start_maintenance(cluster)
    # Every node records its RAM when the cluster gets its first HA-managed guest.
    is_first = bool(managed) and not any(name.startswith(changes.HA_PREFIX) for name in handled)
    if is_first or any((HA_MARKER_DIR / key).exists() for key in managed):
        _record_needs(cluster)
    if managed or MAINTENANCE in changed or _has_rule(recorded):
        waiting = _reconcile_placement(cluster)
    write_if_changed(HANDLED, json.dumps(digests))
    return waiting


def apply_guest_records(cluster: ClusterSnapshot) -> None:
    """Bring replication, maintenance and upgrades into line with the records."""
    reconcile_replication()
    disaster_recovery.sync_encryption_certificate(cluster.texts())
    _start_maintenance(cluster)
    _record_needs(cluster)


def _read_handled() -> Mapping[str, str]:
    with suppress(OSError, ValueError, TypeError):
        return dict(json.loads(HANDLED.read_text()))
    return {}


def _has_any(watcher: Watcher, records: RecordFamily[str], keys: Collection[str]) -> bool:
    digests = read_digests(watcher)
    return any(records[key].exists(digests) for key in keys)


def _has_rule(keys: Collection[str]) -> bool:
    rules = read_local_section(placement.SECTION).active.values() if keys else ()
    return any(parse_guest_key(key)[1] in rule.guests for rule in rules for key in keys)


def _start_maintenance(cluster: ClusterSnapshot) -> None:
    start_maintenance_if_needed(local_node_name(), cluster.texts())
    start_upgrade_if_needed(local_node_name(), cluster.texts())


def _record_needs(cluster: ClusterSnapshot) -> None:
    try:
        constrain_guests()
        reconcile_memory(local_node_name(), cluster)
    except SlipwayError as error:
        log.warning("Pacemaker does not know the guests' current needs: %s", error)


def _reconcile_placement(cluster: ClusterSnapshot) -> list[str]:
    waiting = reconcile_constraints(local_node_name(), cluster)
    reconcile_migrations(local_node_name())
    return waiting
