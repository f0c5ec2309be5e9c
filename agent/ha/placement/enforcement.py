"""Keeps Pacemaker's constraints in line with the rules, and with the places of the guests."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from xml.etree.ElementTree import Element, fromstring

from agent.cluster import local_daemons
from agent.cluster.pacemaker import controller, crm_mon, guard
from agent.cluster.pacemaker.query import SECONDS, run_query
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.process import run
from agent.core.wait import poll_until
from agent.ha.model import HaGroup, parse_ha_resources
from agent.ha.placement import constraints
from agent.ha.placement.constraints import count_probes, is_own, parse_candidates, plan_constraints
from agent.ha.placement.planner import describe_obstacles, select_node
from agent.ha.placement.section import read_rules
from agent.ha.placement.state import Placement, read_state

UPDATE_SECONDS = 120
# The IDs are one argument of cibadmin. Each discarded probe costs a read of the whole CIB.
MAX_DELETIONS, MAX_DISCARDS = 200, 5


def _is_concerned(cluster: ClusterSnapshot) -> bool:
    """A small cluster without rules needs no constraints, and is spared the queries."""
    if not local_daemons.is_cluster_configured():
        return False
    cib = cluster.configuration
    probes = len(parse_ha_resources(cib)) * len(cib.findall("configuration/nodes/node"))
    has_own = any(map(is_own, cib.iterfind("configuration/constraints/*")))
    return has_own or probes > constraints.MANY_PROBES or bool(read_rules(cluster))


def _must_narrow(state: Placement) -> bool:
    return bool(parse_candidates(state.constraints)) or (
        count_probes(state, state.constraints) > constraints.MANY_PROBES
    )


def update_constraints(cluster: ClusterSnapshot, targets: Mapping[str, str] = {}) -> None:
    """Write the constraints, which admit some guests to their targets. Raises SlipwayError."""
    attempt = partial(_try_update, targets, cluster)
    cluster.refresh()
    if _is_concerned(cluster) and not poll_until(bool, attempt, UPDATE_SECONDS, eager=True):
        raise TransientError("Pacemaker's configuration keeps changing", hint="Try again.")


def reconcile_constraints(own: str, cluster: ClusterSnapshot) -> list[str]:
    """On the designated controller, update the constraints. Return what is being waited for."""
    if controller.read_state(own) not in controller.DESIGNATED_STATES or not _is_concerned(cluster):
        return []
    if not controller.is_idle(own):
        return ["Pacemaker to be idle"]
    update_constraints(cluster)
    if parse_candidates(cluster.get_section("constraints")) and controller.is_idle(own):
        whole = fromstring(run_query("cibadmin", "--query"))
        cluster.refresh()
        for resource, node in list_needless_probes(whole, cluster.status)[:MAX_DISCARDS]:
            argv = ["crm_resource", "--refresh", "--resource", resource, "--node", node]
            run(argv, timeout=SECONDS)
    return []


def _try_update(targets: Mapping[str, str], cluster: ClusterSnapshot) -> bool:
    """Return whether the constraints were right. A write fails after any other change."""
    was_idle = controller.is_idle(designated := controller.find_designated())
    cluster.refresh()
    root = cluster.configuration
    state = read_state(read_rules(cluster), cluster)
    is_idle = was_idle and controller.is_idle(designated)
    new = plan_constraints(state, narrow=_must_narrow(state), is_idle=is_idle, targets=targets)
    present = {x.attrib["id"]: x.attrib["rsc"] for x in filter(is_own, state.constraints)}
    obsolete = sorted(present.keys() - {each.attrib["id"] for each in new})
    # A guest that has lost only some of its candidates could be banned from its own node.
    batch = {present[name] for name in obsolete[:MAX_DELETIONS]}
    obsolete = [name for name in obsolete if present[name] in batch]
    new[:] = [each for each in new if each.attrib["id"] not in present]
    epoch = int(root.attrib["epoch"])
    section = guard.QUORATE_CIB + "[@epoch='{}']/configuration/constraints"

    def write() -> None:
        if (not len(new) or guard.modify_cib(section.format(epoch), new)) and obsolete:
            xpath = section.format(epoch + bool(len(new)))
            xpath += f"/*[contains(' {' '.join(obsolete)} ', concat(' ', @id, ' '))]"
            run(["cibadmin", "--delete-all", "--force", "--xpath", xpath], timeout=SECONDS)

    if is_wrong := len(new) or obsolete:
        guard.run_with_quorum_check(write)
    return not is_wrong


def list_needless_probes(cib: Element, status: Element) -> list[tuple[str, str]]:
    """Return each resource and online node with a history that nothing depends on. Pure.

    Pacemaker would not find a guest again on a node that is not its candidate.
    """
    candidates = parse_candidates(cib.findall("configuration/constraints")[0])
    nodes = {x.name for x in crm_mon.parse_nodes(status) if x.online and not x.unclean}
    active = {(x.get("id"), y.get("name")) for x in status.iter("resource") for y in x.iter("node")}
    return [
        (resource, node)
        for state in cib.iterfind("status/node_state")
        if (node := state.get("uname", "")) in nodes
        for resource in (each.attrib["id"] for each in state.iter("lrm_resource"))
        if node not in candidates.get(resource, nodes) and (resource, node) not in active
    ]


def plan_admission(
    key: str, group: HaGroup | None, cluster: ClusterSnapshot
) -> tuple[Element, ...]:
    """Return the constraints with which a guest is added to HA. Raises SlipwayError."""
    if not _is_concerned(cluster):
        return ()
    state = read_state(read_rules(cluster), cluster).with_groups({key: group})
    _choose_target(state, key)
    new = plan_constraints(state, narrow=_must_narrow(state), targets={key: ""})
    if (probes := count_probes(state, new)) > constraints.MAX_PROBES:
        raise SlipwayError(
            f"Pacemaker would watch {probes} pairs of a guest and a node, but the limit is "
            f"{constraints.MAX_PROBES}",
            hint="See docs/placement.md.",
            code=ErrorCode.CONFLICT,
        )
    # Another guest's bans come in the same write, so that no colocation is without them.
    present = {each.get("id") for each in state.constraints}
    return tuple(each for each in new if each.get("id") not in present)


def prepare_groups(
    groups: Mapping[str, HaGroup | None], cluster: ClusterSnapshot, *, dry_run: bool
) -> None:
    """Make sure that these guests have a node in their new groups. Raises SlipwayError."""
    if groups and _is_concerned(cluster):
        state, targets = read_state(read_rules(cluster), cluster).with_groups(groups), {}
        for key in groups:
            targets[key] = _choose_target(state, key)
        if not dry_run:
            update_constraints(cluster, {key: node for key, node in targets.items() if node})


def _choose_target(state: Placement, key: str) -> str:
    """Return the best node for a guest, and put it there if it may not stay on its own."""
    layout, guest = state.layout, state.layout.guests[key]
    unit, own = [x for x in layout.list_unit(key) if x in state.resources], layout.places[key]
    ranking = layout.rank(unit, but=own if own in guest.barred else "")
    target = select_node(ranking)
    if own in guest.barred and key in layout.rules_of:
        if not target:
            raise SlipwayError(
                f"no node would be left for {guest.name}: {describe_obstacles(ranking)}",
                hint="See: slipway ha rule list",
                code=ErrorCode.CONFLICT,
            )
        for each in unit:
            layout.move(each, target)
    return target
