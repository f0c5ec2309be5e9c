"""Named entries of the cluster's configuration that apply to all nodes, or only to some.

An entry's key is its name. If nodes have different settings under one name, the further entries
have keys of the form NAME@LABEL. All functions are pure, except that comparing loads secrets.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from itertools import combinations, count
from typing import Annotated, TypeVar

from pydantic import Field, SecretStr

from agent.core.field_types import PLAIN_NAME
from agent.core.model import Model

EntryKey = Annotated[str, Field(pattern=f"^{PLAIN_NAME}(@[A-Za-z0-9_.-]{{1,80}})?$")]
# A standalone node's name is its host name, which need not be valid in a cluster.
_Node = Annotated[str, Field(pattern=r"^[A-Za-z0-9_.-]{1,64}$")]


class NodeEntry(Model):
    """Settings that may be limited to some nodes."""

    nodes: tuple[_Node, ...] = Field((), description="Nodes that use it; default: all nodes")

    def applies_to(self, node: str) -> bool:
        """Return whether the node uses this entry."""
        return not self.nodes or node in self.nodes

    def has_same_settings(self, other: NodeEntry) -> bool:
        """Compare everything but the nodes. Raises SlipwayError if a secret cannot be loaded."""
        if type(self) is not type(other):
            return False
        pairs = [(value, getattr(other, key)) for key, value in self if key != "nodes"]
        pairs.sort(key=lambda pair: isinstance(pair[0], SecretStr))
        return all(_reveal(one) == _reveal(two) for one, two in pairs)


E = TypeVar("E", bound=NodeEntry)


def _reveal(value: object) -> object:
    return value.get_secret_value() if isinstance(value, SecretStr) else value


def parse_entry_name(key: str) -> str:
    """Return the name in an entry's key."""
    return key.partition("@")[0]


def select_by_name(entries: Mapping[str, E], name: str) -> dict[str, E]:
    """Return the entries with this name by their keys."""
    return {key: each for key, each in entries.items() if parse_entry_name(key) == name}


def select_for_node(entries: Mapping[str, E], node: str) -> dict[str, E]:
    """Return the entries that a node uses by their names."""
    return {parse_entry_name(key): each for key, each in entries.items() if each.applies_to(node)}


def check_disjoint(entries: dict[str, E]) -> dict[str, E]:
    """Validate that no node has two entries with one name. Raises ValueError."""
    for (key, one), (other_key, other) in combinations(entries.items(), 2):
        if parse_entry_name(key) == parse_entry_name(other_key) and (
            not one.nodes or any(map(other.applies_to, one.nodes))
        ):
            raise ValueError(f"{key} and {other_key} must be limited to different nodes")
    return entries


def remove_nodes(
    entries: Mapping[str, E], name: str, nodes: Collection[str], members: Collection[str]
) -> dict[str, E]:
    """Take a name away from some nodes. An entry that has no nodes left is dropped."""
    result = dict(entries)
    for key, entry in select_by_name(entries, name).items():
        if remaining := set(entry.nodes or members) - set(nodes):
            if any(map(entry.applies_to, nodes)):
                result[key] = _limit(entry, remaining)
        else:
            del result[key]
    return result


def assign_entry(
    entries: Mapping[str, E], name: str, entry: E, nodes: Collection[str], members: Collection[str]
) -> dict[str, E]:
    """Give these settings to some nodes. All other members keep what they have."""
    same = (key for key, x in select_by_name(entries, name).items() if x.has_same_settings(entry))
    key = next(same, None)
    if key and all(map(entries[key].applies_to, nodes)):
        return dict(entries)
    result = remove_nodes(entries, name, nodes, members)
    if key:
        return result | {key: _limit(entries[key], {*entries[key].nodes, *nodes})}
    return result | {_choose_key(result, name, min(nodes)): _limit(entry, nodes)}


def take_over_entry(
    entries: Mapping[str, E],
    name: str,
    entry: E,
    node: str,
    members: Collection[str],
    *,
    is_shared: bool,
) -> dict[str, E]:
    """Add what a node has to the entries, without changing any other member.

    With `is_shared`, the settings do not depend on the node. Once all members have them, the entry
    is no longer limited, so that nodes that join later get it too.
    """
    result = assign_entry(entries, name, entry, [node], members)
    (key, merged), *others = select_by_name(result, name).items()
    if result != entries and is_shared and not others and set(members) <= set(merged.nodes):
        result[key] = _limit(merged, ())
    return result


def _limit(entry: E, nodes: Collection[str]) -> E:
    return entry.model_copy(update={"nodes": tuple(sorted(nodes))})


def _choose_key(entries: Mapping[str, E], name: str, node: str) -> str:
    if name not in entries:
        return name
    keys = (f"{name}@{node}" + (f".{number}" if number > 1 else "") for number in count(1))
    return next(key for key in keys if key not in entries)
