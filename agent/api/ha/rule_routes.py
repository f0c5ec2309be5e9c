"""HA rules. One of resource affinity is a placement rule, and one of node affinity an HA group."""

from __future__ import annotations

from collections.abc import Collection
from hashlib import sha256
from http import HTTPStatus
from typing import Any, Literal

from pydantic import Field

from agent.api.errors import ApiError, invalid
from agent.api.guests import GuestRef, list_guests
from agent.api.ha import group_routes, routes
from agent.api.ha.state import format_sid, list_resources, read_overview
from agent.api.parameters import Flag, Parameters, Words, split_words
from agent.api.routing import route
from agent.api.spellings.operations import Text
from agent.api.spellings.texts import check_deletable
from agent.core.caller import Role
from agent.core.operation import Request
from agent.ha.placement import operations
from agent.ha.placement.rules import RuleName
from agent.ha.plan import GROUP_NAME_PATTERN
from agent.runtime.dispatch.router import call

RULES = "/cluster/ha/rules"
RuleType = Literal["node-affinity", "resource-affinity"]
Entry = dict[str, Any]


class ListParameters(Parameters):
    """The only rules to list."""

    type: RuleType | None = None
    resource: str | None = Field(None, description="A guest, such as vm:100.")


class IdParameters(Parameters):
    """An HA rule."""

    rule: RuleName


class RuleOptions(IdParameters):
    """The options of an HA rule."""

    type: RuleType
    resources: Words | None = Field(None, description="The guests, such as vm:100,ct:101.")
    affinity: Literal["positive", "negative"] | None = None
    nodes: Text | None = Field(None, description="NODE or NODE:PRIORITY, for node affinity.")
    strict: Flag | None = Field(None, description="By default, only resource affinity is strict.")
    disable: Flag | None = Field(None, description="Only for resource affinity.")
    comment: Text | None = None


class UpdateParameters(RuleOptions):
    """New options of an HA rule."""

    delete: Words = ()
    digest: str | None = Field(None, description="Refuse the change if the rule has another one.")


@route("GET", RULES)
def list_ha_rules(params: ListParameters) -> list[Entry]:
    """List the HA rules."""
    wanted = {format_sid(x) for x in _find_guests([params.resource])} if params.resource else set()
    found = (x for x in _read_entries() if wanted.issubset(split_words(x["resources"])))
    return [each for each in found if params.type in (None, each["type"])]


@route("GET", RULES + "/{rule}")
def read_ha_rule(params: IdParameters) -> Entry:
    """Return an HA rule."""
    if found := [each for each in _read_entries() if each["rule"] == params.rule]:
        return found[0]
    raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"no such ha rule '{params.rule}'")


@route("POST", RULES, Role.ADMINISTRATOR)
def create_ha_rule(params: RuleOptions) -> None:
    """Create an HA rule."""
    if any(each["rule"] == params.rule for each in _read_entries()):
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"HA rule '{params.rule}' already defined")
    for name in ("resources", "nodes" if params.type == "node-affinity" else "affinity"):
        if not getattr(params, name):
            raise invalid(name, "it is required")
    if params.type == "resource-affinity":
        call(operations.create_rule, operations.CreateRuleRequest(**_translate_rule(params)))
        return
    sids = _find_members(params, params.resources or ())
    group_routes.create_group(group_routes.CreateParameters(**_translate_group(params)))
    _set_group(sids, params.rule)


@route("PUT", RULES + "/{rule}", Role.ADMINISTRATOR)
def change_ha_rule(params: UpdateParameters) -> None:
    """Change an HA rule."""
    defaults = {"comment": "", "disable": False, "strict": params.type == "resource-affinity"}
    check_deletable(params.delete, *defaults)
    params = params.model_copy(update={name: defaults[name] for name in params.delete})
    old = read_ha_rule(params)
    if params.type != old["type"]:
        raise invalid("type", f"the rule's type is {old['type']}")
    if params.digest not in (None, old["digest"]):
        raise invalid("digest", "the rule has been changed meanwhile")
    if params.type == "resource-affinity":
        call(operations.change_rule, operations.SetRuleRequest(**_translate_rule(params)))
        return
    before, group = set(split_words(old["resources"])), _translate_group(params)
    after = _find_members(params, params.resources or before)
    # Only an empty group can change its restriction.
    staying = before & after if params.strict in (None, old["strict"]) else set()
    joining = before - staying
    try:
        _set_group(joining, "")
        group_routes.change_group(group_routes.UpdateParameters(**group))
        joining = after - staying
    finally:
        _set_group(joining, params.rule)


@route("DELETE", RULES + "/{rule}", Role.ADMINISTRATOR)
def delete_ha_rule(params: IdParameters) -> None:
    """Delete an HA rule."""
    old = read_ha_rule(params)
    if old["type"] == "resource-affinity":
        call(operations.delete_rule, operations.RuleRequest(name=params.rule))
        return
    _set_group(split_words(old["resources"]), "")
    group_routes.delete_group(group_routes.IdParameters(group=params.rule))


def _read_entries() -> list[Entry]:
    sids, entries = {each.name: format_sid(each) for each in list_guests()}, list[Entry]()
    for rule in call(operations.list_rules, Request()):
        entry = {
            "rule": rule.name,
            "type": "resource-affinity",
            "comment": rule.description or None,
        }
        entry["affinity"] = "negative" if rule.keep == "apart" else "positive"
        entry["resources"] = ",".join(sorted(sids[x] for x in rule.guests if x in sids))
        flags = {"strict": None if rule.strict else 0, "disable": None if rule.enabled else 1}
        entries.append({**entry, **flags})
    managed = list_resources(read_overview())
    for group in group_routes.list_groups(Parameters()):
        members = ",".join(sorted(format_sid(x) for x, y in managed if y.group == group["group"]))
        own = {"rule": group["group"], "type": "node-affinity", "resources": members}
        own |= {"nodes": group["nodes"], "strict": group["restricted"]}
        entries.append(own | {"comment": group.get("comment")})
    return [
        {key: value for key, value in each.items() if value is not None}
        | {"order": order, "digest": sha256(repr(each).encode()).hexdigest()[:40]}
        for order, each in enumerate(entries, 1)
    ]


def _find_guests(sids: Collection[str]) -> list[GuestRef]:
    known = {word: each for each in list_guests() for word in (format_sid(each), str(each.vmid))}
    if unknown := [sid for sid in sids if sid not in known]:
        raise invalid("resources", f"there is no guest {unknown[0][:64]}")
    return [known[sid] for sid in sids]


def _find_members(params: RuleOptions, words: Collection[str]) -> set[str]:
    groups = {format_sid(guest): each.group for guest, each in list_resources(read_overview())}
    sids = set(map(format_sid, _find_guests(words)))
    for sid in sorted(sids):
        if sid not in groups:
            raise invalid("resources", f"{sid} is not HA-managed")
        if groups[sid] not in (None, params.rule):
            raise invalid("resources", f"{sid} already has the rule {groups[sid]}")
    return sids


def _set_group(sids: Collection[str], group: str) -> None:
    for sid in sorted(sids):
        routes.change_ha_resource(routes.UpdateParameters(sid=sid, group=group))


def _translate_rule(params: RuleOptions) -> Entry:
    if params.nodes:
        raise invalid("nodes", "only a rule of node affinity has nodes")
    return {
        "name": params.rule,
        "keep": params.affinity and ("apart" if params.affinity == "negative" else "together"),
        "guests": params.resources and [each.name for each in _find_guests(params.resources)],
        "strict": params.strict,
        "enabled": None if params.disable is None else not params.disable,
        "description": params.comment,
    }


def _translate_group(params: RuleOptions) -> Entry:
    if params.disable or params.affinity == "negative":
        raise invalid(
            "disable" if params.disable else "affinity", "node affinity lacks this option"
        )
    if not GROUP_NAME_PATTERN.fullmatch(params.rule):
        raise invalid("rule", "for node affinity, use up to 41 of a-z, 0-9 and -")
    values = params.model_dump(include={"nodes", "comment"})
    return values | {"group": params.rule, "restricted": params.strict}
