"""Reads the files that a command names, however an editor has saved them. "-" is standard input."""

from __future__ import annotations

import sys
from pathlib import Path

from agent.core.bounded import TooLarge, read_bounded
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.text_encoding import (
    decode_file,
    decode_pem,
    decode_text,
    drop_blank_lines,
)

MAX_FILE_BYTES = 1 << 20


def read_text_file(name: str | Path, limit: int = MAX_FILE_BYTES) -> str:
    """Read a text file of at most `limit` bytes. Raises SlipwayError."""
    return decode_file(_read(name, limit), name)


def _read(name: str | Path, limit: int) -> bytes:
    is_input = str(name) == "-"
    content = sys.stdin.buffer.read(limit + 1) if is_input else read_bounded(Path(name), limit)
    if len(content) > limit:
        raise TooLarge(f"the standard input is longer than {limit} bytes")
    return content


def read_input_line() -> str:
    """Return the first line of standard input that is not blank. Raises SlipwayError."""
    # A program may write one line and keep the pipe open.
    content = sys.stdin.buffer.readline(MAX_FILE_BYTES)
    line = decode_text(content, "replace")
    if not line.strip() or not line.endswith("\n"):
        content += sys.stdin.buffer.read(MAX_FILE_BYTES)
    return decode_file(content, "-").strip().partition("\n")[0].strip()


def read_password_file(name: str | Path, limit: int = MAX_FILE_BYTES) -> str:
    """Read a password, and point out spaces that an editor may have added. Raises SlipwayError."""
    password = drop_blank_lines(read_text_file(name, limit))
    if "\N{NO-BREAK SPACE}" in password:
        raise SlipwayError(
            "the password contains a no-break space", where=str(name), code=ErrorCode.INVALID
        )
    if password != password.strip():
        print(f"Warning: the password in {name} begins or ends with a space.", file=sys.stderr)
    return password


def read_key_list(name: str, limit: int) -> str:
    """Read public keys. Their comments may have any encoding. Raises SlipwayError."""
    return decode_text(_read(name, limit), errors="replace")


def read_pem_file(path: str | Path, limit: int = MAX_FILE_BYTES) -> str:
    """Read certificates or keys. Raises SlipwayError."""
    return decode_pem(_read(path, limit))
