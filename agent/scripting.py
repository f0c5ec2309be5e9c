"""Slipway's public Python interface; see docs/interfaces.md. Results are JSON's types."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import find_spec
from inspect import getdoc
from os import PathLike
from pathlib import Path
from typing import Any, cast

from agent.core.errors import ErrorCode, SlipwayError

__all__ = ["SlipwayError", "call", "list_operations", "load_answer_file", "plan_installation"]


def call(operation: str, request: dict[str, Any] | None = None, *, node: str = "") -> Any:
    """Run an operation with this account's role, and return its result. Raises SlipwayError."""
    from agent.core.operation import load_operations
    from agent.runtime.dispatch import router

    found = load_operations().get(operation)
    if found is None:
        hint = "list_operations() returns their names."
        raise SlipwayError(
            f"there is no operation {operation!r}", hint=hint, code=ErrorCode.NOT_FOUND
        )
    values = cast(object, {} if request is None else request)
    if not isinstance(values, dict) or not all(isinstance(key, str) for key in values):
        raise SlipwayError("a request is a dictionary of field names", code=ErrorCode.INVALID)
    try:
        return found.dump_result(router.call(found, found.parse_request(values), node))
    except OSError as error:
        raise SlipwayError(str(error)) from error


def list_operations() -> dict[str, dict[str, Any]]:
    """Return the JSON schema of each operation's request, by the operation's name."""
    from agent.core.operation import load_operations

    return {
        name: each.request_type.model_json_schema()
        | {
            "description": getdoc(each.function),
            "changes": each.changes,
            "role": each.role.name.lower(),
        }
        for name, each in sorted(load_operations().items())
    }


def load_answer_file(path: str | PathLike[str]) -> dict[str, Any]:
    """Validate an answer file. Return its `answer`, with secrets masked, and its `warnings`."""
    _require_installer()
    from installer.answers.load import read_answer_file
    from installer.validate import validate_at_current_time

    with _reading(path):
        loaded = read_answer_file(Path(path))
        warnings = [*loaded.warnings, *validate_at_current_time(loaded.answer)]
    return {"answer": loaded.answer.model_dump(mode="json", by_alias=True), "warnings": warnings}


def plan_installation(
    answer_file: str | PathLike[str], inventory_file: str | PathLike[str]
) -> dict[str, Any]:
    """Return the plan that `slipway plan --json` prints. Raises SlipwayError."""
    _require_installer()
    from installer.answers.load import read_answer_file
    from installer.inventory.files import read_inventory_file
    from installer.plan.planner import make_plan
    from installer.validate import validate_at_current_time

    with _reading(answer_file, inventory_file):
        answer = read_answer_file(Path(answer_file)).answer
        validate_at_current_time(answer)
        return make_plan(answer, read_inventory_file(Path(inventory_file))).model_dump(mode="json")


@contextmanager
def _reading(*paths: str | PathLike[str]) -> Iterator[None]:
    """The installer's errors have no code. Here, each of them is about the caller's files."""
    try:
        yield
    except SlipwayError as error:
        exist = all(Path(each).exists() for each in paths)
        error.code = ErrorCode.INVALID if exist else ErrorCode.NOT_FOUND
        raise


def _require_installer() -> None:
    if find_spec("installer") is None:
        raise SlipwayError(
            "a node cannot read answer files",
            hint="Run the script on a workstation with the package slipway-admin.",
            code=ErrorCode.UNAVAILABLE,
        )
