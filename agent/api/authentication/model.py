"""An API token, and its record."""

from __future__ import annotations

import hashlib
from typing import Annotated, Literal

from pydantic import Field

from agent.cluster.store import registry
from agent.cluster.store.records import Record
from agent.core.model import LenientModel

TokenName = Annotated[str, Field(pattern=r"^[A-Za-z][A-Za-z0-9._-]{0,63}$")]
RoleName = Literal["viewer", "operator", "administrator"]
# Precedes the hash of a restored token, so that every release rejects its secret.
RESTORED = "!"


class Token(LenientModel):
    """What administrators may see of a token. Times are seconds since 1970.

    Attributes:
        role: The highest role that the token has, wherever its user has at least that role.
        expires: 0 if the token never expires.
    """

    user: str
    name: str
    role: RoleName
    created: int
    expires: int
    comment: str = ""

    def is_expired(self, now: float) -> bool:
        """Return whether the token's lifetime has ended."""
        return 0 < self.expires <= now


class ListedToken(Token):
    """A token, and the reason why it is disabled, if it is."""

    disabled: str = ""


class StoredToken(LenientModel):
    """A token's record, which has only the hash of the secret.

    Attributes:
        enabled: When it was created or last enabled; 0 if only the former is known.
        created: The exact time of its creation; 0 if only the second is known.
    """

    token: Token
    sha256: str
    enabled: float = 0
    created: float = 0


TOKENS = registry.API_TOKENS.with_codec(
    StoredToken.model_validate_json, StoredToken.model_dump_json
)


def find_record(user: str, name: str) -> Record[StoredToken]:
    """Return a token's record. A record's name cannot contain every character of a user's."""
    return TOKENS[hash_text(f"{user}!{name}")[:32]]


def hash_text(text: str) -> str:
    """Return the SHA-256 of a text. A secret has 122 random bits, so it needs no slow hash."""
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()
