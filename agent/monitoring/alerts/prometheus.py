"""Exports metrics for the textfile collector of the Prometheus node exporter."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from agent.core.files import write_atomically
from agent.monitoring.overview.model import NodeReport, Overview
from agent.monitoring.overview.problems import get_section_value
from agent.monitoring.overview.problems.ceph import get_ceph_status
from agent.storage.ceph.model import CephStatus

# Debian's prometheus-node-exporter reads the *.prom files in this directory.
TEXTFILE_PATH = Path("/var/lib/prometheus/node-exporter/slipway.prom")
# These are the values of Ceph's own metric `ceph_health_status`.
CEPH_HEALTH = {"ok": 0, "warning": 1, "critical": 2}


def write_metrics(found: Overview, path: Path = TEXTFILE_PATH) -> None:
    """Write the metrics file if the node exporter is installed. Raises OSError."""
    if path.parent.is_dir():
        write_atomically(path, format_metrics(found))


def delete_metrics(path: Path = TEXTFILE_PATH) -> None:
    """Delete the metrics file, so that only the notifier exports each metric. Raises OSError."""
    path.unlink(missing_ok=True)


def format_metrics(found: Overview) -> str:
    """Format the overview in the Prometheus text format."""
    lines = []
    for problem in found.problems:
        labels = {"name": problem.name, "node": problem.node, "level": problem.level}
        lines.append(_format_sample("problem", 1, **labels))
    if state := get_section_value(found.cluster, "cluster"):
        lines.append(_format_sample("quorate", state["quorum"]["quorate"]))
        lines.append(_format_sample("nodes_that_may_fail", state["quorum"]["may_fail"]))
    if (ceph := get_ceph_status(found)) and ceph.state != "absent":
        lines += _format_ceph(ceph)
    for node, answer in found.nodes.items():
        lines.append(_format_sample("up", not answer.error, node=node))
        lines += _format_node(node, answer)
    return "".join(f"{line}\n" for line in dict.fromkeys(lines))


def _format_ceph(status: CephStatus) -> Iterator[str]:
    yield _format_sample("ceph_health", CEPH_HEALTH[status.health])
    for disk in status.disks:
        labels = {"node": disk.node, "disk": disk.name}
        yield _format_sample("ceph_disk_up", disk.is_up, **labels)
        if disk.size_bytes:
            yield _format_sample("ceph_disk_used_bytes", disk.used_bytes, **labels)
            yield _format_sample("ceph_disk_capacity_bytes", disk.size_bytes, **labels)


def _format_node(node: str, answer: NodeReport) -> Iterator[str]:
    if answer.error:
        return
    for storage in (get_section_value(answer, "storages") or {}).get("storages", ()):
        labels = {"node": node, "storage": storage["name"]}
        yield _format_sample("storage_used_bytes", storage["used_bytes"], **labels)
        yield _format_sample("storage_capacity_bytes", storage["capacity_bytes"], **labels)
    for guest in (get_section_value(answer, "guests") or {}).get("guests", ()):
        labels = {"node": node, "guest": guest["name"], "kind": guest["kind"]}
        yield _format_sample("guest_running", guest["state"] == "running", **labels)


def _format_sample(name: str, number: Any, /, **labels: str) -> str:
    pairs = ",".join(f'{key}="{_escape(text)}"' for key, text in labels.items())
    return f"slipway_{name}{{{pairs}}} {int(number)}"


def _escape(text: str) -> str:
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
