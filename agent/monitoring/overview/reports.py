"""This node's reports, which the node's service offers to the dashboard and other members.

Reports are not filtered, so usr/lib/slipway/guard-consoles opens their port only to root and the
tunnel. They are cached briefly, so that many open dashboards cost no more than one.
"""

from __future__ import annotations

from pathlib import Path

from pydantic import TypeAdapter

from agent.cluster.store.digests import get_digests_path
from agent.cluster.store.registry import Watcher
from agent.monitoring import cache
from agent.monitoring.health.collector import HEALTH_PATH
from agent.monitoring.overview.collector import collect_in_parallel
from agent.monitoring.overview.model import NodeReport, ReportSubject
from agent.monitoring.overview.sections import SEQUENTIAL_SECTIONS, select_sections
from agent.runtime.tasks.files import list_folders

LXC = Path("/var/lib/lxc")
# The backup report is cached longer, because it reads directories on remote servers.
BACKUP_CACHE_SECONDS = 300.0
# It expires at once when a task begins or ends, and when guests or schedules come or go.
BACKUP_INPUTS = (
    *list_folders(),
    get_digests_path(Watcher.GUESTS),
    LXC,
    *map(Path, ("/etc/libvirt/qemu", "/etc/systemd/system")),
)
_REPORT = TypeAdapter(NodeReport)


def read_report(subject: ReportSubject) -> bytes:
    """Return the JSON report on a subject, from the cache unless that has expired.

    Only short-lived processes may use this. Raises OSError.
    """

    def collect() -> NodeReport:
        together = SEQUENTIAL_SECTIONS.get(subject, ())
        return NodeReport(parts=collect_in_parallel(select_sections(subject), together), heard=0)

    seconds = BACKUP_CACHE_SECONDS if subject == "backups" else cache.CACHE_SECONDS
    report = cache.read_cached(subject, _REPORT, collect, _read_mark(subject), seconds)
    return report.model_dump_json().encode()


def _read_mark(subject: ReportSubject) -> object:
    if subject == "backups":
        # A container's configuration says whether it needs a backup.
        return cache.read_mark((*BACKUP_INPUTS, *sorted(LXC.glob("*/config"))))
    return cache.read_change_mark(), cache.read_mark([HEALTH_PATH] if subject == "node" else [])
