"""The join token, with which a node finds a cluster, verifies it, and authenticates.

A token is JSON in base64url without padding:

    v: The format version.
    s: The members, as HOST:PORT.
    fp: The SHA-256 of the CA certificate.
    id: 16 hexadecimal digits.
    k: A 256-bit secret.
    n: The node name to which the token is bound.
    e: The expiry, in seconds since 1970.

`n` and `e` serve only for clear error messages on the joining node. The members store a hash of the
secret, and decide by their own record.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import hmac
import re
import secrets
from collections.abc import Sequence
from typing import Annotated, Literal

from pydantic import BaseModel, ConfigDict, Field, ValidationError

from agent.core.errors import SlipwayError
from agent.core.field_types import NODE_NAME

ID = r"[0-9a-f]{16}"
SHA256 = r"[0-9a-f]{64}"
ANY_NODE = "*"
MAXIMUM_CHARACTERS = 4096
_RECORD = re.compile(rf"({ID}):({SHA256}):([0-9]{{1,12}}):({NODE_NAME}|\*):(new|replace)")
# An unknown token is compared with this, so that it takes as long as a known one.
_NO_DIGEST = "0" * 64

MemberEndpoint = Annotated[
    str, Field(pattern=r"^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9.-]{1,253}):[0-9]{1,5}$")
]


class TokenRecord(BaseModel):
    """The members' record of a token.

    Attributes:
        digest: The SHA-256 of the secret.
        expires: Seconds since 1970.
        node: The only node name that may use the token, or "*".
        replace: The node may replace an offline member of the same name.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    id: str = Field(pattern=f"^{ID}$")
    digest: str = Field(pattern=f"^{SHA256}$")
    expires: int
    node: str
    replace: bool = False

    def __str__(self) -> str:
        mode = "replace" if self.replace else "new"
        return f"{self.id}:{self.digest}:{self.expires}:{self.node}:{mode}"

    @classmethod
    def parse(cls, text: str) -> TokenRecord:
        """Parse the text form that kits and the CIB use. Raises SlipwayError."""
        match = _RECORD.fullmatch(text)
        if not match:
            raise SlipwayError("the record of a join token is damaged")
        return cls(
            id=match[1],
            digest=match[2],
            expires=int(match[3]),
            node=match[4],
            replace=match[5] == "replace",
        )


class JoinToken(BaseModel):
    """A join token. Its text is a secret."""

    model_config = ConfigDict(frozen=True, extra="forbid", populate_by_name=True)

    version: Literal[1] = Field(1, alias="v")
    members: tuple[MemberEndpoint, ...] = Field(alias="s", min_length=1, max_length=32)
    fingerprint: str = Field(alias="fp", pattern=f"^{SHA256}$")
    id: str = Field(pattern=f"^{ID}$")
    secret: str = Field(alias="k", pattern=r"^[A-Za-z0-9_-]{43}$", repr=False)
    node: str | None = Field(None, alias="n", pattern=f"^{NODE_NAME}$")
    expires: int = Field(alias="e", ge=0, lt=10**12)

    def encode(self) -> str:
        """Encode the token as one word."""
        text = self.model_dump_json(by_alias=True, exclude_none=True)
        return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")

    @classmethod
    def decode(cls, text: str) -> JoinToken:
        """Decode a token, ignoring whitespace. Raises SlipwayError."""
        encoded = "".join(text.split())
        if not encoded or len(encoded) > MAXIMUM_CHARACTERS:
            raise _unreadable()
        try:
            data = base64.b64decode(
                encoded + "=" * (-len(encoded) % 4), altchars=b"-_", validate=True
            )
            return cls.model_validate_json(data)
        except (ValueError, binascii.Error) as error:
            if isinstance(error, ValidationError) and _other_version(error):
                raise SlipwayError(
                    "the join token is of another version",
                    hint="create a new one on a member that has the same version of Slipway",
                ) from None
            # The error would show parts of the secret.
            raise _unreadable() from None

    def record(self, *, replace: bool = False) -> TokenRecord:
        """Return the record that the members store for this token."""
        return TokenRecord(
            id=self.id,
            digest=hash_secret(self.secret),
            expires=self.expires,
            node=self.node or ANY_NODE,
            replace=replace,
        )


def issue_token(
    members: Sequence[str], fingerprint: str, expires: int, node: str | None = None
) -> JoinToken:
    """Create a token. `members` are HOST:PORT endpoints; `expires` is seconds since 1970."""
    return JoinToken(
        members=tuple(members),
        fingerprint=fingerprint,
        id=secrets.token_hex(8),
        secret=secrets.token_urlsafe(32),
        node=node,
        expires=expires,
    )


def hash_secret(secret: str) -> str:
    """Return the SHA-256 of a secret in hexadecimal. 256 random bits need no salt."""
    return hashlib.sha256(secret.encode()).hexdigest()


def is_secret_accepted(record: TokenRecord | None, secret: str, node: str, now: float) -> bool:
    """Return whether this secret admits this node.

    Every rejection, including that of an unknown token, takes the same code path and time.
    """
    known = hmac.compare_digest(record.digest if record else _NO_DIGEST, hash_secret(secret))
    in_time = now < (record.expires if record else 0)
    own = (record.node if record else ANY_NODE) in (ANY_NODE, node)
    return known & in_time & own


def _other_version(error: ValidationError) -> bool:
    return any(problem["loc"] == ("v",) for problem in error.errors())


def _unreadable() -> SlipwayError:
    return SlipwayError(
        "this is not a join token",
        hint="copy the whole token, or create one with: slipway token create",
    )
