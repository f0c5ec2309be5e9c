"""Property strings, such as `local:8,discard=on`: values with keys, separated by commas."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from agent.api.errors import invalid
from agent.api.parameters import REASONS, parse_flag

# The values of options by name, as a client has written them.
OptionTexts = Mapping[str, str]


def parse_properties(
    name: str, text: str, *, implied: str = "", allowed: Collection[str] | None = None
) -> dict[str, str]:
    """Parse the value of the parameter `name`, and keep the order of its keys.

    A value without a key belongs to the key `implied`. Raises ApiError if a key is repeated, or is
    neither `implied` nor among the `allowed` ones.
    """
    properties: dict[str, str] = {}
    for part in filter(None, map(str.strip, text.split(","))):
        key, value = part.split("=", 1) if "=" in part else (implied, part)
        if not key:
            raise invalid(name, "expected KEY=VALUE, separated by commas")
        if key in properties:
            raise invalid(name, f"{key} is given twice")
        if allowed is not None and key != implied and key not in allowed:
            raise invalid(name, f"{key}: {REASONS['extra_forbidden']}")
        properties[key] = value
    return properties


def parse_flag_property(name: str, properties: Mapping[str, str], key: str, default: bool) -> bool:
    """Return a boolean from the properties of the parameter `name`. Raises ApiError."""
    try:
        return parse_flag(properties.get(key, default))
    except ValueError as error:
        raise invalid(name, f"{key}: {error}") from None


def format_properties(properties: Mapping[str, object], *, implied: str = "") -> str:
    """Format properties in their order, after the value of `implied`. None is omitted."""
    texts = {
        key: str(int(value) if isinstance(value, bool) else value)
        for key, value in properties.items()
        if value is not None
    }
    first = [texts.pop(implied)] if implied in texts else []
    return ",".join((*first, *(f"{key}={text}" for key, text in texts.items())))
