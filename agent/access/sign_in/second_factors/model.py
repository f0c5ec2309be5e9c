"""The fingerprints of a second factor, and the cluster's record of an account."""

from __future__ import annotations

import hashlib
import hmac
import re
from typing import Annotated

from pydantic import AfterValidator

from agent.cluster.store import registry
from agent.cluster.store.records import Record
from agent.core.model import LenientModel


def is_account_file(name: str) -> bool:
    """Return whether a name is neither a path nor that of a temporary file of the agent or PAM."""
    is_plain = name.isprintable() and "/" not in name and 0 < len(name.encode()) < 255
    return is_plain and not name.startswith(".") and not re.search(r"~([A-Za-z0-9]{6})?$", name)


def _check_account(name: str) -> str:
    if not is_account_file(name):
        raise ValueError("this is not the name of an account")
    return name


AccountName = Annotated[str, AfterValidator(_check_account)]


class Fingerprints(LenientModel):
    """Identifies a TOTP secret and its unused recovery codes, without revealing them."""

    secret: str
    codes: tuple[str, ...]

    def without_used(self, other: Fingerprints | None) -> Fingerprints:
        """Drop the codes that another copy of the same secret no longer has."""
        if other is None or other.secret != self.secret:
            return self
        codes = tuple(code for code in self.codes if code in other.codes)
        return Fingerprints(secret=self.secret, codes=codes)


class Removal(LenientModel):
    """Each of these members deletes the account's file once, even if its secret is not shared."""

    id: str
    members: tuple[str, ...]


class Account(LenientModel):
    """The cluster's record. `node` has run the last command, and `shared` is None if it removed.

    Attributes:
        deleted_on: A member on which the account was deleted. The secret then stays in force on
            the members that have both it and the account, and on no other.
    """

    user: AccountName
    node: str
    shared: Fingerprints | None = None
    removal: Removal | None = None
    deleted_on: str | None = None


ACCOUNTS = registry.SECOND_FACTORS.with_codec(
    Account.model_validate_json, lambda account: account.model_dump_json(exclude_none=True)
)


def find_record(user: str) -> Record[Account]:
    """Return an account's record. A record's name cannot contain every character of a user's."""
    return ACCOUNTS[hashlib.sha256(user.encode()).hexdigest()[:32]]


def is_intact(text: str) -> bool:
    """Return whether PAM can check a code with a secret file: it has a key and a method."""
    return re.match(r'(?s)[A-Za-z0-9 =-]+\r?\n(.*\n)?" (TOTP_AUTH|HOTP_COUNTER)', text) is not None


def take_fingerprints(text: str) -> Fingerprints:
    """Identify a secret file: a line with the key, lines with options, and a line for each code."""
    key, *lines = text.split("\n")
    codes = tuple(_fingerprint(key, line) for line in lines if line.isdigit())
    return Fingerprints(secret=_fingerprint(key, "secret"), codes=codes)


def drop_used_codes(text: str, valid: Fingerprints) -> str:
    """Return a secret file with only those recovery codes that are still valid."""
    key, *lines = text.split("\n")
    kept = (x for x in lines if not x.isdigit() or _fingerprint(key, x) in valid.codes)
    return "\n".join((key, *kept))


def _fingerprint(key: str, value: str) -> str:
    return hmac.new(key.encode(), value.encode(), hashlib.sha256).hexdigest()[:16]
