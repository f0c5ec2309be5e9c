"""Parses HA groups and HA-managed guests from the CIB and Pacemaker's status. Pure.

A group is a node attribute, `slipway-group-NAME`, whose value is the node's priority. The attribute
of a restricted group is `slipway-only-NAME`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal
from xml.etree.ElementTree import Element

from agent.cluster.network.csync2 import COPIES
from agent.cluster.pacemaker import monitor as crm_mon
from agent.cluster.pacemaker.cib import values
from agent.core.model import Model
from agent.guests.definitions.model import SHOWN_KINDS, ShownKind, guest

OPEN, RESTRICTED = "slipway-group-", "slipway-only-"
AGENTS = ("VirtualDomain", "lxc")
# A stickiness above every priority keeps a guest on its node; 0 lets it fail back.
STAYS, RETURNS = 1000, 0
# The option of `virsh migrate` that copies the disks.
COPY_STORAGE = "--copy-storage-all"


class Group(Model):
    """An HA group: nodes and their priorities, of which the highest is preferred.

    Guests of a restricted group never run on other nodes.
    """

    name: str
    nodes: dict[str, int]
    restricted: bool

    @property
    def attribute(self) -> str:
        """The name of the node attribute that stores the group."""
        return (RESTRICTED if self.restricted else OPEN) + self.name


class Guest(Model):
    """An HA-managed guest and its node. state is Pacemaker's name for the state, or "failed"."""

    name: str
    kind: ShownKind
    group: str | None
    state: str
    node: str | None
    wanted: Literal["started", "stopped"]
    failback: bool


class Listed(Model):
    """The output of `slipway ha list`."""

    enabled: bool
    why_off: str
    guests: tuple[Guest, ...]
    groups: tuple[Group, ...]


@dataclass(frozen=True)
class Resource:
    """A guest's Pacemaker resource. `local` means that its disks are not on shared storage."""

    id: str
    group: str | None
    wanted: Literal["started", "stopped"]
    failback: bool
    local: bool


@dataclass(frozen=True)
class Place:
    """A guest's node, which is None if it is stopped, and Pacemaker's name for its state."""

    node: str | None
    state: str


def groups(cib: Element) -> dict[str, Group]:
    """Return the HA groups in the CIB, by name."""
    found: dict[str, Group] = {}
    for node in cib.iterfind("configuration/nodes/node"):
        for pair in node.iter("nvpair"):
            attribute, value = pair.get("name", ""), pair.get("value", "")
            for prefix in (OPEN, RESTRICTED):
                if attribute.startswith(prefix) and value.isdigit():
                    name = attribute.removeprefix(prefix)
                    nodes = found[name].nodes if name in found else {}
                    nodes = nodes | {node.get("uname", ""): int(value)}
                    found[name] = Group(name=name, nodes=nodes, restricted=prefix == RESTRICTED)
    return dict(sorted(found.items()))


def properties(cib: Element) -> dict[str, str]:
    """Return the cluster properties that are explicitly set, by name."""
    return values(cib, "configuration/crm_config/cluster_property_set")


def resources(cib: Element, folder: Path = COPIES) -> dict[str, Resource]:
    """Return the resources that start guests from the copies in `folder`, by guest key."""
    found = {}
    for element in cib.iterfind("configuration/resources//primitive"):
        options = values(element, "instance_attributes")
        path = Path(options.get("config", ""))
        if element.get("type") in AGENTS and path.parent == folder:
            found[path.stem] = _resource(cib, element, options)
    return dict(sorted(found.items()))


def _resource(cib: Element, element: Element, options: Mapping[str, str]) -> Resource:
    meta = values(element, "meta_attributes")
    name = element.get("id", "")
    stopped = meta.get("target-role", "Started").lower() == "stopped"
    return Resource(
        id=name,
        group=_group_of(cib, name),
        wanted="stopped" if stopped else "started",
        failback=meta.get("resource-stickiness") == str(RETURNS),
        local=element.get("type") == "lxc" or COPY_STORAGE in options.get("migrate_options", ""),
    )


def _group_of(cib: Element, resource: str) -> str | None:
    for rule in cib.iterfind(f"configuration/constraints/rsc_location[@rsc='{resource}']/rule"):
        attribute = rule.get("score-attribute", "")
        for prefix in (OPEN, RESTRICTED):
            if attribute.startswith(prefix):
                return attribute.removeprefix(prefix)
    return None


def shown(found: Mapping[str, Resource], monitor: Element) -> tuple[Guest, ...]:
    """Combine the resources with their status in crm_mon's XML, which must include stopped ones."""
    seen = {each.id: each for each in crm_mon.resources(monitor)}
    return tuple(_shown(key, one, seen.get(one.id)) for key, one in found.items())


def _shown(key: str, resource: Resource, seen: crm_mon.Resource | None) -> Guest:
    kind, name = guest(key)
    return Guest(
        name=name,
        kind=SHOWN_KINDS[kind],
        group=resource.group,
        state=seen.state if seen else "unknown",
        node=seen.node or None if seen else None,
        wanted=resource.wanted,
        failback=resource.failback,
    )
