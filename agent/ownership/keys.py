"""Guest keys, and the claims in the CIB that record each guest's owner and definition."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from agent.cluster.paths import COPIES
from agent.cluster.store.registry import GUEST_CLAIMS
from agent.core.errors import SlipwayError
from agent.core.field_types import NODE_NAME
from agent.ownership.numbered_claims import list_numbered_generations, select_numbered_claim

GuestKind = Literal["vm", "container"]
# The kinds as they appear in JSON output.
JsonGuestKind = Literal["machine", "container"]
JSON_GUEST_KINDS: dict[GuestKind, JsonGuestKind] = {"vm": "machine", "container": "container"}
SUFFIXES: dict[GuestKind, str] = {"vm": ".xml", "container": ".conf"}
# Names that need no quoting in a unit's ExecStart= or in a path.
_SIMPLE = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.+-]*")
_PLAIN = re.compile(r"[^A-Za-z0-9.-]")
_ESCAPED = re.compile(r"(?:_[0-9A-F]{2})+")
_DIGESTS = r"[0-9a-f]{64}(?:,[0-9a-f]{64})*"
_CLAIM = re.compile(rf"({NODE_NAME}):([0-9]+):({_DIGESTS}):(mirrored|):(.*)")
_NUMBERED_CLAIM = re.compile(rf"({NODE_NAME}):({_DIGESTS})")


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
    """A guest's record in the cluster store: its owner and its definition.

    Attributes:
        digests: The digest of the current definition. A numbered claim may also list the previous
            one, and the guest can start from either.
        generation: The revision, which increases with each change.
        sealed: The compressed and encrypted definition. It is empty if the definition exceeds a
            limit, and in a numbered claim.
        mirrored: Whether the claim is stored in the numbered format, alone or as a mirror.
    """

    node: str
    digests: tuple[str, ...]
    generation: int = field(default=0, compare=False)
    sealed: str = field(default="", compare=False, repr=False)
    mirrored: bool = field(default=False, compare=False)

    def __str__(self) -> str:
        return f"{self.node}:{','.join(self.digests)}"


def _parse_claim(text: str) -> OwnershipClaim | None:
    if match := _CLAIM.fullmatch(text):
        digests = tuple(match[3].split(","))
        return OwnershipClaim(match[1], digests, int(match[2]), match[5], bool(match[4]))
    return None


def _format_claim(claim: OwnershipClaim) -> str:
    return f"{claim.node}:{claim.generation}:{','.join(claim.digests)}::{claim.sealed}"


CLAIMS = GUEST_CLAIMS.with_codec(_parse_claim, _format_claim)


def parse_claims(texts: Mapping[str, str]) -> dict[str, OwnershipClaim]:
    """Return the valid claim of each guest, by key, given the cluster's records.

    A mirrored claim is void if its mirror has been replaced or deleted.
    """
    found = _parse_numbered_claims(texts)
    for key in CLAIMS.list_keys(texts):
        if "__" in key or (claim := CLAIMS[key].read(texts)) is None:
            continue
        mirror = found.get(key)
        if not claim.mirrored or (mirror == claim and mirror.generation == claim.generation):
            found[key] = claim
    return found


def parse_claim(texts: Mapping[str, str], key: str) -> OwnershipClaim | None:
    """Return one guest's valid claim, if it has one, without parsing those of other guests."""
    claim = CLAIMS[key].read(texts)
    if claim is not None and not claim.mirrored:
        return claim
    return parse_claims(CLAIMS.select(texts, key)).get(key)


def select_claims(texts: Mapping[str, str], keys: Iterable[str]) -> dict[str, OwnershipClaim]:
    """Return the valid claims of these guests, by key."""
    return {key: claim for key in keys if (claim := parse_claim(texts, key))}


def _parse_numbered_claims(texts: Mapping[str, str]) -> dict[str, OwnershipClaim]:
    found = {}
    for key, generations in list_numbered_generations(texts).items():
        for generation in sorted(generations):
            text = select_numbered_claim(key, generation).read(texts) or ""
            if match := _NUMBERED_CLAIM.fullmatch(text):
                digests = tuple(match[2].split(","))
                found[key] = OwnershipClaim(match[1], digests, generation, mirrored=True)
    return found
