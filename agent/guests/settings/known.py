"""The identities that this node's guests had when the reconciler last saw them."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from agent.core.files import write_if_changed
from agent.core.lock import file_lock

PATH = Path("/var/lib/slipway/identities/known-1.json")
# The digest of each guest's definition, and its identity, by key.
Known = dict[str, tuple[str, str]]
_KNOWN = TypeAdapter(Known)


def read_known() -> Known:
    """Return the guests; none if the file is missing or damaged."""
    with suppress(FileNotFoundError, ValidationError):
        return _KNOWN.validate_json(PATH.read_bytes())
    return {}


def update_known(change: Callable[[Known], Known]) -> None:
    """Change the file. Raises OSError."""
    with file_lock(PATH.with_suffix(".lock")):
        write_if_changed(PATH, _KNOWN.dump_json(change(read_known())).decode())


def forget(*keys: str) -> None:
    """Note that Slipway itself decides which settings these names have. Raises OSError."""
    if read_known().keys() & keys:
        update_known(lambda old: {key: each for key, each in old.items() if key not in keys})
