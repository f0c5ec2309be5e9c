"""The base class and value types of tables that answer files and the configuration share."""

from __future__ import annotations

import re
from typing import Annotated, Any

from pydantic import (
    AfterValidator,
    BaseModel,
    ConfigDict,
    Field,
    GetCoreSchemaHandler,
    GetJsonSchemaHandler,
)
from pydantic.json_schema import JsonSchemaValue
from pydantic_core import CoreSchema, PydanticCustomError, core_schema

from agent.core.field_types import invalid_value_error


def to_kebab_case(name: str) -> str:
    """Convert an attribute name to its key: disk_list -> disk-list, global_ -> global."""
    return name.rstrip("_").replace("_", "-")


class Table(BaseModel):
    """A table of a TOML file: immutable, unknown keys are errors, keys are in kebab-case.

    The Python names are accepted as keys too: they are the older snake_case spellings, about
    which the answer file's loader warns.
    """

    model_config = ConfigDict(
        frozen=True,
        extra="forbid",
        alias_generator=to_kebab_case,
        populate_by_name=True,
        allow_inf_nan=False,
        hide_input_in_errors=True,
        defer_build=True,
    )


def conflict_error(message: str) -> PydanticCustomError:
    """Return the error for values that are valid individually but conflict with each other."""
    return PydanticCustomError("conflict", "{message}", {"message": message})


def omission_error(message: str) -> PydanticCustomError:
    """Return the error for a table that lacks a key which its other keys require."""
    return PydanticCustomError("conflict", "{message}", {"message": message, "is_omission": True})


class OneOrMany:
    """Marks a tuple field whose only item may be given without the list around it."""

    def __get_pydantic_core_schema__(
        self, source: Any, handler: GetCoreSchemaHandler
    ) -> CoreSchema:
        return core_schema.no_info_before_validator_function(_listed, handler(source))

    def __get_pydantic_json_schema__(
        self, schema: CoreSchema, handler: GetJsonSchemaHandler
    ) -> JsonSchemaValue:
        many = handler(schema)
        return {"anyOf": [many["items"], many]}


def _listed(value: Any) -> Any:
    # After a Python validator, strict validation accepts only a tuple, so lists are converted too.
    return tuple(value) if isinstance(value, (list, tuple)) else (value,)


def _line(value: str) -> str:
    if not value.isprintable():
        raise invalid_value_error("one line of printable text")
    return value


def _fingerprint(value: str) -> str:
    digits = value.replace(":", "").lower()
    if not re.fullmatch(r"[0-9a-f]{64}", digits):
        raise invalid_value_error('a SHA-256 fingerprint: 64 hexadecimal digits, or "AA:BB:…"')
    return digits


SingleLine = Annotated[str, Field(min_length=1), AfterValidator(_line)]
Fingerprint = Annotated[str, AfterValidator(_fingerprint)]
