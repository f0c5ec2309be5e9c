"""Compares stored values with what today's code reads."""

from typing import Any

from pydantic_core import to_jsonable_python


def dump(value: object) -> Any:
    """Return a model or a dataclass as JSON data."""
    return to_jsonable_python(value, by_alias=True)


def list_changes(before: Any, after: Any, place: str = "") -> list[str]:
    """Describe each value that is missing or different. Additional keys are allowed."""
    if isinstance(before, dict) and isinstance(after, dict):
        parts = [(key, value, after.get(key)) for key, value in before.items()]
    elif isinstance(before, list) and isinstance(after, list) and len(before) == len(after):
        parts = list(zip(range(len(before)), before, after, strict=True))
    else:
        return [] if before == after else [f"{place}: {before!r} has become {after!r}"]
    return [line for key, old, new in parts for line in list_changes(old, new, f"{place}.{key}")]
