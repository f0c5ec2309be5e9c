"""Exports metrics for the textfile collector of the Prometheus node exporter."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from agent.core.files import write_atomically
from agent.monitoring.overview.model import NodeReport, Overview
from agent.monitoring.overview.problems import get_section_value
from agent.monitoring.overview.problems.ceph import get_ceph_status
from agent.storage.ceph.model import CephStatus

# Debian's prometheus-node-exporter reads the *.prom files in this directory.
TEXTFILE_PATH = Path("/var/lib/prometheus/node-exporter/slipway.prom")
# These are the values of Ceph's own metric `ceph_health_status`.
CEPH_HEALTH = {"ok": 0, "warning": 1, "critical": 2}

# The name without its prefix, the value and the labels.
Sample = tuple[str, float, dict[str, str]]


def write_metrics(found: Overview, path: Path = TEXTFILE_PATH) -> None:
    """Write the metrics file if the node exporter is installed. Raises OSError."""
    if path.parent.is_dir():
        # The metrics name guests. The exporter's package gives its home directory to its group.
        exporter = path.parent.parent.stat().st_gid
        write_atomically(path, format_metrics(found), mode=0o640, group=exporter)


def delete_metrics(path: Path = TEXTFILE_PATH) -> None:
    """Delete the metrics file, so that only the notifier exports each metric. Raises OSError."""
    path.unlink(missing_ok=True)


def format_metrics(found: Overview) -> str:
    """Format the overview in the Prometheus text format."""
    # The node's service imports this module, but never writes metrics.
    from prometheus_client import Metric

    from agent.core.metrics import format_families

    # The exporter rejects a sample that occurs twice.
    samples = {(x[0], *x[2].values()): x for x in _list_samples(found)}
    families: dict[str, Metric] = {}
    for name, value, labels in samples.values():
        family = families.setdefault(
            name, Metric(f"slipway_{name}", name.replace("_", " "), "untyped")
        )
        family.add_sample(family.name, labels, value)
    return format_families(families.values())


def _list_samples(found: Overview) -> Iterator[Sample]:
    for problem in found.problems:
        yield "problem", 1, {"name": problem.name, "node": problem.node, "level": problem.level}
    if state := get_section_value(found.cluster, "cluster"):
        yield "quorate", state["quorum"]["quorate"], {}
        yield "nodes_that_may_fail", state["quorum"]["may_fail"], {}
    if (ceph := get_ceph_status(found)) and ceph.state != "absent":
        yield from _list_ceph_samples(ceph)
    for node, answer in found.nodes.items():
        yield "up", not answer.error, {"node": node}
        if not answer.error:
            yield from _list_node_samples(node, answer)


def _list_ceph_samples(status: CephStatus) -> Iterator[Sample]:
    yield "ceph_health", CEPH_HEALTH[status.health], {}
    for disk in status.disks:
        labels = {"node": disk.node, "disk": disk.name}
        yield "ceph_disk_up", disk.is_up, labels
        if disk.size_bytes:
            yield "ceph_disk_used_bytes", disk.used_bytes, labels
            yield "ceph_disk_capacity_bytes", disk.size_bytes, labels


def _list_node_samples(node: str, answer: NodeReport) -> Iterator[Sample]:
    for storage in (get_section_value(answer, "storages") or {}).get("storages", ()):
        labels = {"node": node, "storage": storage["name"]}
        yield "storage_used_bytes", storage["used_bytes"], labels
        yield "storage_capacity_bytes", storage["capacity_bytes"], labels
    for guest in (get_section_value(answer, "guests") or {}).get("guests", ()):
        labels = {"node": node, "guest": guest["name"], "kind": guest["kind"]}
        yield "guest_running", guest["state"] == "running", labels
