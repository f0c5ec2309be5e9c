"""The parameters of a route: the values of its path, query and body together.

Values arrive as text, also from a JSON body. A name with a hyphen needs an alias.

    class ConfigParameters(NodeParameters):
        vmid: Vmid
        onboot: Flag | None = None
        delete: Words = ()
        force_stop: Flag = Field(False, alias="forceStop", description="Power off after a timeout.")
        scsi: Annotated[dict[int, str], Numbered(31)] = {}
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from typing import Annotated, Any, Self

from pydantic import BeforeValidator, Field, ValidationError

from agent.api.errors import invalid, invalid_parameters
from agent.core.model import Model

FLAG_WORDS = {
    **dict.fromkeys(("1", "true", "yes", "on"), True),
    **dict.fromkeys(("0", "false", "no", "off"), False),
}
REASONS = {"extra_forbidden": "Slipway does not support this option", "missing": "it is required"}
MAX_REPORTED_ERRORS = 20


def parse_flag(value: object) -> bool:
    """Return the value of a boolean in any of its spellings. Raises ValueError."""
    try:
        return FLAG_WORDS[str(value).lower()]
    except KeyError:
        raise ValueError("expected 1 or 0") from None


def split_words(value: object) -> tuple[str, ...]:
    """Split a list at commas, semicolons and white space. The parameter may also be repeated."""
    texts = value if isinstance(value, list | tuple) else [value]
    return tuple(word for text in texts for word in re.findall(r"[^,;\s]+", str(text)))


Flag = Annotated[bool, BeforeValidator(parse_flag)]
Words = Annotated[tuple[str, ...], BeforeValidator(split_words)]
Vmid = Annotated[int, Field(ge=100, le=999_999_999, description="The guest's number.")]
# A standalone node has its host name, which is less restricted than a member's name.
NodeName = Annotated[
    str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9.-]{0,63}$", description="The node's name.")
]


@dataclass(frozen=True)
class Numbered:
    """Marks a field `NAME: dict[int, T]` that collects the keys NAME0 to NAME{count - 1}."""

    count: int


class Parameters(Model):
    """The base class of a route's parameters. A name that is not a field is refused."""

    @classmethod
    def parse(cls, values: Mapping[str, Any]) -> Self:
        """Validate the values of a request. Raises ApiError, which quotes no value."""
        numbered = list_numbered_keys(cls)
        grouped: dict[str, Any] = {}
        for name, value in values.items():
            if name in numbered:
                raise invalid(name, f"add a number, as in {name}0")
            key = re.fullmatch(r"(.*\D)(0|[1-9][0-9]{0,3})", name, re.ASCII)
            if key and int(key[2]) < numbered.get(key[1], 0):
                grouped.setdefault(key[1], {})[int(key[2])] = value
            else:
                grouped[name] = value
        try:
            return cls.model_validate(grouped)
        except ValidationError as error:
            raise invalid_parameters(_describe_errors(error, numbered)) from None


class NodeParameters(Parameters):
    """The parameters of a route below /nodes/{node}."""

    node: NodeName


@cache
def list_numbered_keys(parameters: type[Parameters]) -> dict[str, int]:
    """Return the count of each numbered key."""
    return {
        field.alias or name: mark.count
        for name, field in parameters.model_fields.items()
        for mark in field.metadata
        if isinstance(mark, Numbered)
    }


def _describe_errors(error: ValidationError, numbered: Mapping[str, int]) -> dict[str, str]:
    reasons: dict[str, str] = {}
    for each in error.errors()[:MAX_REPORTED_ERRORS]:
        first, *rest = map(str, each["loc"] or ("parameters",))
        name = first + rest[0] if first in numbered and rest else first
        reason = REASONS.get(each["type"]) or each["msg"].removeprefix("Value error, ")
        reasons.setdefault(name, reason)
    return reasons
