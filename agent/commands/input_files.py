"""Reads the files that a command names, however an editor has saved them. "-" is standard input."""

from __future__ import annotations

import sys
from pathlib import Path

from agent.core.bounded import TooLarge, read_bounded
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.text_encoding import decode_text

MAX_FILE_BYTES = 1 << 20


def read_text_file(name: str | Path, limit: int = MAX_FILE_BYTES) -> str:
    """Read a text file of at most `limit` bytes. Raises SlipwayError."""
    is_input = str(name) == "-"
    content = sys.stdin.buffer.read(limit + 1) if is_input else read_bounded(Path(name), limit)
    if len(content) > limit:
        raise TooLarge(f"the standard input is longer than {limit} bytes")
    try:
        return decode_text(content)
    except UnicodeDecodeError:
        raise SlipwayError(
            "the file is not text",
            where=str(name),
            hint="Save it as UTF-8.",
            code=ErrorCode.INVALID,
        ) from None


def read_pem_file(path: str | Path, limit: int = MAX_FILE_BYTES) -> str:
    """Read certificates or keys. The comments around them may have any encoding."""
    content = read_bounded(Path(path), limit)
    try:
        content = decode_text(content).encode()
    except UnicodeDecodeError:
        content = content.replace(b"\r\n", b"\n")
    return content.decode("ascii", errors="ignore")
