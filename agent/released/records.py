"""The record names and stores that 0.1.0 and 0.2.0 published."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from agent.cluster.local_store import LocalRecordStore
from agent.cluster.removal_cleanup import NODE_RECORDS
from agent.cluster.store import registry
from agent.definitions.replication_records import select_divergence_record, select_outcome_record
from agent.monitoring.alerts.state import STATE_DIR, delete_alert_state

ACTIVE_ALERTS = registry.ACTIVE_ALERTS.name
ALERT_SETTINGS = registry.ALERT_SETTINGS.name
ALERT_SILENCES = registry.ALERT_SILENCES.name
ARRIVING_CONTAINERS = registry.ARRIVING_CONTAINERS.prefix
AUTHORITY = registry.AUTHORITY.name
BACKUP_CERTIFICATE = registry.BACKUP_CERTIFICATE.name
BACKUP_SCHEDULES = registry.BACKUP_SCHEDULES.prefix
COROSYNC_KEY_PENDING = registry.COROSYNC_KEY_PENDING.name
DIVERGENCES = registry.DIVERGENCES.prefix
DRAIN_RULES = registry.DRAIN_RULES.prefix
HOME_NODES = registry.HOME_NODES.prefix
LEAVE_REQUESTS = registry.LEAVE_REQUESTS.prefix
MAINTENANCE = registry.MAINTENANCE.prefix
MEMBERSHIP_LOCK = registry.MEMBERSHIP_LOCK.name
PCSD_TOKEN_REQUESTS = registry.PCSD_TOKEN_REQUESTS.prefix
RENEWAL_REQUESTS = registry.RENEWAL_REQUESTS.prefix
RENEWAL_RESPONSES = registry.RENEWAL_RESPONSES.prefix
REPLICATED_DISKS = registry.REPLICATED_DISKS.prefix
REPLICATION_JOBS = registry.REPLICATION_JOBS.prefix
REPLICATION_KEYS = registry.REPLICATION_KEYS.prefix
REPLICATION_OUTCOMES = registry.REPLICATION_OUTCOMES.prefix
REQUESTED_ADDRESSES = registry.REQUESTED_ADDRESSES.prefix
SERVER_CERTIFICATE_REQUESTS = registry.SERVER_CERTIFICATE_REQUESTS.prefix
SERVER_CERTIFICATE_RESPONSES = registry.SERVER_CERTIFICATE_RESPONSES.prefix
SHUTDOWNS = registry.SHUTDOWNS.prefix
UPGRADE_PLAN = registry.UPGRADE_PLAN.name
UPGRADE_PROGRESS = registry.UPGRADE_PROGRESS.prefix
OF_NODE = tuple(family.prefix.removesuffix("-") for family in NODE_RECORDS)


class AlertStore(Protocol):
    """A key-value store of strings, such as the CIB."""

    def texts(self) -> dict[str, str]:
        """Return all records by name."""

    def replace(self, name: str, text: str) -> None:
        """Create or overwrite a record."""


@dataclass(frozen=True)
class FileAlertStore(LocalRecordStore):
    """The record store of a node that sends its own notifications."""

    folder: Path = STATE_DIR

    def clear(self) -> None:
        """Delete the records of active alerts and silences."""
        delete_alert_state(self)


def pem_to_one_line(pem: str) -> str:
    """Encode PEM text for a record."""
    return registry.PEM.format(pem)


def format_outcome_name(key: str, node: str) -> str:
    """Return the name of the record of one target's replication result."""
    return select_outcome_record(key, node).name


def format_divergence_name(key: str, node: str) -> str:
    """Return the name of the record of a node's newer disks."""
    return select_divergence_record(key, node).name
