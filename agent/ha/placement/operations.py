"""The operations on placement rules."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated

from pydantic import Field

from agent.access.references import list_existing_keys, list_possible_keys
from agent.access.scopes import ListScope
from agent.cluster import local_daemons
from agent.cluster.pacemaker.corosync_conf import require_corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import Change, change_section, read_section
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import ChangeRequest, Request, operation
from agent.core.progress import warn
from agent.core.request_fields import Option
from agent.ha.model import parse_ha_resources
from agent.ha.placement.enforcement import update_constraints
from agent.ha.placement.rules import Affinity, GuestNames, PlacementConfig, Rule, RuleName
from agent.ha.placement.section import SECTION, read_rules
from agent.ha.placement.state import read_state
from agent.ha.placement.status import PlacementStatus, assess, find_violations


class RuleRequest(ChangeRequest):
    """Names a rule."""

    name: RuleName


class RuleOptions(RuleRequest):
    """A rule's optional settings. None leaves one unchanged."""

    strict: Annotated[bool | None, Option("never break it, as by default; or only prefer it")] = (
        None
    )
    enabled: Annotated[bool | None, Option("apply it, as by default; or ignore it")] = None
    description: Annotated[str | None, Field(max_length=1024), Option("notes", "TEXT")] = None


class CreateRuleRequest(RuleOptions):
    """A new rule."""

    keep: Affinity
    guests: GuestNames


class SetRuleRequest(RuleOptions):
    """New settings of a rule."""

    keep: Annotated[Affinity | None, Option("on different nodes, or on one")] = None
    guests: Annotated[GuestNames | None, Option("all of its guests", "GUEST")] = None


class ListedRule(Rule):
    """A rule. `violation` is empty if it holds."""

    name: str
    violation: str


@operation("ha.rule.list", role=Role.VIEWER, changes=False)
def list_rules(_request: Request, cluster: ClusterSnapshot) -> tuple[ListedRule, ...]:
    """List the placement rules."""
    rules, broken = sorted(read_section(SECTION, cluster).rules.items()), _read_violations(cluster)
    return tuple(ListedRule(name=x, violation=broken.get(x, ""), **dict(y)) for x, y in rules)


def _read_violations(cluster: ClusterSnapshot) -> dict[str, str]:
    rules = read_rules(cluster)
    return (
        {x.rule: x.what for x in find_violations(read_state(rules, cluster).layout)}
        if rules
        else {}
    )


@operation("ha.rule.create", role=Role.ADMINISTRATOR, changes=True)
def create_rule(request: CreateRuleRequest) -> Change:
    """Keep guests on different nodes, or on one. They need not be HA-managed, or exist yet."""
    require_corosync_conf()

    def edit(rules: dict[str, Rule]) -> None:
        if request.name in rules:
            message = f"the rule {request.name} already exists"
            hint = f"To change it, run: slipway ha rule set {request.name}"
            raise SlipwayError(message, hint=hint, code=ErrorCode.CONFLICT, field="name")
        rules[request.name] = _update(Rule(keep=request.keep, guests=()), request)

    _check_guests(request.guests)
    return _commit(edit, request, "create")


@operation("ha.rule.set", role=Role.ADMINISTRATOR, changes=True)
def change_rule(request: SetRuleRequest) -> Change:
    """Change a placement rule. No guest moves."""

    def edit(rules: dict[str, Rule]) -> None:
        rules[request.name] = _update(_take(rules, request.name), request)

    if not request.model_dump(include=set(Rule.model_fields), exclude_none=True):
        hint = "See: slipway ha rule set --help"
        raise SlipwayError("name at least one setting to change", hint=hint, code=ErrorCode.INVALID)
    if request.guests is not None:
        _check_guests(request.guests)
    return _commit(edit, request, "change")


@operation("ha.rule.delete", role=Role.ADMINISTRATOR, changes=True)
def delete_rule(request: RuleRequest) -> Change:
    """Delete a placement rule. No guest moves."""
    return _commit(lambda rules: _take(rules, request.name), request, "delete")


def _update(rule: Rule, request: RuleOptions) -> Rule:
    given = request.model_dump(include=set(Rule.model_fields), exclude_none=True)
    return rule.model_copy(update=given)


def _take(rules: dict[str, Rule], name: str) -> Rule:
    if name not in rules:
        hint = "To list the rules, run: slipway ha rule list"
        raise SlipwayError(f"there is no rule {name}", hint=hint, code=ErrorCode.NOT_FOUND)
    return rules.pop(name)


def _check_guests(names: tuple[str, ...]) -> None:
    if len(names) < 2:
        message = "a rule needs at least two guests"
        raise SlipwayError(message, code=ErrorCode.INVALID, field="guests")
    existing = list_existing_keys()
    if unknown := [x for x in names if existing.isdisjoint(list_possible_keys(x))]:
        warn(f"these guests do not exist yet: {', '.join(unknown)}")


def _commit(edit: Callable[[dict[str, Rule]], object], request: RuleRequest, verb: str) -> Change:
    def change(config: PlacementConfig) -> PlacementConfig:
        edit(rules := dict(config.rules))
        return config.model_copy(update={"rules": dict(sorted(rules.items()))})

    summary = f"{verb} the placement rule {request.name}"
    result = change_section(SECTION, change, dry_run=request.dry_run, summary=summary)
    if not request.dry_run and local_daemons.is_cluster_configured():
        try:
            update_constraints(cluster := ClusterSnapshot())
            if violation := _read_violations(cluster).get(request.name):
                warn(f"{violation}. Migrate one of them, or run: slipway cluster balance")
        except SlipwayError as error:
            warn(f"the change is saved, but reaches Pacemaker only later: {error.message}")
    return result


@operation(
    "ha.placement",
    role=Role.VIEWER,
    changes=False,
    scope=ListScope(lambda _status, _visible: PlacementStatus()),
)
def read_placement_status(_request: Request, cluster: ClusterSnapshot) -> PlacementStatus:
    """Return the violated rules, and the nodes whose HA-managed guests would not fit elsewhere."""
    rules = read_rules(cluster)
    if rules or (
        local_daemons.is_cluster_configured() and parse_ha_resources(cluster.configuration)
    ):
        return assess(read_state(rules, cluster))
    return PlacementStatus()
