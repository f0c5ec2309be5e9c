"""What may know what: every import is one that the table in docs/architecture.md allows."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from functools import cache
from graphlib import TopologicalSorter

import pytest

from tests.places import TOP

PROGRAMS = ("agent", "installer", "image")
IMPORT_HOOK = "agent.released_names"
PAGE = TOP / "docs/architecture.md"


def _table() -> dict[str, tuple[str, ...]]:
    """The architecture page's packages, top to bottom, and what each may import."""
    below = PAGE.read_text().partition("\n## Packages and their dependencies\n")[2]
    section = below.partition("\n## ")[0]
    rows = [line.split("|")[1:-1] for line in section.splitlines() if line.startswith("| `")]
    return {row[0].strip(" `"): tuple(re.findall("`([^`]+)`", row[-1])) for row in rows}


ROOMS = _table()
FILES = {
    ".".join(path.relative_to(TOP).with_suffix("").parts).removesuffix(".__init__"): path
    for program in PROGRAMS
    for path in sorted((TOP / program).rglob("*.py"))
}


@cache
def _room(module: str) -> str:
    """The room that a module is in; empty where the table has none.

    A row stands for its folder with all below it. Where that has rows of its own, it stands for
    what lies in the folder itself.
    """
    folder = module if FILES[module].name == "__init__.py" else module.rpartition(".")[0]
    rows = [row for row in ROOMS if f"{folder}.".startswith(f"{row}.")]
    row = max(rows, key=len, default="")
    divided = any(other.startswith(f"{row}.") for other in ROOMS)
    return "" if divided and row != folder else row


def _imports(module: str) -> Iterator[str]:
    """The modules of Slipway that a module imports, wherever in it. A program's version is free."""
    for node in ast.walk(ast.parse(FILES[module].read_text())):
        match node:
            case ast.Import(names=names):
                found = {each.name for each in names}
            case ast.ImportFrom(module=str(whence), names=names):
                each_full = (f"{whence}.{each.name}" for each in names)
                found = {full if full in FILES else whence for full in each_full}
            case _:
                continue
        yield from (found & FILES.keys()) - set(PROGRAMS)


@pytest.fixture(scope="module")
def imports() -> list[tuple[str, str]]:
    """Each module with one that it imports."""
    current = [module for module in FILES if not _is_adapter(module) and module != IMPORT_HOOK]
    return [(module, known) for module in current for known in _imports(module)]


def test_current_code_imports_no_adapter(imports: list[tuple[str, str]]) -> None:
    assert [(module, known) for module, known in imports if _is_adapter(known)] == []


def _is_adapter(module: str) -> bool:
    """Adapters for released signatures may import anything, so the table does not list them."""
    return module.split(".")[1:2] == ["released"]


def _allows(rule: str, module: str) -> bool:
    return f"{module}.".startswith(f"{rule}.")


def test_every_module_is_in_a_room() -> None:
    assert [module for module in FILES if not _room(module) and not _is_adapter(module)] == []
    assert [room for room in ROOMS if not (TOP / room.replace(".", "/")).is_dir()] == []


def test_a_module_imports_what_its_room_may(imports: list[tuple[str, str]]) -> None:
    wrong = [
        f"{module} imports {known}, which {_room(module)} may not"
        for module, known in imports
        if _room(module) != _room(known)
        and not any(_allows(rule, known) for rule in ROOMS[_room(module)])
    ]
    assert wrong == []


def test_every_rule_is_used(imports: list[tuple[str, str]]) -> None:
    idle = [
        f"{room} may import {rule} and does not"
        for room, rules in ROOMS.items()
        for rule in rules
        if not any(_room(module) == room and _allows(rule, known) for module, known in imports)
    ]
    assert idle == []


def test_no_room_knows_one_below_it(imports: list[tuple[str, str]]) -> None:
    order = list(ROOMS)
    wrong = [
        f"{module} imports {known}, and {_room(known)} stands below {_room(module)}"
        for module, known in imports
        if order.index(_room(known)) > order.index(_room(module))
    ]
    assert wrong == []


@pytest.mark.parametrize("program", ["installer", "image"])
def test_there_are_no_import_cycles(imports: list[tuple[str, str]], program: str) -> None:
    """Imports that only the type checker sees count too."""
    graph = TopologicalSorter()
    for module, known in imports:
        if module.startswith(f"{program}."):
            graph.add(module, known)
    # This raises CycleError, which names the modules.
    assert list(graph.static_order())
