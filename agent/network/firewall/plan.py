"""Computes the firewall's settings after a command. Pure; the results are not validated yet."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from typing import Any, Literal

from pydantic import ValidationError

from agent.core.errors import ErrorCode, SlipwayError
from agent.network.firewall.incoming_policy import as_automatic, as_chosen, settle_policies
from agent.network.firewall.model import (
    AddressSet,
    FirewallConfig,
    GuestFirewall,
    NodeFirewall,
    Rule,
    SecurityGroup,
    Table,
)

# The cluster's own settings, or the field of FirewallConfig that holds an entry for each name.
Level = Literal["cluster", "node", "guest", "pool", "group", "address_set"]
_EMPTY: dict[Level, Table] = {
    "node": NodeFirewall(),
    "guest": as_automatic(GuestFirewall()),
    "pool": as_automatic(GuestFirewall()),
    "group": SecurityGroup(),
    "address_set": AddressSet(),
}


def describe_entry(level: Level, name: str) -> str:
    """Name an entry in a message."""
    return "the cluster" if level == "cluster" else f"the {level.replace('_', ' ')} {name}"


def update(
    config: FirewallConfig, level: Level, name: str, values: Mapping[str, object]
) -> FirewallConfig:
    """Change the fields of an entry, which is created if necessary."""
    entry = _find(config, level, name).model_copy(update=values)
    if isinstance(entry, FirewallConfig):
        return entry
    # A whole entry brings its own mark.
    if "policy_in" in values and "spellings" not in values:
        entry = as_chosen(entry)
    entries = {**getattr(config, level), name: entry}
    return settle_policies(config.model_copy(update={level: entries}))


def remove(config: FirewallConfig, level: Level, name: str) -> FirewallConfig:
    """Remove an entry. Raises SlipwayError if there is none."""
    entries = dict(getattr(config, level))
    if entries.pop(name, None) is None:
        raise _not_found_error(f"the firewall has no settings for {describe_entry(level, name)}")
    return config.model_copy(update={level: entries})


def insert_rule(
    config: FirewallConfig, level: Level, name: str, rule: Rule, position: int | None
) -> FirewallConfig:
    """Add a rule at a position, which counts from 1, or at the end."""
    rules = list(_find(config, level, name).rule)
    rules.insert(len(rules) if position is None else min(position - 1, len(rules)), rule)
    return update(config, level, name, {"rule": tuple(rules)})


def remove_rule(
    config: FirewallConfig, level: Level, name: str, number: int, expected: Rule | None = None
) -> FirewallConfig:
    """Remove the rule with this number. Raises SlipwayError if it is missing or not `expected`."""
    rules = list(_find(config, level, name).rule)
    if not 1 <= number <= len(rules):
        raise _not_found_error(f"{describe_entry(level, name)} has no rule {number}")
    if expected not in (None, rules[number - 1]):
        raise SlipwayError(
            f"rule {number} of {describe_entry(level, name)} has changed meanwhile",
            hint="Read the rules again, and repeat the change.",
            code=ErrorCode.CONFLICT,
        )
    del rules[number - 1]
    return update(config, level, name, {"rule": tuple(rules)})


def digest_entry(config: FirewallConfig, level: Level, name: str) -> str:
    """Identify the state of an entry. That of the cluster does not include the other entries."""
    entry = getattr(config, level).get(name) if level != "cluster" else config
    others = set[str](_EMPTY) if level == "cluster" else set()
    text = json.dumps(entry and entry.model_dump(exclude=others), sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:40]


def replace_entry(
    config: FirewallConfig, level: Level, name: str, values: Mapping[str, Any] | None, digest: str
) -> FirewallConfig:
    """Give an entry's fields values in JSON form, or remove it. Raises SlipwayError.

    A new entry drops incoming traffic once it is enabled, as the clients of Proxmox VE expect.
    """
    if digest != digest_entry(config, level, name):
        raise SlipwayError(
            f"the firewall of {describe_entry(level, name)} has changed meanwhile",
            hint="Read it again, and repeat the change.",
            code=ErrorCode.CONFLICT,
        )
    if values is None and level != "cluster":
        return remove(config, level, name)
    before = _find(config, level, name)
    if level in ("guest", "pool") and name not in getattr(config, level):
        before = GuestFirewall()
    try:
        entry = type(before).model_validate({**dict(before), **(values or {})})
    except ValidationError as error:
        reason = error.errors()[0]["msg"].removeprefix("Value error, ")
        raise SlipwayError(reason, code=ErrorCode.INVALID) from None
    entry = as_chosen(entry) if "policy_in" in (values or {}) else entry
    return update(config, level, name, dict(entry))


def _find(config: FirewallConfig, level: Level, name: str) -> Any:
    return config if level == "cluster" else getattr(config, level).get(name, _EMPTY[level])


def _not_found_error(message: str) -> SlipwayError:
    hint = "To list all settings, run: slipway firewall show"
    return SlipwayError(message, hint=hint, code=ErrorCode.NOT_FOUND)
