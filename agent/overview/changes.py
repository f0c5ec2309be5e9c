"""The differences between two overviews, so that the web UI receives only what has changed."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any


def list_changes(old: Any, new: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[Any, ...]]:
    """Yield (path, value) for each new value in JSON data, and (path,) for each removed key.

    A list that differs is replaced as a whole. Pure.
    """
    if old == new:
        return
    if not (isinstance(old, dict) and isinstance(new, dict)):
        yield path, new
        return
    yield from (((*path, key),) for key in old if key not in new)
    for key, value in new.items():
        if key in old:
            yield from list_changes(old[key], value, (*path, key))
        else:
            yield (*path, key), value
