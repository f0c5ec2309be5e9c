"""Declares what happens to a key when a later table overrides the table that it is in.

The declarations are a field's `json_schema_extra`. The merge of a site file's tables reads them
from the JSON Schema.
"""

from __future__ import annotations

from typing import Any

ALTERNATIVE = "x-alternative"
ACCOMPANIES = "x-accompanies"
APPLIES_IF = "x-applies-if"


def alternative_for(purpose: str) -> dict[str, Any]:
    """Declare a key that replaces, as a whole, itself and the other keys with this purpose."""
    return {ALTERNATIVE: purpose}


def accompanies(alternative: str) -> dict[str, Any]:
    """Declare a key that is removed when another alternative replaces the named one."""
    return {ACCOMPANIES: alternative}


def applies_if(key: str, *values: str) -> dict[str, Any]:
    """Declare a key that is not inherited if a later table gives `key` none of these values."""
    return {APPLIES_IF: {"key": key, "values": list(values)}}
