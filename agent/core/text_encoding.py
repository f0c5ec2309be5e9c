"""Normalize the encodings and line endings that Windows and other editors produce."""

from __future__ import annotations

import codecs
import re
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError

# The UTF-32 marks come first, because one of them begins with a UTF-16 mark.
BYTE_ORDER_MARKS = {
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}


def decode_text(content: bytes, errors: str = "strict") -> str:
    """Decode UTF-8, or the encoding of a byte-order mark, and convert line endings to LF.

    Raises UnicodeDecodeError.
    """
    encoding = next(
        (name for mark, name in BYTE_ORDER_MARKS.items() if content.startswith(mark)), "utf-8-sig"
    )
    return re.sub("\r\n?", "\n", content.decode(encoding, errors))


def normalize_script(content: bytes) -> bytes:
    """Normalize a script so that Linux can run it. Other content is returned unchanged.

    The kernel requires "#!" as the first bytes, and treats a carriage return as part of the
    interpreter's name.
    """
    first = content.removeprefix(codecs.BOM_UTF8).split(b"\n", 1)[0]
    if content.startswith(b"#!") and not first.endswith(b"\r"):
        return content
    try:
        text = decode_text(content)
    except UnicodeDecodeError:
        # The script uses a legacy code page. Its line endings can still be converted.
        return content.replace(b"\r\n", b"\n") if first.startswith(b"#!") else content
    return text.encode() if text.startswith("#!") else content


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
    try:
        content = decode_text(content).encode()
    except UnicodeDecodeError:
        content = content.replace(b"\r\n", b"\n")
    return strip_lines(content.decode("ascii", errors="ignore"))


def drop_blank_lines(text: str) -> str:
    """Remove blank lines and the last line break. Spaces may be part of a password, and stay."""
    return "\n".join(line for line in text.split("\n") if line.strip())


def drop_pem_comments(text: str) -> str:
    """Remove what OpenSSL writes around PEM blocks. A text without a block is unchanged."""
    blocks = re.findall(r"-----BEGIN [A-Z ]+-----[^-]+-----END [A-Z ]+-----", text)
    return "".join(f"{block}\n" for block in blocks) or text
