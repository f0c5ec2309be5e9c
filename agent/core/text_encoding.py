"""Normalize the encodings and line endings that Windows and other editors produce."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError


def decode_text(content: bytes, errors: str = "strict") -> str:
    """Decode UTF-8, UTF-16 or UTF-32, and convert line endings to LF.

    Raises UnicodeDecodeError.
    """
    return re.sub("\r\n?", "\n", content.decode(json.detect_encoding(content), errors))


def normalize_script(content: bytes) -> bytes:
    """Normalize a script so that Linux can run it. Other content is returned unchanged.

    The kernel requires "#!" as the first bytes, and treats a carriage return as part of the
    interpreter's name.
    """
    if content.startswith(b"#!") and not content.partition(b"\n")[0].endswith(b"\r"):
        return content
    with suppress(UnicodeError):
        # The bytes of a legacy code page pass through unchanged.
        text = decode_text(content, "surrogateescape")
        if text.startswith("#!"):
            return text.encode(errors="surrogateescape")
    return content


def decode_file(content: bytes, name: str | Path) -> str:
    """Decode the content of a text file. Raises SlipwayError."""
    try:
        return decode_text(content)
    except UnicodeDecodeError:
        raise SlipwayError(
            "the file is not text in UTF-8 or UTF-16",
            where=str(name),
            hint="Save it as UTF-8.",
            code=ErrorCode.INVALID,
        ) from None


def strip_lines(text: str) -> str:
    """Remove the space around each line, which OpenSSL and OpenSSH do not accept in PEM."""
    return "\n".join(line.strip() for line in text.split("\n"))


def decode_pem(content: bytes) -> str:
    """Decode certificates or keys. The comments around them may have any encoding."""
    return strip_lines(decode_text(content, "ignore").encode("ascii", "ignore").decode())


def drop_blank_lines(text: str) -> str:
    """Remove blank lines and the last line break. Spaces may be part of a password, and stay."""
    return "\n".join(line for line in text.split("\n") if line.strip())


def find_certificates(text: str) -> list[str]:
    """Return the PEM blocks of the certificates in a text, without its comments and keys."""
    pattern = r"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----"
    return [f"{block}\n" for block in re.findall(pattern, text)]
