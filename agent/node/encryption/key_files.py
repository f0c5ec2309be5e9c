"""Pass keys to programs as files that exist only in this process's memory."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def expose_as_file(text: str) -> Iterator[str]:
    """Yield a path with this content, which only the same user can open."""
    with open(os.memfd_create("slipway"), "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        yield f"/proc/{os.getpid()}/fd/{file.fileno()}"
