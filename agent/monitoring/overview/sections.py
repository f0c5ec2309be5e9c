"""The sections of each report, and the operation that supplies each of them.

Other members and the dashboard read the sections, so their JSON must stay compatible.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cache, partial
from typing import Any

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.operation import Operation, load_operations
from agent.monitoring.inventory.node.usage import read_storages
from agent.monitoring.overview.model import ReportSection, ReportSubject
from agent.node.stack import find_missing_role
from agent.storage.management.operations import StorageList, list_storages

# A daemon must not look for modules again, because an upgrade may have replaced them.
_load_registry = cache(load_operations)


@dataclass(frozen=True)
class Section:
    """`read` returns a section. Errors name `command`, with which a user gets the same data."""

    command: str
    read: Callable[[ClusterSnapshot], ReportSection]
    operation: str = ""

    def load_operation(self) -> Operation[Any, Any]:
        """Return the operation that supplies it."""
        return _load_registry()[self.operation]


def _query(name: str, command: str) -> Section:
    return Section(f"slipway {command}", partial(_call_operation, name), name)


def _call_operation(name: str, cluster: ClusterSnapshot) -> ReportSection:
    """Run an operation in this process, without the router."""
    operation = _load_registry()[name]
    return ReportSection(
        value=operation.dump_result(operation(operation.parse_request({}), cluster))
    )


def _read_storages(_cluster: ClusterSnapshot) -> ReportSection:
    """The inventory needs the same reading."""
    return ReportSection(value=list_storages.dump_result(StorageList(read_storages())))


SECTIONS: Mapping[ReportSubject, Mapping[str, Section]] = {
    "node": {
        "status": _query("status", "status --json"),
        "guests": _query("guest.list", "guest list --json"),
        "storages": Section("slipway storage list --json", _read_storages, list_storages.name),
        "templates": _query("template.list", "template list --json"),
        "health": _query("watch.show", "watch show"),
        "configuration": _query("config.status.here", "config status --here --json"),
        "reconcilers": _query("reconcile.status", "reconcile status --json"),
    },
    "backups": {
        "backups": _query("backup.status", "backup status --json"),
        "coverage": _query("backup.coverage", "backup coverage"),
        "names": _query("guest.name-problems", "guest name-problems"),
    },
    "cluster": {
        "cluster": _query("cluster.status", "cluster status --json"),
        "guests": _query("guest.list-cluster", "guest list --cluster --json"),
        "ha": _query("ha.list", "ha list --json"),
        "placement": _query("ha.placement", "ha placement"),
        "replicas": _query("replicate.list", "replicate list --json"),
        "address": _query("cluster.address.show", "cluster address show --json"),
        "maintenance": _query("maintenance.status", "maintenance status --json"),
        "upgrade": _query("upgrade.status", "upgrade status --json"),
        "alerts": _query("alerts.show", "alerts show --json"),
    },
    "maintenance": {"table": _query("maintenance.table", "maintenance table")},
    "events": {"events": _query("events.here", "events --here --json")},
    "upgrade": {
        "checks": _query("upgrade.node", "upgrade node"),
        "installation": _query("upgrade.installed", "upgrade installed"),
    },
    "ceph": {"ceph": _query("ceph.status", "ceph status --json")},
}
# These sections are read one after another, because they only read files or query Pacemaker.
SEQUENTIAL_SECTIONS: Mapping[ReportSubject, tuple[str, ...]] = {
    "node": ("status", "templates", "health", "configuration", "reconcilers"),
    "cluster": tuple(SECTIONS["cluster"]),
}


def select_sections(subject: ReportSubject) -> dict[str, Section]:
    """Return the sections of a report, without those of roles that this node's stack lacks."""
    sections = SECTIONS[subject].items()
    return {name: each for name, each in sections if not find_missing_role(each.operation)}
