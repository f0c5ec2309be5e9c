"""The placement as Pacemaker knows it, which can be read without asking other members."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from xml.etree.ElementTree import Element

from agent.cluster.pacemaker import attrd, crm_mon
from agent.cluster.pacemaker.cib import extract_records, parse_nvpairs
from agent.cluster.snapshot import ClusterSnapshot
from agent.ha import memory, mirrors
from agent.ha.model import HaGroup, parse_cluster_properties, parse_ha_groups, parse_ha_resources
from agent.ha.placement.planner import Host, Layout, Tenant
from agent.ha.placement.rules import Rule
from agent.ownership.keys import parse_claims
from agent.ownership.unavailable_nodes import parse_unavailable_nodes

# The constraint that exists while `pcs resource move` runs.
MOVE_PREFIX = "cli-prefer-"
OUTSIDE_GROUP = "it is not in the guest's restricted HA group"


@dataclass(frozen=True)
class Placement:
    """The nodes and guests. Only the HA-managed guests have a size.

    Attributes:
        constraints: That section of the CIB.
        members: All nodes, also those that are offline.
        resources: The ID of each HA-managed guest's resource, by key.
        owners: The node that has claimed each guest.
        failing_back: The guests without stickiness.
    """

    layout: Layout
    constraints: Element
    members: tuple[str, ...]
    resources: Mapping[str, str]
    owners: Mapping[str, str]
    failing_back: frozenset[str] = frozenset()

    @cached_property
    def allowed(self) -> dict[str, list[str]]:
        """The members on which each guest may run, by its name."""
        guests = self.layout.guests.values()
        return {x.name: [node for node in self.members if node not in x.barred] for x in guests}

    def list_followers(self, key: str) -> list[str]:
        """Return the guests that Pacemaker moves together with one."""
        places = self.layout.places
        unit = self.layout.list_unit(key) if key in self.resources and places[key] else ()
        return [x for x in unit if x != key and x in self.resources and places[x] == places[key]]

    def with_places(self, places: Mapping[str, str]) -> Placement:
        """Return the placement in which these guests are on these nodes."""
        guests = (replace(x, node=places[k]) for k, x in self.layout.guests.items() if k in places)
        return replace(self, layout=self.layout.revise(guests=guests))

    def after_moves(self, targets: Mapping[str, str]) -> Placement:
        """Return the placement after these moves, and after those that pcs has requested."""
        nodes = {each.get("id"): each.get("node", "") for each in self.constraints}
        places: dict[str, str] = {}
        for key, resource in self.resources.items():
            if node := targets.get(key) or nodes.get(MOVE_PREFIX + resource):
                places |= dict.fromkeys((key, *self.list_followers(key)), node)
        return self.with_places(places)

    def with_groups(self, groups: Mapping[str, HaGroup | None]) -> Placement:
        """Return the placement in which these guests are HA-managed, and in these groups."""
        known = (self.layout.guests.get(key) or Tenant(key) for key in groups)
        guests = (_join_group(x, groups[x.key], self.members) for x in known)
        resources = {**{key: key for key in groups}, **self.resources}
        return replace(self, layout=self.layout.revise(guests=guests), resources=resources)


def _join_group(guest: Tenant, group: HaGroup | None, members: tuple[str, ...]) -> Tenant:
    barred = {node: why for node, why in guest.barred.items() if why != OUTSIDE_GROUP}
    if group and group.restricted:
        barred |= {node: OUTSIDE_GROUP for node in members if node not in group.nodes}
    return replace(guest, barred=barred, priorities=group.nodes if group else {})


def read_state(rules: Mapping[str, Rule], cluster: ClusterSnapshot) -> Placement:
    """Read the placement. Raises SlipwayError."""
    used = attrd.read_private_attribute(memory.OTHER_MEMORY)
    return parse_state(cluster.configuration, cluster.status, rules, used)


def parse_state(
    cib: Element, status: Element, rules: Mapping[str, Rule], used: Mapping[str, str]
) -> Placement:
    """Combine the configuration, crm_mon's XML, and each node's OTHER_MEMORY. Pure."""
    texts = extract_records(parse_cluster_properties(cib))
    ram = {x.get("uname", ""): _parse_size(x) for x in cib.iterfind("configuration/nodes/node")}
    members, busy = tuple(sorted(ram)), parse_unavailable_nodes(texts)
    hosts = [
        Host(
            x.name,
            memory=max(ram.get(x.name, 0) - (memory.RESERVE << 20), 1),
            used_memory=int(used.get(x.name, 0)),
            closed="it is in maintenance or shutting down" * (x.standby or x.name in busy),
        )
        for x in crm_mon.parse_nodes(status)
        if x.has_joined
    ]
    owners = {key: claim.node for key, claim in parse_claims(texts).items()}
    guests = {key: Tenant(key, node) for key, node in owners.items()}
    resources, groups = parse_ha_resources(cib), parse_ha_groups(cib)
    sizes = {x.get("id"): _parse_size(x) for x in cib.iter("primitive")}
    places = {x.id: x.node for x in crm_mon.parse_resources(status)}
    lacking = mirrors.find_barred_nodes(cib, status, members)
    for key, x in resources.items():
        guest = Tenant(key, places.get(x.id, ""), sizes[x.id], barred=lacking.get(x.id, {}))
        guests[key] = _join_group(guest, groups.get(x.group or ""), members)
    return Placement(
        layout=Layout(hosts, guests.values(), rules),
        constraints=next(cib.iterfind("configuration/constraints"), Element("constraints")),
        members=members,
        resources={key: x.id for key, x in resources.items()},
        owners=owners,
        failing_back=frozenset(key for key, x in resources.items() if x.failback),
    )


def _parse_size(holder: Element) -> int:
    return int(parse_nvpairs(holder, "utilization").get(memory.ATTRIBUTE, 0)) << 20
