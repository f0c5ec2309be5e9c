"""Problems of the cluster's Ceph. Each is reported once, and belongs to no node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pydantic import ValidationError

from agent.monitoring.overview.model import AlertLevel, Overview, Problem
from agent.monitoring.overview.problems.common import (
    classify_usage,
    get_section_value,
    parse_structured_error,
    problem_from_obstacle,
)
from agent.node.ceph import STORAGE
from agent.storage.ceph.health import GROW
from agent.storage.ceph.model import CephStatus

CEPH_PREFIX = "ceph/"
LEVELS: Mapping[str, AlertLevel] = {"info": "info", "warning": "warning", "critical": "danger"}


def get_ceph_status(found: Overview) -> CephStatus | None:
    """Return the status, which is "absent" without Ceph, or None if it could not be read."""
    part = found.cluster.parts.get("ceph")
    try:
        return CephStatus.model_validate(part.value) if part else CephStatus()
    except ValidationError:
        return None


def is_ceph_unheard(found: Overview) -> bool:
    """Return whether problems may be missing, because Ceph's monitors have not reported."""
    status = get_ceph_status(found)
    return status is None or bool(status.fsid and not status.monitors)


def evaluate_ceph(found: Overview) -> Iterator[Problem]:
    """Yield Ceph's problems, or the reason why they are unknown."""
    if status := get_ceph_status(found):
        for each in status.problems:
            name, level = CEPH_PREFIX + each.name, LEVELS[each.level]
            yield Problem(name=name, level=level, what=each.what, todo=each.todo)
        yield from _evaluate_space(status)
    # Without the cluster's status, the cause is reported already.
    elif get_section_value(found.cluster, "cluster") and not found.cluster.error:
        part = found.cluster.parts["ceph"]
        why = parse_structured_error(part.obstacle, part.error or "it has an unknown format")
        why = why.model_copy(update={"todo": why.todo or "slipway ceph status"})
        prefix = "Ceph's status cannot be read: "
        yield problem_from_obstacle(f"{CEPH_PREFIX}status", "warning", prefix, why)


def _evaluate_space(status: CephStatus) -> Iterator[Problem]:
    """Ceph warns early, but its own alert becomes critical only when writes have stopped."""
    # Ceph also reports no available space while it lacks the statistics of its disks.
    if not any(each.name.endswith("FULL") for each in status.problems):
        return
    usage = classify_usage(status.used_bytes, status.used_bytes + status.available_bytes)
    if usage and usage[0] == "danger":
        what = f"Ceph: the storage {STORAGE} is {usage[1]}; at 100%, guests cannot write to it"
        yield Problem(name=f"{CEPH_PREFIX}space", level="danger", what=what, todo=GROW)


def list_covered_problems(found: Overview) -> set[str]:
    """Return the names of the nodes' storage problems that would only repeat those of Ceph."""
    status = get_ceph_status(found)
    if status is None or status.state != "ready":
        return set()
    suffixes = ("/space",) if status.monitors else ("/space", "")
    own = {STORAGE, *(each.storage for each in status.pools)}
    return {f"{node}/storage/{name}{x}" for node in found.nodes for name in own for x in suffixes}
