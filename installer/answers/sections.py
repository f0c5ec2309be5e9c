"""The answer file's tables that are sections of the cluster's configuration.

They are validated with the agent's own types, exactly as `slipway config apply` validates them.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from pydantic import Field, GetCoreSchemaHandler, SecretStr, TypeAdapter, ValidationError
from pydantic_core import (
    CoreSchema,
    ErrorDetails,
    InitErrorDetails,
    PydanticCustomError,
    core_schema,
    to_jsonable_python,
)

from agent.configuration.document import NEW_SECRET, PLACEHOLDER, mask_secrets
from agent.core.key_positions import KeyPath
from agent.core.table import conflict_error

# JSON's types, with a SecretStr for each secret. It is None if the answer file lacks the table.
SectionData = dict[str, Any] | None
# Marks a key in the JSON Schema. The reference leaves such a table to the feature's own page.
SECTION_MARK = "x-configuration-section"


@dataclass(frozen=True, eq=False)
class SectionTable:
    """Annotates a field of the type SectionData with the type of its section."""

    section_type: Any

    def __get_pydantic_core_schema__(self, _: Any, handler: GetCoreSchemaHandler) -> CoreSchema:
        # The section's schema only describes the table. Its own serializer would reveal secrets.
        return core_schema.no_info_wrap_validator_function(
            lambda data, _: None if data is None else self._validate(data),
            handler.generate_schema(self.section_type),
            serialization=core_schema.plain_serializer_function_ser_schema(
                lambda data, info: mask_secrets(data) if info.mode_is_json() else data,
                info_arg=True,
            ),
        )

    @cached_property
    def _adapter(self) -> TypeAdapter[Any]:
        return TypeAdapter(self.section_type)

    def _validate(self, given: Any) -> Any:
        try:
            value = self._adapter.validate_python(given)
        except ValidationError as error:
            errors = [_convert_error(each) for each in error.errors()]
        else:
            dumped = self._adapter.dump_python(
                value, by_alias=True, exclude_unset=True, exclude_none=True, warnings=False
            )
            data = _simplify(dumped)
            if not (errors := list(_find_placeholders(data, ()))):
                return data
        raise ValidationError.from_exception_data("section", errors, hide_input=True)


def section_field(description: str) -> Any:
    """Return the field of a section's table."""
    return Field(None, description=description, json_schema_extra={SECTION_MARK: True})


def _convert_error(error: ErrorDetails) -> InitErrorDetails:
    """The message of a section's own validator says more than the schema's allowed values."""
    message = error["msg"].removeprefix("Value error, ")
    kind = "conflict" if error["type"] == "value_error" else error["type"]
    # A validator of a whole table mostly misses something, such as the address set of a rule.
    is_omission = error["type"] == "value_error" and isinstance(error["input"], dict)
    context = {"is_omission": is_omission, **error.get("ctx", {}), "message": message}
    custom = PydanticCustomError(kind, "{message}", context)
    return {"type": custom, "loc": error["loc"], "input": error["input"]}


def _simplify(value: Any) -> Any:
    if isinstance(value, dict):
        return {str(key): _simplify(each) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return [_simplify(each) for each in value]
    return value if isinstance(value, SecretStr) else to_jsonable_python(value, fallback=str)


def _find_placeholders(data: Any, path: KeyPath) -> Iterator[InitErrorDetails]:
    if isinstance(data, dict | list):
        for key, each in data.items() if isinstance(data, dict) else enumerate(data):
            yield from _find_placeholders(each, (*path, key))
    elif isinstance(data, SecretStr) and data.get_secret_value() in (PLACEHOLDER, NEW_SECRET):
        error = conflict_error("is the placeholder of an export; write the secret itself")
        yield {"type": error, "loc": path, "input": None}
