"""Converts a section's value to and from plain data.

Plain data consists of JSON's types, and of a SecretStr for each secret.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Literal, TypeVar, get_origin

from pydantic import BaseModel, SecretStr, ValidationError
from pydantic_core import to_jsonable_python

from agent.configuration.model import Section
from agent.core.errors import ErrorCode, SlipwayError

T = TypeVar("T")


def dump_value(section: Section[T], value: T) -> Any:
    """Return a value as plain data, without the fields that have their defaults."""
    return _simplify(value, section.adapter.dump_python(value, by_alias=True, warnings=False))


def parse_value(section: Section[T], data: Any) -> T:
    """Validate plain data. Raises SlipwayError, which quotes no value."""
    try:
        return section.adapter.validate_python(data)
    except ValidationError as error:
        first = error.errors(include_input=False)[0]
        raise SlipwayError(
            first["msg"].removeprefix("Value error, "),
            where=".".join(map(str, (section.name, *first["loc"]))),
            code=ErrorCode.INVALID,
        ) from None


def map_secrets(data: Any, convert: Callable[[SecretStr], object]) -> Any:
    """Return plain data with each secret converted."""
    if isinstance(data, dict):
        return {key: map_secrets(each, convert) for key, each in data.items()}
    if isinstance(data, list):
        return [map_secrets(each, convert) for each in data]
    return convert(data) if isinstance(data, SecretStr) else data


def list_secrets(data: Any) -> Iterator[SecretStr]:
    """Yield the secrets in plain data."""
    if isinstance(data, SecretStr):
        yield data
    elif isinstance(data, dict | list):
        for each in data.values() if isinstance(data, dict) else data:
            yield from list_secrets(each)


def _simplify(value: object, dumped: Any) -> Any:
    """Walk a value beside its dump. `exclude_defaults` would also drop the tags of unions."""
    if isinstance(dumped, SecretStr):
        return dumped
    if isinstance(value, BaseModel) and isinstance(dumped, dict):
        return dict(_simplify_fields(value, dumped))
    if isinstance(dumped, dict):
        originals = value if isinstance(value, dict) else {}
        return {str(key): _simplify(originals.get(key), each) for key, each in dumped.items()}
    if isinstance(dumped, list | tuple):
        is_parallel = isinstance(value, list | tuple) and len(value) == len(dumped)
        items: Any = value if is_parallel else dumped
        return [_simplify(*pair) for pair in zip(items, dumped)]
    if isinstance(dumped, set | frozenset):
        return sorted(to_jsonable_python(dumped, fallback=str))
    return to_jsonable_python(dumped, fallback=str)


def _simplify_fields(model: BaseModel, dumped: dict[str, Any]) -> Iterator[tuple[str, Any]]:
    for name, field in type(model).model_fields.items():
        key, value = field.serialization_alias or name, getattr(model, name)
        annotation: Any = field.annotation
        is_tag = get_origin(annotation) is Literal and len(annotation.__args__) == 1
        # Comparing a secret would load it.
        is_stored = hasattr(value, "secret_id")
        if key in dumped and (
            is_tag or is_stored or value != field.get_default(call_default_factory=True)
        ):
            yield key, _simplify(value, dumped[key])
