"""Keeps other accounts out of the directories that name or describe guests and users.

Other programs create some of them, and earlier releases left the files in them readable.
"""

from __future__ import annotations

import stat
from contextlib import suppress
from pathlib import Path

from agent.backup import failures, folder_verification
from agent.backup.transfer import stopped, tracking
from agent.cluster.store import digests
from agent.configuration import paths as configuration
from agent.core import event_log
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc.model import RUNTIME_DIR
from agent.guests import shutdown
from agent.guests.container import grants
from agent.guests.container.privacy import close_container_files
from agent.guests.numbers import local as numbers
from agent.guests.settings import kept, known
from agent.ha.replication import jobs
from agent.lifecycle.maintenance import drain
from agent.monitoring.alerts import state as alerts
from agent.monitoring.health import collector as health
from agent.monitoring.inventory import runtime as inventory
from agent.monitoring.usage import files as usage
from agent.network.firewall import enforcement as firewall
from agent.node import guest_lock
from agent.ownership import archive, query, running, start_guard, unfinished

PRIVATE = (
    *(event_log.FOLDER, configuration.STATE, configuration.RUNTIME, digests.FOLDER),
    *(alerts.STATE_DIR, health.HEALTH_PATH, inventory.FOLDER, usage.FOLDER),
    *(query.LIBVIRT_DEFINITIONS_DIR, query.HA_MARKER_DIR, archive.ARCHIVE_DIR),
    *(running.WATCH_LIST_DIR, start_guard.REFUSED_START_DIR, start_guard.FROM_REPLICA_DIR),
    *(unfinished.FOLDER, unfinished.VOLATILE, guest_lock.FOLDER, jobs.TRANSFER_LOCKS),
    *(numbers.STORE.folder, kept.FOLDER, known.PATH.parent),
    start_guard.AUTHORIZED_DIR,
    *(shutdown.RESUME_DIR, drain.STOPPED_GUESTS_DIR, firewall.FOLDER, firewall.RUNTIME),
    *(failures.PATH, folder_verification.PATH, tracking.STATE_DIR),
    *(lxc.LOG_DIR, RUNTIME_DIR, grants.GRANTED),
    # The API is a higher layer.
    Path("/var/lib/slipway/api-spellings"),
)


def reconcile_private_files() -> None:
    """Remove the permissions of other accounts. Nothing is created. Raises OSError."""
    for path in PRIVATE:
        _remove_permissions(path, 0o077)
    # QEMU's user may have to reach a log in it.
    _remove_permissions(stopped.LOG_DIR, 0o066)
    close_container_files()


def _remove_permissions(path: Path, bits: int) -> None:
    with suppress(FileNotFoundError):
        mode = stat.S_IMODE(path.stat().st_mode)
        if mode & bits:
            path.chmod(mode & ~bits)
