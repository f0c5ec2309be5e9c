"""Expands security groups and address sets into plain rules, in their order. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from agent.core import ports
from agent.network.firewall.model import (
    AddressSet,
    FirewallConfig,
    GuestFirewall,
    NodeFirewall,
    Rule,
)

MANAGEMENT_PORTS = tuple(map(str, ports.RESERVED["tcp", "management"]))


def expand_addresses(settings: FirewallConfig, words: Iterable[str]) -> tuple[str, ...]:
    """Replace the names of address sets with their addresses."""
    return tuple(
        address
        for word in words
        for address in (settings.address_set[word[1:]].addresses if word[0] == "@" else (word,))
    )


def list_node_rules(settings: FirewallConfig, node: str) -> tuple[Rule, ...]:
    """Return a node's rules. The last one is its policy, and matches every packet."""
    own = settings.node.get(node, NodeFirewall())
    management = Rule(action="accept", protocol="tcp", ports=MANAGEMENT_PORTS)
    rules = [*own.rule, *settings.rule]
    if settings.management:
        rules.append(management.model_copy(update={"source": settings.management}))
    rules.append(management.model_copy(update={"action": "drop"}))
    rules.append(Rule(action=own.policy or settings.policy))
    return tuple(rule for rule in _expand(settings, rules, {}) if rule.direction == "in")


def list_forwarding_rules(settings: FirewallConfig, node: str) -> tuple[Rule, ...]:
    """Return the rules for a node's forwarded ports, which are open unless one matches."""
    rules = (*settings.node.get(node, NodeFirewall()).rule, *settings.rule)
    return tuple(rule for rule in _expand(settings, rules, {}) if rule.direction == "in")


def list_guest_rules(
    settings: FirewallConfig, guest: GuestFirewall, nic: str, *, named_sets: bool = False
) -> tuple[Rule, ...]:
    """Return the rules of a guest's NIC. The last two are its policies.

    With `named_sets`, the cluster's address sets are not expanded.
    """
    if named_sets:
        names = {x: AddressSet.model_construct(addresses=(f"@{x}",)) for x in settings.address_set}
        settings = settings.model_copy(update={"address_set": names})
    rules = (
        *(rule for rule in guest.rule if rule.interface in (None, nic)),
        Rule(action=guest.policy_in),
        Rule(action=guest.policy_out, direction="out"),
    )
    expanded = _expand(settings, rules, guest.address_set)
    return tuple(rule.model_copy(update={"interface": None}) for rule in expanded)


def _expand(
    settings: FirewallConfig, rules: Iterable[Rule], own_sets: Mapping[str, AddressSet]
) -> Iterator[Rule]:
    own = settings.model_copy(update={"address_set": {**settings.address_set, **own_sets}})
    for outer in rules:
        # A guest's address sets do not change the meaning of a security group.
        sets = settings if outer.group else own
        for rule in settings.group[outer.group].rule if outer.group else (outer,):
            source = expand_addresses(sets, rule.source)
            destination = expand_addresses(sets, rule.destination)
            # An empty address set matches nothing, whereas a missing condition matches everything.
            can_match = (source or not rule.source) and (destination or not rule.destination)
            if outer.enabled and rule.enabled and can_match:
                plain = {"source": source, "destination": destination, "interface": outer.interface}
                yield rule.model_copy(update={**plain, "comment": "", "spellings": {}})
