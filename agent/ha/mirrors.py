"""Keeps HA-managed guests off the nodes that cannot use their mirror.

A node has a transient attribute while it serves a mirror. Without the constraints, a failback to a
node that is still resynchronising would fail, and restart the guest.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import partial
from xml.etree.ElementTree import Element, SubElement

from agent.cluster.pacemaker.cib import read_configuration
from agent.cluster.pacemaker.guard import (
    QUORATE_CIB,
    modify_cib,
    plan_cib_write,
    run_with_quorum_check,
)
from agent.core.command_plan import run_plan
from agent.core.process import run
from agent.ha.model import parse_ha_resources

PREFIX = "slipway-mirror-"


def publish_mirror(name: str, *, is_usable: bool) -> None:
    """Tell Pacemaker whether this node can run the mirror's guests. Raises SlipwayError."""
    run(["attrd_updater", "--name", PREFIX + name, "--update=1" if is_usable else "--delete"])


def build_constraint(resource: str, name: str) -> Element:
    """Return the constraint that limits a guest to the nodes that serve a mirror. Pure."""
    label = f"mirror_{name}_of_{resource}"
    constraint = Element("rsc_location", id=label, rsc=resource)
    rule = SubElement(constraint, "rule", id=f"{label}_rule", score="-INFINITY")
    test = {"attribute": PREFIX + name, "operation": "not_defined"}
    SubElement(rule, "expression", test, id=f"{label}_test")
    return constraint


def _parse_constraints(cib: Element) -> dict[tuple[str, str], str]:
    """Return each constraint's ID by its resource and its mirror."""
    return {
        (each.attrib["rsc"], attribute.removeprefix(PREFIX)): each.attrib["id"]
        for each in cib.iterfind("configuration/constraints/rsc_location[@rsc]")
        for test in each.iterfind("rule/expression")
        if (attribute := test.get("attribute", "")).startswith(PREFIX)
    }


def find_barred_nodes(
    cib: Element, status: Element, members: Collection[str]
) -> dict[str, dict[str, str]]:
    """Return the nodes that lack each resource's mirror, with the reason. Pure."""
    nodes, found = status.iterfind("node_attributes/node"), dict[str, dict[str, str]]()
    served = {(node.get("name"), each.get("name")) for node in nodes for each in node}
    for resource, name in _parse_constraints(cib):
        for node in (x for x in members if (x, PREFIX + name) not in served):
            found.setdefault(resource, {})[node] = f"it does not serve the mirror {name}"
    return found


def reconcile_constraints(needs: Mapping[str, Collection[str]]) -> None:
    """`needs` has the mirrors of each HA-managed guest of this node. Raises SlipwayError."""
    cib = read_configuration()
    present = _parse_constraints(cib)
    own = {x.id: needs[key] for key, x in parse_ha_resources(cib).items() if key in needs}
    wanted = {(resource, name) for resource, names in own.items() for name in names}
    section = f"{QUORATE_CIB}/configuration/constraints"
    if missing := sorted(wanted - present.keys()):
        update = Element("constraints")
        update.extend([build_constraint(*pair) for pair in missing])
        run_with_quorum_check(partial(modify_cib, section, update))
    run_plan(
        plan_cib_write("cibadmin", "--delete", "--xpath", f"{section}/*[@id='{label}']")
        for pair, label in present.items()
        if pair[0] in own and pair not in wanted
    )
