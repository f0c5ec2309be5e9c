"""Decides which notifications are due, from the problems, the alert state and the time. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from agent.monitoring.alerts.model import ActiveAlert, AlertChanges, AlertState
from agent.monitoring.overview.model import AlertLevel, Overview, Problem
from agent.monitoring.overview.problems import EVALUATION_FAILED_SUFFIX
from agent.monitoring.overview.problems.ceph import CEPH_PREFIX, is_ceph_unheard

DAY = 86400.0
# Problems of severity 0 are only displayed. They cause no notification.
SEVERITY: Mapping[AlertLevel, int] = {"info": 0, "warning": 1, "danger": 2}


def plan_notifications(
    found: Iterable[Problem], unheard: Collection[str], before: AlertState, now: float
) -> tuple[AlertChanges, AlertState]:
    """Return the changes to notify, which may be empty, and the new alert state.

    Args:
        found: The current problems.
        unheard: Nodes whose report is incomplete; "" stands for the cluster, and CEPH_PREFIX for
            Ceph. Their alerts stay active until a complete report resolves them.
    """
    silences = {name: end for name, end in before.silences.items() if end > now}
    current = {problem.name: problem for problem in found if SEVERITY[problem.level]}
    kept, ended = _split_resolved(before, current, unheard)
    unsilenced = {
        name: problem for name, problem in current.items() if not is_silenced(name, silences)
    }
    begun = [name for name in unsilenced if name not in kept or kept[name].told is None]
    worse = [
        name
        for name in unsilenced
        if name not in begun and SEVERITY[unsilenced[name].level] > SEVERITY[kept[name].level]
    ]
    # One daily reminder covers all active alerts.
    notified_at = [
        each.told for name, each in kept.items() if name in unsilenced and each.told is not None
    ]
    due = bool(notified_at) and now - min(notified_at) >= DAY
    reminders = [name for name in unsilenced if due and name not in begun and name not in worse]
    for name, problem in current.items():
        since = kept[name].since if name in kept else now
        if name in begun or name in worse or name in reminders:
            kept[name] = _make_alert(problem, since, now)
        elif name not in kept:
            kept[name] = _make_alert(problem, since, None)
    message = AlertChanges(
        begun=tuple(unsilenced[name] for name in begun),
        worse=tuple(unsilenced[name] for name in worse),
        lasting=tuple(unsilenced[name] for name in reminders),
        ended=tuple(each for name, each in ended.items() if not is_silenced(name, silences)),
    )
    return message, AlertState(known=kept, silences=silences)


def _split_resolved(
    before: AlertState, current: Mapping[str, Problem], unheard: Collection[str]
) -> tuple[dict[str, ActiveAlert], dict[str, ActiveAlert]]:
    """Return the alerts that stay active, and the resolved ones that had been notified."""
    resolved = {
        name: each
        for name, each in before.known.items()
        if name not in current and not _is_unheard(name, each, unheard)
    }
    kept = {name: each for name, each in before.known.items() if name not in resolved}
    return kept, {name: each for name, each in resolved.items() if each.told is not None}


def _is_unheard(name: str, alert: ActiveAlert, unheard: Collection[str]) -> bool:
    source = alert.node or (CEPH_PREFIX if name.startswith(CEPH_PREFIX) else "")
    return "" in unheard or source in unheard


def _make_alert(problem: Problem, since: float, told: float | None) -> ActiveAlert:
    return ActiveAlert(
        level=problem.level, what=problem.what, node=problem.node, since=since, told=told
    )


def is_silenced(name: str, silences: Iterable[str]) -> bool:
    """Return whether a silence covers this problem. Silencing "node1" covers "node1/..."."""
    return any(f"{name}/".startswith(f"{silence}/") for silence in silences)


def find_incompletely_reported_nodes(found: Overview) -> frozenset[str]:
    """Return the nodes whose report is incomplete, "" for the cluster, CEPH_PREFIX for Ceph."""
    incomplete = {
        name
        for name, answer in found.nodes.items()
        if answer.error or any(part.error for part in answer.parts.values())
    }
    incomplete |= {
        each.node for each in found.problems if each.name.endswith(EVALUATION_FAILED_SUFFIX)
    }
    if is_ceph_unheard(found):
        incomplete.add(CEPH_PREFIX)
    parts = (part for name, part in found.cluster.parts.items() if name != "ceph")
    if found.cluster.error or not found.alone and any(part.error for part in parts):
        incomplete.add("")
    return frozenset(incomplete)
