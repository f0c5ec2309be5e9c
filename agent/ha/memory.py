"""Makes Pacemaker start a guest on the node that has the most free memory.

Each node's capacity is its RAM, and each HA-managed guest's utilization its memory. The strategy
`balanced` then decides between nodes that the constraints rank equally. Pacemaker would stop a
guest that does not fit, so every capacity includes a reserve that no node's guests reach.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from xml.etree.ElementTree import Element, SubElement

from agent.cluster import floating_ip
from agent.cluster.pacemaker import attrd
from agent.cluster.pacemaker.cib import parse_nvpairs
from agent.cluster.pacemaker.guard import (
    QUORATE_CIB,
    add_property,
    modify_cib,
    run_with_quorum_check,
)
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.host import read_ram_bytes
from agent.core.operation import Request
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc.config import parse_settings
from agent.guest_model.vm import Vm
from agent.ha.model import parse_cluster_properties, parse_ha_groups, parse_ha_resources
from agent.ownership.keys import definition_copy_path, parse_guest_key
from agent.ownership.operations import list_local_keys
from agent.ownership.query import list_ha_markers, read_active_guests

# In MiB. Pacemaker counts with 32 bits.
ATTRIBUTE = "slipway-memory"
RESERVE = 1 << 30
MAX_GUEST_MEMORY = 1 << 23
# A private node attribute: the bytes of RAM of the node's active guests that are not HA-managed.
OTHER_MEMORY = "slipway-other-memory"
STRATEGY = "placement-strategy"
# Unless these options are off, the VirtualDomain agent sets utilization that no node provides.
AUTOSET_OPTIONS = tuple(f"autoset_utilization_{x}" for x in ("cpu", "host_memory", "hv_memory"))


def reconcile_memory(own: str, cluster: ClusterSnapshot) -> None:
    """Record this node's RAM and the memory of its guests. Raises SlipwayError."""
    cib, guests, ram = cluster.configuration, _read_sizes(list_ha_markers()), read_ram_bytes()
    if (change := plan_memory_update(cib, own, ram, guests)) is not None:
        run_with_quorum_check(lambda: modify_cib(*change))
        cluster.refresh()
    if managed := parse_ha_resources(cib).keys():
        others = _read_sizes(read_active_guests(list_local_keys(Request())).keys() - managed)
        attrd.write_private_attribute(OTHER_MEMORY, own, str(sum(others.values())))


def _read_sizes(keys: Collection[str]) -> dict[str, int]:
    sizes = {}
    for key in keys:
        with suppress(SlipwayError, OSError, ValueError):
            sizes[key] = parse_memory(key, definition_copy_path(key).read_text())
    return sizes


def parse_memory(key: str, text: str) -> int:
    """Return the bytes of RAM in a guest's definition; 0 for a container without a limit."""
    if parse_guest_key(key)[0] == "vm":
        # libvirt writes every definition with KiB.
        return int(Vm(text).root.findtext("memory", "0")) << 10
    return parse_settings(ContainerConfig(text).values).memory_bytes


def plan_memory_update(
    cib: Element, own: str, ram: int, guests: Mapping[str, int]
) -> tuple[str, Element] | None:
    """Return the XPath and the XML of a change, or None if the CIB is up to date. Pure.

    `ram`, and the memory of this node's guests by key, are in bytes. The XPath matches nothing if a
    changed resource was deleted meanwhile, because the change would create it again.
    """
    resources = parse_ha_resources(cib)
    if not resources:
        return None
    update, conditions = Element("configuration"), []
    nodes = cib.findall("configuration/nodes/node")
    for node in (x for x in nodes if x.get("uname") == own):
        # A kernel update changes the usable RAM slightly.
        _add_value(update, "nodes", node, RESERVE + (ram >> 27 << 7))
    for key in sorted(guests.keys() & resources.keys()):
        path = f"resources/primitive[@id='{resources[key].id}']"
        primitive = cib.find(f"configuration/{path}")
        memory = min(guests[key] >> 20, MAX_GUEST_MEMORY)
        if primitive is not None and _add_value(update, "resources", primitive, memory):
            conditions.append(f"[{path}]")
    lacking = [x.get("uname") for x in nodes if ATTRIBUTE not in parse_nvpairs(x, "utilization")]
    if set(lacking) <= {own} and _is_strategy_harmless(cib):
        pair = add_property(SubElement(update, "crm_config"), "slipway_placement", "balanced")
        pair.set("name", STRATEGY)
    return (f"{QUORATE_CIB}/configuration{''.join(conditions)}", update) if len(update) else None


def _add_value(update: Element, section: str, holder: Element, value: int) -> bool:
    """Add a node's or resource's value to the update, unless it has that value already."""
    if parse_nvpairs(holder, "utilization").get(ATTRIBUTE) == str(value):
        return False
    parent = next(iter(update.findall(section)), None)
    parent = SubElement(update, section) if parent is None else parent
    name = holder.attrib["id"]
    # No guest's key has an underscore before a lowercase letter.
    values = SubElement(
        SubElement(parent, holder.tag, id=name), "utilization", id=f"memory_of_{name}"
    )
    SubElement(values, "nvpair", id=f"memory_of_{name}_mib", name=ATTRIBUTE, value=str(value))
    return True


def _is_strategy_harmless(cib: Element) -> bool:
    """Return whether no strategy is set, and setting one neither stops nor moves a resource."""
    if STRATEGY in parse_cluster_properties(cib):
        return False
    # While its own node is in standby, a guest that fails back runs on one of several equal nodes.
    if cib.find("configuration/nodes//nvpair[@name='standby'][@value='on']") is not None:
        return False
    known = {floating_ip.RESOURCE, *(guest.id for guest in parse_ha_resources(cib).values())}
    for primitive in cib.iterfind("configuration/resources//primitive"):
        # The administrator's own resources may have no stickiness.
        if primitive.get("id") not in known and primitive.get("class") != "stonith":
            return False
        options = parse_nvpairs(primitive, "instance_attributes")
        is_vm = primitive.get("type") == "VirtualDomain"
        if parse_nvpairs(primitive, "utilization").keys() - {ATTRIBUTE} or (
            is_vm and any(options.get(name) != "0" for name in AUTOSET_OPTIONS)
        ):
            return False
    groups = parse_ha_groups(cib)
    # A guest that fails back has no stickiness, so it moves if equal nodes are ranked anew.
    return not any(
        x.group not in groups or _has_equal_priorities(groups[x.group].nodes.values())
        for x in parse_ha_resources(cib).values()
        if x.failback
    )


def _has_equal_priorities(priorities: Collection[int]) -> bool:
    return len(set(priorities)) < len(priorities)
