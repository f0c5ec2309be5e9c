"""Reading of files that users name, with a size limit that applies before memory is spent."""

from __future__ import annotations

from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.sizes import format_binary_size


class TooLarge(SlipwayError):
    """The file is larger than its documented limit."""


def read_bounded(path: Path, limit: int) -> bytes:
    """Read a file of at most `limit` bytes. Pipes and devices work too, even endless ones.

    Raises TooLarge for a larger file, and SlipwayError for one that cannot be read.
    """
    try:
        with path.open("rb") as stream:
            content = stream.read(limit + 1)
    except OSError as error:
        raise SlipwayError(f"cannot be read: {error.strerror}", where=str(path)) from None
    if len(content) > limit:
        raise TooLarge(f"the file is larger than {format_binary_size(limit)}", where=str(path))
    return content
