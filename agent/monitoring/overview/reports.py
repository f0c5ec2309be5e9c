"""This node's reports, which the node's service offers to the dashboard and other members.

Reports are not filtered, so usr/lib/slipway/guard-consoles opens their port only to root and the
tunnel. They are cached briefly, so that many open dashboards cost no more than one.
"""

from __future__ import annotations

import fcntl
import os
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from agent.cluster.store import digests
from agent.cluster.store.digests import get_digests_path
from agent.cluster.store.registry import Watcher
from agent.core import event_log
from agent.monitoring.overview.collector import collect_in_children
from agent.monitoring.overview.model import NodeReport, ReportSection, ReportSubject
from agent.monitoring.overview.sections import SHARED_PROCESS_SECTIONS, select_sections
from agent.runtime.tasks.files import list_folders

CACHE_DIR = Path("/run/slipway-overview")
CACHE_SECONDS = 3.0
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
# Each command that changes something writes to the event log. The other reports expire then.
CHANGE_INPUTS = (event_log.FOLDER, digests.FOLDER)


def read_report(subject: ReportSubject) -> bytes:
    """Return the JSON report on a subject, from the cache unless that has expired.

    The calling process must have no threads, because the collector forks. Raises OSError.
    """
    CACHE_DIR.mkdir(mode=0o700, exist_ok=True)
    max_age = BACKUP_CACHE_SECONDS if subject == "backups" else CACHE_SECONDS
    with open(CACHE_DIR / subject, "a+b") as cache:
        fcntl.flock(cache, fcntl.LOCK_EX)
        status = os.fstat(cache.fileno())
        # The clock may have been set back.
        is_young = status.st_size and abs(time.time() - status.st_mtime) < max_age
        if is_young and not _has_changed_since(status.st_mtime, subject):
            cache.seek(0)
            return cache.read()
        begin = time.time()
        document = NodeReport(parts=_collect(subject), heard=0).model_dump_json().encode()
        cache.truncate(0)
        cache.write(document)
        cache.flush()
        if subject == "backups":
            os.utime(cache.fileno(), (begin, begin))
        return document


def _collect(subject: ReportSubject) -> dict[str, ReportSection]:
    sections = select_sections(subject)
    together = [name for name in SHARED_PROCESS_SECTIONS.get(subject, ()) if name in sections]
    return collect_in_children(sections, together=together)


def _has_changed_since(moment: float, subject: ReportSubject) -> bool:
    with suppress(FileNotFoundError):
        return any(x.exists() and x.stat().st_mtime >= moment for x in _list_inputs(subject))
    return True


def _list_inputs(subject: ReportSubject) -> Iterable[Path]:
    if subject == "backups":
        # A container's configuration says whether it needs a backup.
        return *BACKUP_INPUTS, *LXC.glob("*/config")
    return (path for folder in CHANGE_INPUTS for path in folder.glob("*"))


def delete_cached_report(subject: ReportSubject) -> None:
    """Delete the cached report on a subject. Raises OSError."""
    (CACHE_DIR / subject).unlink(missing_ok=True)
