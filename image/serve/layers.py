"""Merge the `answer` tables of a site file by the rules that the answer file's schema declares.

Each value remembers its place in the site file, so that errors can name it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from agent.core.key_positions import KeyPath
from agent.core.merge_rules import ACCOMPANIES, ALTERNATIVE, APPLIES_IF
from installer.answers.load import answer_schema_index
from installer.answers.normalize import normalize_values
from installer.answers.problems import KeyValidationProblem, format_key_path
from installer.answers.schema_index import SchemaIndex, SchemaNode, collect_choices


@dataclass(frozen=True)
class SiteFileValue:
    """A value in the site file that is not a table, with its key path.

    Attributes:
        layer: The number of the last layer that sets the key.
        changed: The number of the last layer that gives the key another value.
    """

    path: KeyPath
    value: Any
    layer: int
    changed: int


Tree = dict[str, "Tree | SiteFileValue"]


def merge_layers(layers: Sequence[tuple[KeyPath, Mapping[str, Any]]]) -> Tree:
    """Merge the layers, each given with its key path. Later layers win, table by table."""
    merged: Tree = {}
    for number, (path, layer) in enumerate(layers):
        _lay(merged, layer, path, (), number)
    return merged


def _lay(tree: Tree, table: Mapping[str, Any], place: KeyPath, key: KeyPath, layer: int) -> None:
    names = _respell(table, key)
    if tree:
        for name in _list_replaced_keys(names.values(), key):
            tree.pop(name, None)
    for written, name in names.items():
        value, below = table[written], tree.get(name)
        if isinstance(value, Mapping):
            if not isinstance(below, dict):
                below = tree[name] = {}
            _lay(below, value, (*place, written), (*key, name), layer)
        else:
            changed = layer
            if isinstance(below, SiteFileValue) and below.value == value:
                changed = below.changed
            tree[name] = SiteFileValue((*place, written), value, layer, changed)


def _respell(table: Mapping[str, Any], key: KeyPath) -> dict[str, str]:
    """Map each key to today's spelling. A key that is given in both is left to the validation."""

    def respell(name: str) -> str:
        newer = name.replace("_", "-")
        return newer if newer not in table and newer in answer_schema_index().keys(key) else name

    return {name: respell(name) for name in table}


def _list_replaced_keys(table: Collection[str], key: KeyPath) -> list[str]:
    """Return the keys of earlier layers that the alternatives in this table replace."""
    members = answer_schema_index().at(key)
    rules = {name: x for member in members for name, x in member.get("properties", {}).items()}
    chosen = {rules[name].get(ALTERNATIVE) for name in table if name in rules} - {None}
    replaced = [name for name, rule in rules.items() if rule.get(ALTERNATIVE) in chosen]
    gone = set(replaced) - set(table)
    return replaced + [name for name, rule in rules.items() if rule.get(ACCOMPANIES) in gone]


def select_applicable_keys(
    tree: Tree, key: KeyPath, allowed: SchemaIndex, render: Callable[[SiteFileValue], object]
) -> Tree:
    """Return the table at `key` without the inherited keys that a later choice makes meaningless.

    A choice, such as `filesystem`, may be a template, so it is known only to `render`.
    """
    members, kept = allowed.at(key), dict(tree)
    for name, node in tree.items():
        for tag, values in _list_conditions(members, name):
            choice = tree.get(tag)
            if isinstance(choice, SiteFileValue) and choice.changed > _find_last_layer(node):
                if normalize_values(render(choice), allowed, (*key, tag)) not in values:
                    kept.pop(name, None)
    return kept


def _list_conditions(
    members: Sequence[SchemaNode], name: str
) -> Iterator[tuple[str, Sequence[object]]]:
    """Yield each other key on which a key depends, and the values that the other key must have."""
    tables = [member.get("properties", {}) for member in members]
    having = [table for table in tables if name in table]
    for table in having:
        if rule := table[name].get(APPLIES_IF):
            yield rule["key"], rule["values"]
    # A key that only some members of a union have depends on the union's tag.
    if 0 < len(having) < len(tables):
        for tag in having[0]:
            if all("const" in table.get(tag, ()) for table in tables):
                yield tag, collect_choices([table[tag] for table in having])


def _find_last_layer(node: Tree | SiteFileValue) -> int:
    if isinstance(node, SiteFileValue):
        return node.layer
    return max(map(_find_last_layer, node.values()), default=0)


def map_problems_to_site_keys(
    found: Iterable[KeyValidationProblem], tree: Tree, table: KeyPath
) -> Iterator[KeyValidationProblem]:
    """Map an answer's errors to the keys of the site file that produced them.

    `table` is the key path for errors about whole tables, and about keys that the site file lacks.
    """
    for problem in found:
        if place := _place(tree, problem.path):
            yield KeyValidationProblem(place, problem.message)
        else:
            yield KeyValidationProblem(table, f"{format_key_path(problem.path)}: {problem.message}")


def _place(tree: Tree, path: KeyPath) -> KeyPath | None:
    """Return the site file's key path for the answer's value at this path, if it has one."""
    node: Tree | SiteFileValue = tree
    for depth, step in enumerate(path):
        if isinstance(node, SiteFileValue):
            return (*node.path, *path[depth:])
        if step not in node:
            return None
        node = node[str(step)]
    return node.path if isinstance(node, SiteFileValue) else None
