"""The reconciler of the automatic mode. Only the node of the designated controller acts."""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Iterable, Iterator, Mapping

from pydantic import TypeAdapter

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import controller
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store import registry
from agent.guests.placement.survey import Survey, survey_cluster
from agent.guests.vm.migration.operations import migrate_vm
from agent.ha.placement.automatic import Departures, decide
from agent.lifecycle.balancing.operations import describe_move, make_request
from agent.lifecycle.upgrade.model import is_in_progress
from agent.monitoring.inventory.runtime import Memo
from agent.monitoring.overview.client import OverviewPoller
from agent.monitoring.overview.model import Problem
from agent.runtime.dispatch import router

PERIOD = 60
# After a longer break, this node does not know whether an imbalance has lasted.
MAX_BREAK = 4 * PERIOD
DEPARTURES = registry.BALANCED.with_codec(
    Departures.model_validate_json, Departures.model_dump_json
)
# Since when each node has been out of balance, and under "" the time of the last look.
IMBALANCE = Memo("imbalance", TypeAdapter(dict[str, float]))
HEAVY_WORK = re.compile("backup|restore|migrat")
STORAGE_PROBLEM = re.compile(r"ceph/.*|[^/]+/(storage|pool|lun|mirror)/[^/]+")
log = logging.getLogger(__name__)


def reconcile_balance() -> None:
    """Start a migration if one is due. Raises SlipwayError."""
    own = local_node_name()
    if not controller.is_idle(own):
        return
    cluster = ClusterSnapshot()
    texts, survey, now = cluster.texts(), survey_cluster(cluster), time.time()
    since, past = IMBALANCE.read(), DEPARTURES.read(texts) or Departures()
    is_continued = 0 <= now - since.get("", 0) < MAX_BREAK
    move, since = decide(survey.layout, since if is_continued else {}, past, now)
    IMBALANCE.write(since | {"": now})
    if move is None:
        return
    if reason := next(find_pauses(survey, texts, OverviewPoller(own).once().problems), ""):
        log.info("balancing is paused: %s", reason)
        # The cause may also have distorted the load.
        IMBALANCE.write({})
    elif DEPARTURES.compare_and_swap(cluster, texts, past.add(move, now)):
        log.info("%s", describe_move(move))
        router.submit(migrate_vm, make_request(move))


def find_pauses(
    survey: Survey, texts: Mapping[str, str], problems: Iterable[Problem]
) -> Iterator[str]:
    """Yield the reasons not to migrate now. Pure."""
    if is_in_progress(texts):
        yield "an upgrade is running"
    if registry.MAINTENANCE.list_keys(texts):
        yield "a node is in maintenance"
    yield from (f"{x.name}: {x.closed}" for x in survey.layout.hosts.values() if x.closed)
    for node, report in survey.reports.items():
        yield from (f"{node} is busy: {name}" for name in report.work if HEAVY_WORK.match(name))
    yield from (x.what for x in problems if x.level != "info" and STORAGE_PROBLEM.fullmatch(x.name))
