"""The rules of the cluster, of nodes, guests and security groups, and the groups themselves."""

from __future__ import annotations

from collections.abc import Callable
from http import HTTPStatus
from typing import Any, Literal

from pydantic import Field, NonNegativeInt

from agent.api.errors import ApiError, invalid
from agent.api.firewall import places
from agent.api.firewall.places import Entry, GroupPlace, Place, not_found_error, route_places
from agent.api.firewall.rules import format_rule, parse_rule
from agent.api.parameters import Flag, Words
from agent.api.routing import route
from agent.api.spellings.texts import check_deletable, merge_texts
from agent.core.caller import Role
from agent.core.field_types import Name
from agent.network.firewall.model import Comment, FirewallConfig, Rule

GROUPS = f"{places.CLUSTER}/groups"
RULES: dict[type[Place], str] = {
    Place: f"{places.CLUSTER}/rules",
    places.NodePlace: f"{places.NODE}/rules",
    places.GuestPlace: f"{places.GUEST}/rules",
    GroupPlace: GROUPS + "/{group}",
}
LogLevel = Literal["nolog", "emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"]


class RuleOptions(Place):
    """The options of a rule."""

    type: Literal["in", "out", "group"] | None = None
    action: str | None = Field(None, description="ACCEPT, DROP, REJECT, or a security group.")
    enable: Flag | None = Field(None, description="A new rule is disabled unless this is 1.")
    macro: str | None = None
    proto: str | None = None
    dport: str | None = None
    sport: str | None = None
    source: str | None = None
    dest: str | None = None
    iface: str | None = None
    log: LogLevel | Literal[""] | None = None
    comment: str | None = None

    def list_options(self) -> dict[str, object]:
        """Return the values of these options."""
        return self.model_dump(include=set(RuleOptions.model_fields))


class CreateParameters(RuleOptions):
    """A new rule."""

    pos: NonNegativeInt = Field(0, description="Its position; by default, it is the first.")
    digest: str | None = None


class Position(Place):
    """A rule."""

    pos: NonNegativeInt


class DeleteParameters(Position):
    """A rule to delete."""

    digest: str | None = None


class UpdateParameters(RuleOptions, DeleteParameters):
    """New options of a rule."""

    moveto: NonNegativeInt | None = Field(None, description="Move it before the rule there.")
    delete: Words = ()


class GroupParameters(GroupPlace):
    """A new security group, or a new comment."""

    comment: Comment = ""
    rename: Name | None = Field(None, description="The group's own name, to change its comment.")
    digest: str | None = None


@route_places("GET", RULES)
def list_rules(params: Place) -> list[dict[str, object]]:
    """List the firewall rules."""
    entry, config = params.locate(), places.read_config()
    digest = entry.digest(config)
    return [_describe(rule, pos, digest) for pos, rule in enumerate(_list_rules(entry, config))]


@route_places("GET", RULES, "/{pos}")
def read_rule(params: Position) -> dict[str, object]:
    """Return a firewall rule."""
    entry, config = params.locate(), places.read_config()
    rule = _select_rule(_list_rules(entry, config), params.pos)
    # Unlike in the list, clients expect the position as text.
    return _describe(rule, str(params.pos), entry.digest(config))


def _check_action(place: Place, action: str | None) -> None:
    if (action or "").upper() == "REJECT" and place.locate().level == "guest":
        raise invalid("action", "a guest's firewall cannot send an error; use DROP")


@route_places("POST", RULES)
def add_rule(params: CreateParameters) -> None:
    """Add a firewall rule."""
    _check_action(params, params.action)
    rule = parse_rule(merge_texts({"enable": "0"}, params.list_options()))
    _change_rules(params, lambda rules: rules.insert(min(params.pos, len(rules)), rule))


@route_places("PUT", RULES, "/{pos}")
def change_rule(params: UpdateParameters) -> None:
    """Change or move a firewall rule."""
    check_deletable(params.delete, *RuleOptions.model_fields)
    _check_action(params, params.action)
    pos, target = params.pos, params.pos if params.moveto is None else params.moveto

    def edit(rules: list[Rule]) -> None:
        old = format_rule(_select_rule(rules, pos))
        new = parse_rule({"enable": "0", **merge_texts(old, params.list_options(), params.delete)})
        del rules[pos]
        rules.insert(min(target - (target > pos), len(rules)), new)

    _change_rules(params, edit)


@route_places("DELETE", RULES, "/{pos}")
def delete_rule(params: DeleteParameters) -> None:
    """Delete a firewall rule."""

    def edit(rules: list[Rule]) -> None:
        _select_rule(rules, params.pos)
        del rules[params.pos]

    _change_rules(params, edit)


@route("GET", GROUPS)
def list_groups(_params: Place) -> list[dict[str, str]]:
    """List the security groups."""
    config = places.read_config()
    return [
        {"group": name, "digest": Entry("group", name).digest(config)}
        | ({"comment": group.comment} if group.comment else {})
        for name, group in sorted(config.group.items())
    ]


@route("POST", GROUPS, Role.ADMINISTRATOR)
def save_group(params: GroupParameters) -> None:
    """Create a security group, or change its comment."""
    if params.rename not in (None, params.group):
        raise invalid("rename", "a security group cannot be renamed")

    def edit(config: FirewallConfig) -> dict[str, Any]:
        if params.rename:
            _list_rules(params.locate(), config)
        elif params.group in config.group:
            message = f"security group '{params.group}' already exists"
            raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)
        return {"comment": params.comment}

    places.change_entry(params.locate(), edit, params.digest)


@route("DELETE", GROUPS + "/{group}", Role.ADMINISTRATOR)
def delete_group(params: GroupPlace) -> None:
    """Delete a security group that has no rules and is not used."""

    def edit(config: FirewallConfig) -> None:
        if _list_rules(params.locate(), config):
            message = f"security group '{params.group}' is not empty"
            raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)

    places.change_entry(params.locate(), edit)


def _list_rules(entry: Entry, config: FirewallConfig) -> list[Rule]:
    found = entry.find(config)
    if found is None and entry.level == "group":
        raise not_found_error(f"no such security group '{entry.name}'")
    return list(found.rule) if found else []


def _select_rule(rules: list[Rule], pos: int) -> Rule:
    if pos >= len(rules):
        raise not_found_error(f"no rule at position {pos}")
    return rules[pos]


def _change_rules(
    params: CreateParameters | DeleteParameters, change: Callable[[list[Rule]], None]
) -> None:
    entry = params.locate()

    def edit(config: FirewallConfig) -> dict[str, Any]:
        rules = _list_rules(entry, config)
        change(rules)
        return {"rule": [rule.model_dump(mode="json", exclude_defaults=True) for rule in rules]}

    places.change_entry(entry, edit, params.digest)


def _describe(rule: Rule, pos: int | str, digest: str) -> dict[str, object]:
    return {**format_rule(rule), "enable": int(rule.enabled), "pos": pos, "digest": digest}
