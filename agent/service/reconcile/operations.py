"""Running a reconciler now, and the differences that the reconcilers have not removed."""

from __future__ import annotations

import logging
import time
from collections.abc import Iterator
from contextlib import suppress

from agent.access.scopes import ListScope
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.digests import get_digests_path, read_digests
from agent.cluster.store.registry import Watcher
from agent.configuration import node
from agent.configuration.records import HEAD
from agent.core import hints
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.node import config
from agent.ownership.sync import synchronize
from agent.service.reconcile.catalogue import MEMBER, RECONCILERS
from agent.service.reconcile.guests import apply_guest_records
from agent.service.reconcile.model import Difference
from agent.service.reconcile.runs import LASTING_SECONDS, read_difference, run_once

NAMES = tuple(each.name for each in RECONCILERS)
# Some reconciler runs at least once a minute.
SILENCE_SECONDS = 90

log = logging.getLogger(__name__)


class RunRequest(Request):
    """Names a reconciler."""

    name: str


class ReconcileStatus(LenientModel):
    """The differences on a node."""

    differences: tuple[Difference, ...] = ()


@operation("reconcile.run", role=Role.ROOT, changes=True)
def run_reconciler(request: RunRequest) -> tuple[str, ...]:
    """Run a reconciler in this process, and return what it waits for."""
    if request.name not in NAMES:
        raise SlipwayError(
            f"there is no reconciler {request.name}",
            hint=f"The reconcilers are: {', '.join(NAMES)}",
            code=ErrorCode.NOT_FOUND,
        )
    waiting = None
    try:
        waiting = tuple(run_once(RECONCILERS[NAMES.index(request.name)]))
        return waiting
    finally:
        # The service repeats it until nothing is left to do.
        if waiting != ():
            hints.request_run(request.name)


# A reason may name any guest.
@operation(
    "reconcile.status",
    role=Role.VIEWER,
    changes=False,
    scope=ListScope(lambda _status, _visible: ReconcileStatus()),
)
def read_differences(_request: Request) -> ReconcileStatus:
    """Return what the reconcilers have not repaired."""
    found = filter(None, map(read_difference, RECONCILERS))
    return ReconcileStatus(differences=(*_find_silence(), *found, *_find_old_revision()))


def _find_silence() -> Iterator[Difference]:
    """Each run changes the directory. A step of the clock must not cause an alert."""
    with suppress(OSError):
        seconds = int(time.time() - hints.FOLDER.stat().st_mtime)
        if seconds > SILENCE_SECONDS and config.PATH.exists():
            reason = "no reconciler has run; see: systemctl status slipway-api"
            yield Difference(name="service", reason=reason, seconds=seconds, is_lasting=False)


def _find_old_revision() -> Iterator[Difference]:
    applied, newest = node.read_status().revision, HEAD.read(read_digests(Watcher.CONFIGURATION))
    if MEMBER.exists() and newest and (applied or 0) < newest:
        with suppress(OSError):
            seconds = int(time.time() - get_digests_path(Watcher.CONFIGURATION).stat().st_mtime)
            yield Difference(
                name="configuration",
                reason=f"it has revision {applied or 0}, but the cluster has {newest}",
                seconds=seconds,
                is_lasting=seconds >= LASTING_SECONDS,
            )


@operation("guest.sync", role=Role.ROOT, changes=True)
def reconcile_node(_request: Request, cluster: ClusterSnapshot) -> None:
    """Synchronize definitions, then apply the cluster's records to this node.

    A resource agent calls this, so it does not wait for the reconciler's own run.
    """
    try:
        synchronize(None, cluster)
    except TransientError as error:
        log.info("%s", error.message)
        return
    apply_guest_records(cluster)
