"""The serial number and UUID by which a server is recognized. Pure."""

from __future__ import annotations

import re
from uuid import UUID

UUID_TEXT = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
# No real value is longer, and the web UI must be able to show them.
MAXIMUM_CHARACTERS = 128
# Vendors' placeholder values, in lower case. They do not identify a machine.
PLACEHOLDERS = (
    *("", "0", "none", "n/a", "not specified", "not applicable", "unknown", "123456789"),
    *("to be filled by o.e.m.", "default string", "system serial number", "0123456789"),
    *("00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff"),
    "03000200-0400-0500-0006-000700080009",
)


def clean_serial(value: object) -> str:
    """Return a reported serial number, or "" for a placeholder."""
    text = value.strip()[:MAXIMUM_CHARACTERS] if isinstance(value, str) else ""
    text = "".join(character for character in text if character.isprintable())
    return "" if text.lower() in PLACEHOLDERS else text


def clean_uuid(value: object) -> str:
    """Return a reported UUID in lower case, or "" for a placeholder."""
    text = clean_serial(value).lower()
    return "" if any(form in PLACEHOLDERS for form in list_uuid_byte_order_variants(text)) else text


def list_uuid_byte_order_variants(text: str) -> tuple[str, ...]:
    """A UUID as given, and with its first three fields in the other byte order.

    GRUB always reads them as little-endian, Linux only from SMBIOS 2.6 on.
    """
    return (text, str(UUID(bytes_le=UUID(text).bytes))) if UUID_TEXT.fullmatch(text) else (text,)
