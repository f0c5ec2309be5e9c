"""Every record type is in the registry, and no code bypasses the typed records."""

from __future__ import annotations

import ast
import re
from itertools import permutations

import pytest

from agent.cluster.store.digests import select_digests
from agent.cluster.store.registry import RECORD_TYPES, Watcher
from agent.configuration.records import HEAD
from tests.places import TOP

THE_STORE = (
    "agent/cluster/store/",
    "agent/cluster/pacemaker/cib.py",
    "agent/cluster/local_store.py",
    "agent/cluster/volatile_records.py",
)
STORE_TYPES = re.compile(r"RecordStore|\bCib\b")
RAW_WRITES = {"create", "replace", "delete", "commit", "compare_and_swap"}


def test_no_record_belongs_to_two_types():
    overlaps = [
        (one.name, other.name)
        for one, other in permutations(RECORD_TYPES, 2)
        if other.name == one.name or (one.has_keys and other.name.startswith(one.name))
    ]
    assert overlaps == []


def test_a_watchers_digests_change_only_with_its_records():
    texts = {"guest-vm-web": "node1:" + "1" * 64, "config-head": "7", "upgrade": "a", "kit": "b"}
    digests = select_digests(Watcher.GUESTS, texts)
    assert set(digests) == {"guest-vm-web"}
    assert set(select_digests(Watcher.MAINTENANCE, texts)) == {"upgrade"}
    assert select_digests(Watcher.GUESTS, texts | {"config-head": "8"}) == digests
    assert select_digests(Watcher.GUESTS, texts | {"guest-vm-web": "node1:" + "2" * 64}) != digests
    assert select_digests(Watcher.CONFIGURATION, texts) == {"config-head": "7"}


def find_bypasses(source):
    """Return the lines that construct a record, write a raw text, or look into a snapshot."""
    tree = ast.parse(source)
    functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
    return sorted({line for scope in (tree, *functions) for line in _find_in_scope(scope)})


def _find_in_scope(scope):
    stores, snapshots = _collect_names(scope) if isinstance(scope, ast.FunctionDef) else ((), ())

    def is_store(node):
        return ast.unparse(node) in (*stores, "Cib()", "self.shared")

    def is_snapshot(node):
        return ast.unparse(node) in snapshots or ast.unparse(node).endswith((".texts()", ".texts"))

    for node in ast.walk(scope):
        match node:
            case ast.Call(func=ast.Name(id="Record" | "RecordFamily" | "Condition")):
                yield node.lineno
            case ast.Attribute(value=owner, attr=name) if name in RAW_WRITES and is_store(owner):
                yield node.lineno
            case (
                ast.Attribute(value=owner, attr="get" | "items" | "keys" | "values")
                | ast.Subscript(value=owner)
                | ast.Compare(ops=[ast.In() | ast.NotIn()], comparators=[owner])
                | ast.For(iter=owner)
                | ast.comprehension(iter=owner)
            ) if is_snapshot(owner):
                yield owner.lineno


def _collect_names(function):
    stores, snapshots = set(), set()
    for node in ast.walk(function):
        match node:
            case ast.arg(arg=name, annotation=annotation) if annotation:
                if STORE_TYPES.search(ast.unparse(annotation)):
                    stores.add(name)
                elif name == "texts" and ast.unparse(annotation) == "Mapping[str, str]":
                    snapshots.add(name)
            case ast.Assign(targets=[target], value=value):
                both = isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple)
                for name, each in zip(target.elts, value.elts) if both else [(target, value)]:
                    if ast.unparse(each).endswith(".texts()"):
                        snapshots.add(ast.unparse(name))
                    elif ast.unparse(each) == "Cib()":
                        stores.add(ast.unparse(name))
    return stores, snapshots


@pytest.mark.parametrize(
    "source",
    [
        "NOTES = RecordFamily('note-', TEXT)",
        "Cib().replace('note', 'x')",
        "def f(place: RecordStore): place.delete('note')",
        "def f(): own, cib = 1, Cib(); cib.create('note', 'x')",
        "def f(place): seen = place.texts(); return 'note' in seen",
        "def f(texts: Mapping[str, str]): return [name for name in texts]",
        "known.texts.get('note')",
    ],
)
def test_a_bypass_is_found(source):
    assert find_bypasses(source) == [1]


def test_records_are_accessed_only_through_registered_types():
    files = {str(path.relative_to(TOP)): path for path in (TOP / "agent").rglob("*.py")}
    sources = {name: path.read_text() for name, path in sorted(files.items())}
    bypasses = [
        f"{name}:{line}"
        for name, source in sources.items()
        if not name.startswith(THE_STORE) and re.search(r"texts|Cib|cluster\.store", source)
        for line in find_bypasses(source)
    ]
    assert bypasses == []


def test_every_revision_can_be_read_from_the_digests():
    for number in (1, 100, 10**9):
        texts = {HEAD.name: HEAD.codec.format(number)}
        assert HEAD.read(select_digests(Watcher.CONFIGURATION, texts)) == number
