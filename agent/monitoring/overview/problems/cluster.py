"""Problems in the cluster report: quorum, membership, fencing, HA and replication."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from datetime import timedelta
from typing import Any

from agent.monitoring.overview.model import AlertLevel, Overview, Problem
from agent.monitoring.overview.problems.common import (
    format_guest,
    get_section_value,
    parse_structured_error,
    problem_from_obstacle,
)

# The age of a replica, in replication intervals, that causes a warning and a critical alert.
OVERDUE_INTERVALS, CRITICAL_INTERVALS = 2, 10
# Seconds that a node may stay offline after a clean shutdown, which is usually a reboot.
REBOOT_GRACE_SECONDS = 1800


def evaluate_cluster(found: Overview) -> Iterator[Problem]:
    """Yield the problems in the cluster report."""
    if found.cluster.error:
        yield Problem(
            name=f"{found.node}/overview",
            level="danger",
            what=f"this node's overview service {found.cluster.error}",
            todo="journalctl -b -u slipway-api",
        )
    if found.alone:
        return
    for name, part in found.cluster.parts.items():
        if part.error and name in ("cluster", "ha"):
            yield problem_from_obstacle(
                f"cluster/{name}", "warning", "", parse_structured_error(part.obstacle, part.error)
            )
    planned = get_section_value(found.cluster, "maintenance") or {}
    maintained, leaving = planned.get("nodes", {}), planned.get("leaving", {})
    if state := get_section_value(found.cluster, "cluster"):
        yield from _evaluate_members(found, state, maintained, leaving)
        yield from (link for member in state["members"] for link in _evaluate_links(member))
        yield from map(_evaluate_fenced, state.get("fenced", ()))
        yield from _evaluate_notes(found.node, state)
        yield from _evaluate_removed(state.get("known_secrets", ()))
    for guest in (get_section_value(found.cluster, "ha") or {}).get("guests", ()):
        yield from _evaluate_guest(guest)
    for job in (get_section_value(found.cluster, "replicas") or {}).get("jobs", ()):
        if job["target"] not in maintained | leaving:
            yield from _evaluate_replica(job)
    for diverged in (get_section_value(found.cluster, "replicas") or {}).get("newer", ()):
        yield _evaluate_newer(diverged)


def _evaluate_members(
    overview: Overview, state: dict[str, Any], maintained: dict[str, Any], leaving: dict[str, int]
) -> Iterator[Problem]:
    """`leaving` has the seconds since the shutdown of each node that was shut down."""
    # Nodes that are offline on purpose, with the text to display for each.
    expected = {node: "is rebooting" for node, age in leaving.items() if age < REBOOT_GRACE_SECONDS}
    yield from _evaluate_quorum(state, "info" if expected else "warning")
    expected |= dict.fromkeys(maintained, "is offline for maintenance")
    for member in filter(_is_missing, state["members"]):
        answer = overview.nodes.get(member["name"])
        yield _evaluate_member(member, expected, leaving, runs=bool(answer and not answer.error))
    yield from (_evaluate_maintenance(name, record) for name, record in maintained.items())


def _evaluate_quorum(state: dict[str, Any], level: AlertLevel) -> Iterator[Problem]:
    """`level` applies to the problem that one more failure would lose quorum."""
    quorum = state["quorum"]
    if not quorum["quorate"]:
        missing = [one["name"] for one in filter(_is_missing, state["members"])]
        yield Problem(
            name="cluster/quorum",
            level="danger",
            what=f"the cluster has no quorum: {quorum['online']} of {quorum['nodes']} nodes are "
            "online",
            todo=f"boot {', '.join(missing)}" if missing else state["why_off"],
        )
        return
    if not quorum["may_fail"] and quorum["nodes"] > 1:
        what = "no redundancy: one more node failure will lose quorum"
        yield Problem(name="cluster/quorum", level=level, what=what)
    if not state["ha"]:
        off = parse_structured_error(state.get("obstacle"), state["why_off"])
        yield problem_from_obstacle("cluster/fencing", "warning", "HA is disabled: ", off)


def _evaluate_notes(own: str, state: dict[str, Any]) -> Iterator[Problem]:
    for line in state["advice"]:
        yield Problem(name="cluster/advice", level="info", what=line)
    for title in state["guests"]["stale"]:
        what = f"{own}: the copy of {title} is out of date, so the guest cannot start here"
        yield Problem(name=f"{own}/copy/{title}", level="info", what=what, node=own)
    if oversized := state["guests"].get("oversized"):
        names = ", ".join(oversized[:5]) + (", ..." if oversized[5:] else "")
        yield Problem(
            name=f"{own}/definitions",
            level="warning",
            what=f"{own}: the cluster store has no room for the definitions of {names}, so they "
            "cannot start on another node",
            todo="slipway cluster status",
            node=own,
        )


def _evaluate_removed(known: Collection[dict[str, str]]) -> Iterator[Problem]:
    for node in sorted({each["node"] for each in known}):
        own = [each for each in known if each["node"] == node]
        steps = "; ".join(f"{each['what']}: {each['todo']}" for each in own)
        yield Problem(
            name=f"cluster/removed/{node}",
            level="warning",
            what=f"the former system disk of {node} still has "
            + ", ".join(each["what"] for each in own),
            todo=f"erase that disk, and run: slipway cluster forget {node}. "
            f"Otherwise replace {steps}",
        )


def _evaluate_guest(guest: dict[str, Any]) -> Iterator[Problem]:
    if guest["state"] == "failed":
        kind, name = guest["kind"], guest["name"]
        yield Problem(
            name=f"{kind}/{name}/ha",
            level="danger",
            what=f"{format_guest(kind, name)} has failed",
            todo="pcs resource cleanup",
        )


def _is_missing(member: dict[str, Any]) -> bool:
    return bool(member["state"] != "online")


def _evaluate_maintenance(node: str, record: dict[str, Any]) -> Problem:
    name = f"{node}/maintenance"
    todo = f"to return it to service: slipway maintenance off {node}"
    if record["why"]:
        what = f"{node} cannot be drained: {record['why']}"
        return Problem(name=name, level="warning", what=what, todo=todo, node=node)
    what = f"{node} is in maintenance mode"
    return Problem(name=name, level="info", what=what, todo=todo, node=node)


def _evaluate_member(
    member: dict[str, Any], expected: Mapping[str, str], leaving: Collection[str], *, runs: bool
) -> Problem:
    """`leaving` names the nodes that were shut down. `runs` means that the node responds."""
    node, state = member["name"], member["state"]
    name = f"{node}/member"
    if node in expected and state == "offline":
        return Problem(name=name, level="info", what=f"{node} {expected[node]}", node=node)
    if state == "joining":
        return Problem(name=name, level="info", what=f"{node} is joining", node=node)
    off = " --off" if state == "to be fenced" else ""
    start = f"on {node}: systemctl start pacemaker" if runs else "boot it"
    todo = f"{start}; if it is permanently lost: slipway cluster remove {node}{off}"
    what = f"{node} is {state}"
    if node in leaving and state == "offline":
        what = f"{node} was shut down or rebooted and has not rejoined"
    return Problem(name=name, level="danger", what=what, todo=todo, node=node)


def _evaluate_links(member: dict[str, Any]) -> Iterator[Problem]:
    node, addresses = member["name"], ", ".join(member["addresses"])
    for link in member["lost_links"]:
        yield Problem(
            name=f"{node}/link/{link}",
            level="warning",
            what=f"{node} is unreachable on link {link} (its addresses: {addresses})",
            todo="check the cables and the switch; a node that loses all its links is fenced",
            node=node,
        )


def _evaluate_fenced(node: str) -> Problem:
    what = f"{node} was fenced in the last 24 hours"
    todo = f"to find the cause, run on {node}: journalctl -b -1 -u corosync -u sbd"
    return Problem(name=f"{node}/fenced", level="warning", what=what, todo=todo, node=node)


def _evaluate_replica(job: dict[str, Any]) -> Iterator[Problem]:
    guest, node = job["guest"], job["source"]
    name, what = f"replica/{guest}/{job['target']}", f"replication of {guest} to {job['target']}"
    todo = f"slipway replicate run {guest}"
    if job["error"]:
        what = f"{what}: {job['error']}"
        yield Problem(name=name, level="danger", what=what, todo=todo, node=node)
    elif job["age"] is not None and job["age"] > OVERDUE_INTERVALS * job["every"]:
        level: AlertLevel = (
            "danger" if job["age"] > CRITICAL_INTERVALS * job["every"] else "warning"
        )
        yield Problem(name=name, level=level, what=f"{what} is overdue", todo=todo, node=node)


def _evaluate_newer(diverged: dict[str, Any]) -> Problem:
    guest, lost, node = diverged["guest"], diverged["lost"], diverged["node"]
    age = "" if lost is None else f" that was {timedelta(seconds=lost)} old"
    kept = ", ".join(diverged["kept"])
    todo = f"{node} has the newer disk; boot it, and replication will keep a copy of that disk"
    if kept:
        todo = f"recover missing data from {kept} on {node}, then delete it with zfs destroy -r"
    what, name = f"{guest} has started from a replica{age}", f"replica/{guest}/{node}/newer"
    return Problem(name=name, level="warning", what=what, todo=todo, node=node)
