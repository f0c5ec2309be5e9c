"""Connects the references in pools and grants with the guests that exist."""

from __future__ import annotations

import zlib
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.ownership import query
from agent.ownership.identity import parse_identity
from agent.ownership.keys import (
    SUFFIXES,
    GuestKind,
    definition_copy_path,
    make_guest_key,
    parse_claims,
    parse_guest_key,
)
from agent.ownership.operations import list_local_keys
from agent.ownership.owner import locate_guest
from agent.ownership.sealing import DefinitionCipher


def parse_reference(reference: str) -> tuple[str, str]:
    """Return the guest's key, and its identity or ""."""
    kind, name, *identity = reference.split("/")
    return make_guest_key("vm" if kind == "vm" else "container", name), "".join(identity)


def format_reference(key: str, identity: str = "") -> str:
    """Return the reference to a guest."""
    return "/".join(filter(None, (*parse_guest_key(key), identity)))


def make_reference(key: str) -> str:
    """Return the reference to an existing guest, with a VM's identity. Raises SlipwayError."""
    text = query.read_local_definition(key)
    if text is None and local_daemons.is_cluster_configured():
        claim = parse_claims(Cib().texts()).get(key)
        text = query.read_known_definition(key, claim, DefinitionCipher())
    return format_reference(key, _identify(text or "") if key.startswith("vm-") else "")


def is_same_guest(key: str, identity: str) -> bool:
    """Return False if the VM of this name is not the one that had the identity.

    This node may have no copy of a new VM's definition yet. The VM's own node always has it, and
    authorizes each call again.
    """
    if not identity:
        return True
    own = query.LIBVIRT_DEFINITIONS_DIR / f"{parse_guest_key(key)[1]}.xml"
    for path in (own, definition_copy_path(key)):
        with suppress(FileNotFoundError):
            status = path.stat()
            return _read_identity(path, status.st_ino, status.st_mtime_ns) == identity
    return True


@lru_cache(maxsize=8192)
def _read_identity(path: Path, _inode: int, _modified: int) -> str:
    return _identify(path.read_text())


def _identify(xml: str) -> str:
    return digest_identity(parse_identity("vm", xml))


def digest_identity(identity: str) -> str:
    """Return the checksum by which references and numbers know a guest; empty if it is unknown."""
    return f"{zlib.crc32(identity.lower().encode()):08x}" if identity else ""


def read_definition(key: str) -> str | None:
    """Return a guest's definition on this node, or else this node's copy of it."""
    with suppress(FileNotFoundError):
        return query.read_local_definition(key) or definition_copy_path(key).read_text()
    return None


def list_existing_keys() -> frozenset[str]:
    """Return the keys of the cluster's guests. Raises SlipwayError if the CIB is unreachable."""
    claims = parse_claims(Cib().texts()) if local_daemons.is_cluster_configured() else {}
    return frozenset((*list_local_keys(Request()), *claims))


def find_guest_key(word: str, existing: frozenset[str]) -> str:
    """Return the key of the guest NAME or KIND/NAME. Raises SlipwayError."""
    keys = list_possible_keys(word)
    # A guest that was created a moment ago may have no claim yet.
    found = [x for x in keys if x in existing] or [x for x in keys if _is_on_a_member(x)]
    if len(found) > 1:
        raise SlipwayError(
            f"a VM and a container are named {word}",
            hint=f"Write vm/{word} or container/{word}.",
            code=ErrorCode.CONFLICT,
        )
    if not found:
        raise SlipwayError(
            f"there is no guest {word}",
            hint="To list the guests, run: slipway guest list --cluster",
            code=ErrorCode.NOT_FOUND,
        )
    return found[0]


def list_possible_keys(word: str) -> list[str]:
    """Return the keys that NAME or KIND/NAME can stand for."""
    kind, _, name = word.rpartition("/")
    kinds: list[GuestKind] = [each for each in SUFFIXES if kind in ("", each)]
    return [make_guest_key(each, name) for each in kinds]


def _is_on_a_member(key: str) -> bool:
    kind, name = parse_guest_key(key)
    return bool(locate_guest(name, kind, ClusterSnapshot()))
