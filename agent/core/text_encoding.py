"""Normalize the encodings and line endings that Windows and other editors produce."""

from __future__ import annotations

import codecs
import re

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
