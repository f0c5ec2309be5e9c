"""The secrets in web addresses: https://USER:PASSWORD@example.org/file?signature=SECRET."""

from __future__ import annotations

import re

# Up to the last "@" before the path, which is where HTTP clients split an address.
CREDENTIALS = re.compile(r"(https?://)([^/?#\s]*)@", re.IGNORECASE)
# A query with spaces continues in each further word that has "&". The punctuation and the quotes
# after it belong to the message.
QUERY = re.compile(
    r"""((?:https?|ftp)://[^\s?]{1,4096}+)\?(?:\S++ (?=[^\s&]*+&\w))*+\S*[^\s:,;.'")]""", re.I
)


def mask_secrets(text: str) -> str:
    """Mask the credentials and the query of every web address in a message."""
    return QUERY.sub(r"\1?***", mask_credentials(text)) if "://" in text else text


def mask_credentials(text: str) -> str:
    """Replace the credentials of every web address in the text with asterisks."""
    return CREDENTIALS.sub(r"\1***@", text)


def split_credentials(url: str) -> tuple[str, str]:
    """Return the address without its credentials, and the credentials ("" if it has none)."""
    found = CREDENTIALS.match(url)
    return (found[1] + url[found.end() :], found[2]) if found else (url, "")


def insert_credentials(url: str, credentials: str) -> str:
    """Undo `split_credentials`."""
    return url.replace("://", f"://{credentials}@", 1) if credentials else url
