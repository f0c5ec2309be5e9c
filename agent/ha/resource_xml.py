"""The CIB's elements for an HA-managed guest. They have the IDs that pcs would give them. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from agent.cluster.pacemaker.cib import PREFIX
from agent.cluster.pacemaker.guard import QUORATE_CIB, add_pcs_fallback, plan_cib_write
from agent.cluster.store.registry import MEMBERSHIP_LOCK
from agent.core.command_plan import Command
from agent.ha.model import HaGroup

OPTIONS_ID = "cib-bootstrap-options"


def build_primitive(
    key: str, agent: str, parameters: Iterable[str], meta: Iterable[str], operations: Iterable[str]
) -> Element:
    """Return a resource. Settings are NAME=VALUE, and an operation is its name and its settings."""
    primitive = Element("primitive", {"class": "ocf"}, id=key, provider="slipway", type=agent)
    for tag, words in (("instance_attributes", parameters), ("meta_attributes", meta)):
        primitive.append(_build_set(tag, f"{key}-{tag}", _parse_settings(words)))
    listed = SubElement(primitive, "operations")
    for name, *words in sorted(map(str.split, operations)):
        values = {"interval": "0s", **_parse_settings(words)}
        SubElement(
            listed, "op", values, id=f"{key}-{name}-interval-{values['interval']}", name=name
        )
    return primitive


def build_constraints(key: str, group: HaGroup) -> list[Element]:
    """Return the constraints that place a guest on its group's nodes."""
    rules = {"group": ({"score-attribute": group.attribute}, "defined")}
    rules |= {"only": ({"score": "-INFINITY"}, "not_defined")} if group.restricted else {}
    constraints = []
    for suffix, (score, test) in rules.items():
        name = f"{key}-{suffix}"
        constraints.append(Element("rsc_location", id=name, rsc=key))
        rule = SubElement(constraints[-1], "rule", score, id=f"{name}-rule")
        values = {"attribute": group.attribute, "operation": test}
        SubElement(rule, "expression", values, id=f"{name}-rule-expr")
    return constraints


def plan_create_resource(
    primitive: Element,
    constraints: Iterable[Element],
    properties: Mapping[str, str],
    version: tuple[int, int] | None = None,
) -> Command:
    """Plan one write that adds all of these. It fails if a resource has that ID already.

    With a version, it also fails if the configuration has another one, or is locked.
    """
    update = Element("configuration")
    if properties:
        options = _build_set("cluster_property_set", OPTIONS_ID, properties)
        SubElement(update, "crm_config").append(options)
    SubElement(update, "resources").append(primitive)
    SubElement(update, "constraints").extend(constraints)
    indent(update)
    xpath = f"{QUORATE_CIB}/configuration[not(resources//*[@id='{primitive.get('id')}'])]"
    if version:
        xpath += f"[../@admin_epoch={version[0]} and ../@epoch={version[1]}]"
        xpath += f"[not(crm_config/*/nvpair[@name='{PREFIX}{MEMBERSHIP_LOCK.name}'])]"
    write = plan_cib_write("cibadmin", "--modify", "--xml-pipe", "--xpath", xpath)
    return replace(write, input=tostring(update, encoding="unicode"))


def plan_delete_resource(resource: str) -> Command:
    """Plan one write that deletes a resource, and the constraints that name it.

    Pacemaker refuses it if a set or a tag names the resource, or if its group would be empty.
    """
    is_named = " or ".join(f"@{x}='{resource}'" for x in ("rsc", "with-rsc", "first", "then"))
    parts = (f"resources//primitive[@id='{resource}']", f"constraints/*[{is_named}]")
    xpath = "|".join(f"{QUORATE_CIB}/configuration/{part}" for part in parts)
    write = plan_cib_write("cibadmin", "--delete-all", "--force", "--xpath", xpath)
    return add_pcs_fallback(write, "resource", "delete", "--force", resource)


def _parse_settings(words: Iterable[str]) -> dict[str, str]:
    return {name: value for name, _, value in (word.partition("=") for word in words)}


def _build_set(tag: str, name: str, values: Mapping[str, str]) -> Element:
    element = Element(tag, id=name)
    for key, value in sorted(values.items()):
        SubElement(element, "nvpair", id=f"{name}-{key}", name=key, value=value)
    return element
