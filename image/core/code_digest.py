"""The code that a build step runs, found by reading it.

A step begins with one function. What that names, in its own module or imported from another, is
read in turn: Slipway's functions, classes and constants. In which module they stand, comments,
docstrings and the words of errors do not count, as they change nothing that is made.
"""

from __future__ import annotations

import ast
import hashlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path


def digest_of_code(function: Callable[..., object], top: Path) -> str:
    """SHA-256 of a function and of all that it reaches. top: the folder of Slipway's source."""
    todo, found = [(function.__module__, function.__name__)], dict[tuple[str, str], str]()
    while todo:
        module, name = place = todo.pop()
        source = _read(module, top)
        if place in found or source is None:
            continue
        statements = source.definitions[name]
        found[place] = "\n".join(map(ast.dump, statements))
        words = {each for statement in statements for each in _names_in(statement)}
        todo += [definition for each in words if (definition := _find(module, each, top))]
    return hashlib.sha256("\n".join(sorted(found.values())).encode()).hexdigest()


@dataclass(frozen=True)
class _Source:
    """A module. definitions: the statements that make each name; imports: what imported names
    stand for, `tree` for `image.core.chroot`.
    """

    definitions: dict[str, list[ast.stmt]]
    imports: dict[str, str]


@cache
def _read(module: str, top: Path) -> _Source | None:
    """A module of Slipway; None for any other."""
    path = top / module.replace(".", "/")
    file = path / "__init__.py" if path.is_dir() else path.with_suffix(".py")
    if not file.is_file():
        return None
    tree = ast.parse(file.read_bytes())
    imports: dict[str, str] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom | ast.Import):
            whence = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            imports |= {each.asname or each.name: whence + each.name for each in node.names}
    definitions: dict[str, list[ast.stmt]] = {}
    for statement in _Essence().visit(tree).body:
        for name in _made_by(statement):
            definitions.setdefault(name, []).append(statement)
    return _Source(definitions, imports)


def _made_by(statement: ast.stmt) -> set[str]:
    """The names that a statement makes. One that makes none belongs to those that it works on."""
    if isinstance(statement, ast.FunctionDef | ast.ClassDef):
        return {statement.name}
    names = [node for node in ast.walk(statement) if isinstance(node, ast.Name)]
    made = {node.id for node in names if isinstance(node.ctx, ast.Store)}
    return made or {node.id for node in names}


def _names_in(statement: ast.stmt) -> Iterator[str]:
    """What a statement names: `remove`, `tree.remove`."""
    for node in ast.walk(statement):
        if isinstance(node, ast.Name | ast.Attribute):
            yield ast.unparse(node)


def _find(module: str, name: str, top: Path) -> tuple[str, str] | None:
    """Where that is defined which a module calls so; None where it is not Slipway's."""
    source = _read(module, top)
    first, dot, rest = name.partition(".")
    if source is None or first in source.definitions:
        return (module, first) if source else None
    parts = f"{source.imports.get(first, first)}{dot}{rest}".split(".")
    for end in range(len(parts) - 1, 0, -1):
        if _read(".".join(parts[:end]), top):
            return _find(".".join(parts[:end]), ".".join(parts[end:]), top)
    return None


class _Essence(ast.NodeTransformer):
    """Leaves out what changes nothing that is made."""

    def visit_FunctionDef(self, node: ast.FunctionDef) -> ast.AST:
        return self._without_docstring(node)

    def visit_ClassDef(self, node: ast.ClassDef) -> ast.AST:
        return self._without_docstring(node)

    def visit_Import(self, _node: ast.Import) -> None:
        """The names that it makes lead to what is imported."""

    def visit_ImportFrom(self, _node: ast.ImportFrom) -> None:
        """As above."""

    def visit_Raise(self, _node: ast.Raise) -> ast.AST:
        return ast.Raise()

    def _without_docstring(self, node: ast.FunctionDef | ast.ClassDef) -> ast.AST:
        if ast.get_docstring(node, clean=False) is not None:
            del node.body[0]
        return self.generic_visit(node)
