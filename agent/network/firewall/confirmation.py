"""Decides which changes could lock out their author, and must be confirmed. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from agent.network.firewall.model import FirewallConfig, Rule
from agent.network.firewall.rules import list_node_rules

CONFIRM_SECONDS = 60


def could_lock_out(old: FirewallConfig, new: FirewallConfig) -> bool:
    """Return whether a node may refuse a connection that it has accepted before."""
    if not (old.enabled and new.enabled):
        return new.enabled
    # The empty name stands for the nodes without settings of their own.
    return not all(
        _only_permits_more(list_node_rules(old, node), list_node_rules(new, node))
        for node in {"", *old.node, *new.node}
    )


def _only_permits_more(old: Sequence[Rule], new: Sequence[Rule]) -> bool:
    """Return whether `new` only adds accepting rules to `old`, widens them, or removes others."""
    left = list(old)
    for rule in new:
        number = next(
            (n for n, x in enumerate(left) if x.action == "accept" or _covers(rule, x)), None
        )
        if number is not None and _covers(rule, left[number]):
            del left[: number + 1]
        elif rule.action != "accept":
            return False
    return all(rule.action != "accept" for rule in left)


def _covers(new: Rule, old: Rule) -> bool:
    is_wider = new.action == "accept" and old.source and set(new.source) >= set(old.source)
    same = {"log": old.log, "source": old.source if is_wider else new.source}
    return new.model_copy(update=same) == old
