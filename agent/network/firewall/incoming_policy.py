"""Decides a guest's incoming policy unless the user has chosen one. Pure.

Such a policy accepts until the guest gets a rule that accepts incoming traffic. From then on it
drops, also when that rule is removed. The settings always hold the policy that is in force, so
every release enforces the same one, and a stored entry without a policy still drops.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from agent.network.firewall.model import FirewallConfig, GuestFirewall, Rule

# Marks a policy that accepts only for now. The previous release would reject a new key.
KEY, UNTIL_A_RULE_ACCEPTS = "policy-in", "automatic"


def as_automatic(entry: GuestFirewall) -> GuestFirewall:
    """Return an entry whose incoming policy is left to its rules."""
    spellings = {**entry.spellings, KEY: UNTIL_A_RULE_ACCEPTS}
    return entry.model_copy(update={"policy_in": "accept", "spellings": spellings})


def as_chosen(entry: GuestFirewall) -> GuestFirewall:
    """Return an entry whose rules no longer change its incoming policy."""
    spellings = {key: text for key, text in entry.spellings.items() if key != KEY}
    return entry.model_copy(update={"spellings": spellings})


def settle_policies(config: FirewallConfig) -> FirewallConfig:
    """Bring the dropping policy into force wherever it has waited for a rule that now exists."""

    def settle(entry: GuestFirewall) -> GuestFirewall:
        if KEY not in entry.spellings:
            return entry
        if entry.policy_in == "accept" and not any(_admits(config, x) for x in entry.rule):
            return entry
        return as_chosen(entry).model_copy(update={"policy_in": "drop"})

    tables = {"guest": config.guest, "pool": config.pool}
    settled = {key: {name: settle(x) for name, x in each.items()} for key, each in tables.items()}
    return config.model_copy(update=settled)


def _admits(config: FirewallConfig, rule: Rule) -> bool:
    group = config.group.get(rule.group or "")
    rules = group.rule if group else (rule,)
    return rule.enabled and any(
        each.enabled and (each.action, each.direction) == ("accept", "in") for each in rules
    )


def complete_policies(current: FirewallConfig, given: FirewallConfig) -> FirewallConfig:
    """Decide the policies that a user's file leaves out. A guest that drops continues to drop."""

    def complete(entry: GuestFirewall, before: GuestFirewall | None) -> GuestFirewall:
        drops = before is not None and before.policy_in == "drop"
        return entry if drops or "policy_in" in entry.model_fields_set else as_automatic(entry)

    guests = {name: complete(x, current.guest.get(name)) for name, x in given.guest.items()}
    pools = {name: complete(x, current.pool.get(name)) for name, x in given.pool.items()}
    return settle_policies(given.model_copy(update={"guest": guests, "pool": pools}))


def list_dropping_without_rule(config: FirewallConfig) -> Iterator[tuple[str, str]]:
    """Yield the level and name of each entry that drops although no rule of it accepts."""
    for level, entries in (("guest", config.guest), ("pool", config.pool)):
        for name, entry in entries.items():
            if entry.policy_in == "drop" and not any(_admits(config, x) for x in entry.rule):
                yield level, name


def spell_out_policies(config: FirewallConfig, data: dict[str, Any]) -> dict[str, Any]:
    """Add to an export each dropping policy that does not follow from the rules."""
    for level, name in list_dropping_without_rule(config):
        data[level][name] = {KEY: "drop", **data[level][name]}
    return data


def list_newly_dropping(old: FirewallConfig, new: FirewallConfig) -> list[str]:
    """Return the guests that have accepted incoming traffic by default, and no longer do."""
    return sorted(
        name
        for name, entry in new.filtered_guests.items()
        if entry.policy_in == "drop"
        and (name not in old.guest or old.guest[name].policy_in == "accept")
    )


def list_closed_by_rule(old: FirewallConfig, new: FirewallConfig) -> Iterator[tuple[str, str]]:
    """Yield the level and name of each entry that drops because it has got an accepting rule."""
    for level, before, after in (("guest", old.guest, new.guest), ("pool", old.pool, new.pool)):
        for name, entry in after.items():
            was_automatic = name not in before or KEY in before[name].spellings
            is_closed = entry.policy_in == "drop" and any(_admits(new, x) for x in entry.rule)
            if was_automatic and is_closed:
                yield level, name
