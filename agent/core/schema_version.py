"""Check the schema version of stored data, so that a later release's data is never misread.

Version 1 is written without its number.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypeVar

from agent import __version__
from agent.core.errors import SlipwayError

T = TypeVar("T")
KEY, VERSION = "schema_version", 1


def check_schema_version(version: object, where: object) -> None:
    """Raise SlipwayError if this release cannot read the schema version."""
    if str(version).strip() != str(VERSION):
        raise SlipwayError(
            f"this is stored as version {str(version).strip()}, and Slipway {__version__} reads "
            f"version {VERSION}",
            where=str(where),
            hint="a later release has written it: install its package slipway on this node",
        )


def strip_schema_version(data: Mapping[str, T], where: object) -> dict[str, T]:
    """Check the schema version, and return the data without it. Raises SlipwayError."""
    check_schema_version(data.get(KEY, VERSION), where)
    return {name: value for name, value in data.items() if name != KEY}
