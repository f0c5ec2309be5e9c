"""Parses HA groups and HA-managed guests from the CIB and Pacemaker's status. Pure.

A group is a node attribute, `slipway-group-NAME`, whose value is the node's priority. The attribute
of a restricted group is `slipway-only-NAME`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal
from xml.etree.ElementTree import Element

from pydantic import SerializerFunctionWrapHandler, model_serializer

from agent.cluster.pacemaker import crm_mon
from agent.cluster.pacemaker.cib import parse_nvpairs
from agent.cluster.paths import COPIES
from agent.core.model import Model
from agent.ownership.keys import JSON_GUEST_KINDS, JsonGuestKind, parse_guest_key

OPEN_GROUP_PREFIX, RESTRICTED_GROUP_PREFIX = "slipway-group-", "slipway-only-"
AGENTS = ("VirtualDomain", "lxc")
# A stickiness above every priority keeps a guest on its node; 0 lets it fail back.
DEFAULT_STICKINESS, FAILBACK_STICKINESS = 1000, 0
# The option of `virsh migrate` that copies the disks.
COPY_STORAGE = "--copy-storage-all"
# The meta attribute of a container whose disks are all on shared storage.
SHARED_DISKS_META = "slipway-shared-disks"
# The meta attribute with the number of failures after which a guest leaves its node.
FAILURE_THRESHOLD_META = "migration-threshold"


class HaGroup(Model):
    """An HA group: nodes and their priorities, of which the highest is preferred.

    Guests of a restricted group never run on other nodes.
    """

    name: str
    nodes: dict[str, int]
    restricted: bool

    @property
    def attribute(self) -> str:
        """The name of the node attribute that stores the group."""
        return (RESTRICTED_GROUP_PREFIX if self.restricted else OPEN_GROUP_PREFIX) + self.name


class HaGuest(Model):
    """An HA-managed guest and its node.

    Attributes:
        state: Pacemaker's name for the state, or "failed".
        max_restarts: How often it is restarted on a node before it fails over; None for always.
    """

    name: str
    kind: JsonGuestKind
    group: str | None
    state: str
    node: str | None
    wanted: Literal["started", "stopped"]
    failback: bool
    max_restarts: int | None = None

    @model_serializer(mode="wrap")
    def _omit_unset_limit(self, serialize: SerializerFunctionWrapHandler) -> dict[str, Any]:
        values = serialize(self).items()
        return {key: value for key, value in values if (key, value) != ("max_restarts", None)}


class HaOverview(Model):
    """The output of `slipway ha list`."""

    enabled: bool
    why_off: str
    guests: tuple[HaGuest, ...]
    groups: tuple[HaGroup, ...]


@dataclass(frozen=True)
class HaResource:
    """A guest's Pacemaker resource. `local` means that its disks are not on shared storage."""

    id: str
    group: str | None
    wanted: Literal["started", "stopped"]
    failback: bool
    local: bool
    max_restarts: int | None = None


@dataclass(frozen=True)
class HaPlacement:
    """A guest's node, which is None if it is stopped, and Pacemaker's name for its state."""

    node: str | None
    state: str


def parse_ha_groups(cib: Element) -> dict[str, HaGroup]:
    """Return the HA groups in the CIB, by name."""
    found: dict[str, HaGroup] = {}
    for node in cib.iterfind("configuration/nodes/node"):
        for pair in node.iter("nvpair"):
            attribute, value = pair.get("name", ""), pair.get("value", "")
            for prefix in (OPEN_GROUP_PREFIX, RESTRICTED_GROUP_PREFIX):
                if attribute.startswith(prefix) and value.isdigit():
                    name = attribute.removeprefix(prefix)
                    nodes = found[name].nodes if name in found else {}
                    nodes = nodes | {node.get("uname", ""): int(value)}
                    found[name] = HaGroup(
                        name=name, nodes=nodes, restricted=prefix == RESTRICTED_GROUP_PREFIX
                    )
    return dict(sorted(found.items()))


def parse_cluster_properties(cib: Element) -> dict[str, str]:
    """Return the cluster properties that are explicitly set, by name."""
    return parse_nvpairs(cib, "configuration/crm_config/cluster_property_set")


def parse_ha_resources(cib: Element, folder: Path = COPIES) -> dict[str, HaResource]:
    """Return the resources that start guests from the copies in `folder`, by guest key."""
    found, groups = {}, _parse_group_names(cib)
    for element in cib.iterfind("configuration/resources//primitive"):
        options = parse_nvpairs(element, "instance_attributes")
        path = Path(options.get("config", ""))
        if element.get("type") in AGENTS and path.parent == folder:
            found[path.stem] = _resource(element, options, groups)
    return dict(sorted(found.items()))


def _resource(
    element: Element, options: Mapping[str, str], groups: Mapping[str, str]
) -> HaResource:
    meta = parse_nvpairs(element, "meta_attributes")
    name = element.get("id", "")
    stopped = meta.get("target-role", "Started").lower() == "stopped"
    threshold = meta.get(FAILURE_THRESHOLD_META, "")
    return HaResource(
        id=name,
        group=groups.get(name),
        wanted="stopped" if stopped else "started",
        failback=meta.get("resource-stickiness") == str(FAILBACK_STICKINESS),
        local=(element.get("type") == "lxc" and meta.get(SHARED_DISKS_META) != "true")
        or COPY_STORAGE in options.get("migrate_options", ""),
        max_restarts=int(threshold) - 1 if threshold.isdecimal() and int(threshold) else None,
    )


def _parse_group_names(cib: Element) -> dict[str, str]:
    """Return the group of each resource that has one."""
    return {
        constraint.attrib["rsc"]: attribute.removeprefix(prefix)
        for constraint in cib.iterfind("configuration/constraints/rsc_location[@rsc]")
        for rule in constraint
        for prefix in (OPEN_GROUP_PREFIX, RESTRICTED_GROUP_PREFIX)
        if (attribute := rule.get("score-attribute", "")).startswith(prefix)
    }


def build_ha_status(found: Mapping[str, HaResource], monitor: Element) -> tuple[HaGuest, ...]:
    """Combine the resources with their status in crm_mon's XML, which must include stopped ones."""
    seen = {each.id: each for each in crm_mon.parse_resources(monitor)}
    # Pacemaker shows a guest that it could not start as merely stopped.
    wanted = {one.id for one in found.values() if one.wanted == "started"}
    for each in crm_mon.parse_failed_starts(monitor) & wanted & seen.keys():
        seen[each] = replace(seen[each], state="failed")
    return tuple(_shown(key, one, seen.get(one.id)) for key, one in found.items())


def _shown(key: str, resource: HaResource, seen: crm_mon.ResourceState | None) -> HaGuest:
    kind, name = parse_guest_key(key)
    return HaGuest(
        name=name,
        kind=JSON_GUEST_KINDS[kind],
        group=resource.group,
        state=seen.state if seen else "unknown",
        node=seen.node or None if seen else None,
        wanted=resource.wanted,
        failback=resource.failback,
        max_restarts=resource.max_restarts,
    )
