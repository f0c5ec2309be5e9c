"""The files in which one reading leaves data for the next."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Generic, TypeVar

from pydantic import TypeAdapter

from agent.core.files import write_atomically

FOLDER = Path("/run/slipway/inventory")
T = TypeVar("T")


class Memo(Generic[T]):
    """Values by name, which can be computed again if the file is lost."""

    def __init__(self, name: str, adapter: TypeAdapter[dict[str, T]]) -> None:
        self._name, self._adapter = name, adapter

    def read(self) -> dict[str, T]:
        """Return the values; none if the file is missing or another release has written it."""
        with suppress(OSError, ValueError):
            return self._adapter.validate_json((FOLDER / self._name).read_bytes())
        return {}

    def write(self, values: dict[str, T]) -> None:
        """Replace the values, if that is possible."""
        with suppress(OSError):
            write_atomically(FOLDER / self._name, self._adapter.dump_json(values))
