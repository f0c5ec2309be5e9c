"""Guest keys, and the claims in the CIB that record each guest's owner and definition."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from agent.cluster.network.csync2 import COPIES
from agent.core.errors import SlipwayError
from agent.core.field_types import NODE_NAME

GuestKind = Literal["vm", "container"]
# The kinds as they appear in JSON output.
JsonGuestKind = Literal["machine", "container"]
JSON_GUEST_KINDS: dict[GuestKind, JsonGuestKind] = {"vm": "machine", "container": "container"}
SUFFIXES: dict[GuestKind, str] = {"vm": ".xml", "container": ".conf"}
CLAIM_PREFIX, COPY_REQUEST_PREFIX = "guest-", "copies-"
# Names that need no quoting in a unit's ExecStart= or in a path.
_SIMPLE = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.+-]*")
_PLAIN = re.compile(r"[^A-Za-z0-9.-]")
_ESCAPED = re.compile(r"(?:_[0-9A-F]{2})+")
_NAME = re.compile(rf"{CLAIM_PREFIX}(.+)__([0-9]+)")
_CLAIM = re.compile(rf"({NODE_NAME}):([0-9a-f]{{64}}(?:,[0-9a-f]{{64}})*)")


def make_guest_key(kind: GuestKind, name: str) -> str:
    """Return a guest's key, which identifies it in the CIB and in file names: `vm-web`.

    Characters other than letters, digits, hyphens and dots are escaped as bytes: a space is `_20`.
    """

    def escape(match: re.Match[str]) -> str:
        return "".join(f"_{byte:02X}" for byte in match[0].encode())

    return f"{kind}-{_PLAIN.sub(escape, name)}"


def parse_guest_key(key: str) -> tuple[GuestKind, str]:
    """Return the kind and name of the guest with this key."""

    def unescape(match: re.Match[str]) -> str:
        return bytes.fromhex(match[0].replace("_", "")).decode()

    kind, _, name = key.partition("-")
    return ("container" if kind == "container" else "vm"), _ESCAPED.sub(unescape, name)


def check_name(name: str) -> str:
    """Return the name. Raises SlipwayError unless it is safe in a path and on a command line."""
    if not _SIMPLE.fullmatch(name):
        raise SlipwayError(
            f"a guest called {name!r} can be neither backed up nor replicated",
            hint="rename it: letters, digits, _, ., + and -",
        )
    return name


def format_guest_key(key: str) -> str:
    """Format a guest key for messages: `vm web`."""
    return " ".join(parse_guest_key(key))


def definition_copy_path(key: str, folder: Path = COPIES) -> Path:
    """Return the path of this member's copy of a definition."""
    return folder / f"{key}{SUFFIXES[parse_guest_key(key)[0]]}"


def hash_definition(text: str) -> str:
    """Return the SHA-256 digest of a definition, in hexadecimal."""
    return hashlib.sha256(text.encode()).hexdigest()


@dataclass(frozen=True)
class OwnershipClaim:
    """The owner of a guest, and the digests of its current definitions.

    Attributes:
        digests: While the owner distributes a new definition, the previous one is also current. If
            the owner fails meanwhile, the guest can start from either.
        generation: Increases with each change; the highest is valid. It is part of the CIB record's
            name, so only one of two concurrent changes succeeds.
    """

    node: str
    digests: tuple[str, ...]
    generation: int = field(default=0, compare=False)

    def __str__(self) -> str:
        return f"{self.node}:{','.join(self.digests)}"


def format_claim_name(key: str, generation: int) -> str:
    """Return the name of a claim's CIB record. No key contains two consecutive underscores."""
    return f"{CLAIM_PREFIX}{key}__{generation}"


def parse_claims(texts: Mapping[str, str]) -> dict[str, OwnershipClaim]:
    """Return the valid claim of each guest, by key, given the CIB records."""
    found: dict[str, OwnershipClaim] = {}
    for name, text in texts.items():
        place, match = _NAME.fullmatch(name), _CLAIM.fullmatch(text)
        if place and match:
            claim = OwnershipClaim(match[1], tuple(match[2].split(",")), int(place[2]))
            if claim.generation >= found.get(place[1], claim).generation:
                found[place[1]] = claim
    return found


def select_claim_names(texts: Iterable[str], key: str, below: int | None = None) -> tuple[str, ...]:
    """Return the names of a guest's claim records; with `below`, only of earlier generations."""
    places = [place for name in texts if (place := _NAME.fullmatch(name)) and place[1] == key]
    return tuple(place[0] for place in places if below is None or int(place[2]) < below)


def parse_copy_requests(texts: Mapping[str, str]) -> frozenset[str]:
    """Return the members that have requested copies."""
    return frozenset(
        name.removeprefix(COPY_REQUEST_PREFIX)
        for name in texts
        if name.startswith(COPY_REQUEST_PREFIX)
    )
