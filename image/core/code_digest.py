"""Hash the code that a build step runs, so that the step is rebuilt only if that code changes.

The analysis starts at the step's function, and follows every reference to a function, class or
constant of Slipway. Module locations, comments, docstrings and error messages are ignored, because
they do not affect the result.
"""

from __future__ import annotations

import ast
import hashlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path


def hash_reachable_code(function: Callable[..., object], top: Path) -> str:
    """Return the SHA-256 of a function and of all code that it reaches in the source at `top`."""
    todo, dumps = [(function.__module__, function.__name__)], dict[tuple[str, str], str]()
    while todo:
        key = todo.pop()
        if key not in dumps and (definition := _read_definition(*key, top)):
            dumps[key], references = definition
            todo += references
    return hashlib.sha256("\n".join(sorted(dumps.values())).encode()).hexdigest()


@cache
def _read_definition(module: str, name: str, top: Path) -> tuple[str, set[tuple[str, str]]] | None:
    """Return a definition's syntax tree as text, and the definitions that it refers to.

    Most steps reach the same code, and no step can start until all are planned.
    """
    source = _parse_module(module, top)
    if source is None:
        return None
    statements = source.definitions[name]
    names = {each for statement in statements for each in _list_referenced_names(statement)}
    references = {found for each in names if (found := _resolve(module, each, top))}
    return "\n".join(map(ast.dump, statements)), references


@dataclass(frozen=True)
class _Source:
    """A parsed module.

    Attributes:
        definitions: The statements that define each top-level name.
        imports: The dotted name that each imported name stands for.
    """

    definitions: dict[str, list[ast.stmt]]
    imports: dict[str, str]


@cache
def _parse_module(module: str, top: Path) -> _Source | None:
    """Parse a module of Slipway. Returns None for any other module."""
    path = top / module.replace(".", "/")
    file = path / "__init__.py" if path.is_dir() else path.with_suffix(".py")
    if not file.is_file():
        return None
    tree = ast.parse(file.read_bytes())
    imports: dict[str, str] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom | ast.Import):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            imports |= {each.asname or each.name: prefix + each.name for each in node.names}
    definitions: dict[str, list[ast.stmt]] = {}
    for statement in _Stripper().visit(tree).body:
        for name in _list_defined_names(statement):
            definitions.setdefault(name, []).append(statement)
    return _Source(definitions, imports)


def _list_defined_names(statement: ast.stmt) -> set[str]:
    """Return the names that a statement defines or, if there are none, the names that it uses."""
    if isinstance(statement, ast.FunctionDef | ast.ClassDef):
        return {statement.name}
    names = [node for node in ast.walk(statement) if isinstance(node, ast.Name)]
    assigned = {node.id for node in names if isinstance(node.ctx, ast.Store)}
    return assigned or {node.id for node in names}


def _list_referenced_names(statement: ast.stmt) -> Iterator[str]:
    """Yield the plain and dotted names in a statement, such as `remove` and `chroot.remove`."""
    for node in ast.walk(statement):
        if isinstance(node, ast.Name | ast.Attribute):
            yield ast.unparse(node)


def _resolve(module: str, name: str, top: Path) -> tuple[str, str] | None:
    """Resolve a name in `module` to (defining module, name), or None if it is not Slipway's."""
    source = _parse_module(module, top)
    first, dot, rest = name.partition(".")
    if source is None or first in source.definitions:
        return (module, first) if source else None
    parts = f"{source.imports.get(first, first)}{dot}{rest}".split(".")
    for end in range(len(parts) - 1, 0, -1):
        target = ".".join(parts[:end]), ".".join(parts[end:])
        # A package that imports its own submodule resolves that name to itself.
        if target != (module, name) and _parse_module(target[0], top):
            return _resolve(*target, top)
    return None


class _Stripper(ast.NodeTransformer):
    """Strips the parts of a syntax tree that cannot affect a step's result."""

    def visit_FunctionDef(self, node: ast.FunctionDef) -> ast.AST:
        return self._without_docstring(node)

    def visit_ClassDef(self, node: ast.ClassDef) -> ast.AST:
        return self._without_docstring(node)

    def visit_Import(self, _node: ast.Import) -> None:
        """Drop the import; references are resolved through `_Source.imports`."""

    def visit_ImportFrom(self, _node: ast.ImportFrom) -> None:
        """Drop the import; references are resolved through `_Source.imports`."""

    def visit_Raise(self, _node: ast.Raise) -> ast.AST:
        return ast.Raise()

    def _without_docstring(self, node: ast.FunctionDef | ast.ClassDef) -> ast.AST:
        if ast.get_docstring(node, clean=False) is not None:
            del node.body[0]
        return self.generic_visit(node)
