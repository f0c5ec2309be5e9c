"""The secrets that removed or replaced nodes know, and that are not rotated automatically.

A removal records a digest of each secret's identifier. A rotation changes the identifier.
"""

from __future__ import annotations

import hashlib
import shlex
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from agent.access.sign_in.second_factors.model import ACCOUNTS
from agent.cluster.store import registry
from agent.cluster.store.backend import RecordStore
from agent.configuration.secrets.references import StoredSecret, resolve_references
from agent.configuration.store import UnreadableSectionError, read_stored
from agent.core.model import LenientModel
from agent.storage.ceph.model import SETTINGS as CEPH_SETTINGS

AUTHORITY = "the key of the cluster's CA"
# An identifier that changes with the secret, a description, and how to rotate it.
SharedSecret = tuple[str, str, str]


class KnownSecret(LenientModel):
    """A secret that a removed node can still use, and how to rotate it."""

    node: str
    what: str
    todo: str


def record_known_secrets(node: str, shared: RecordStore, qdevice: str) -> None:
    """Record what a node knows, before its credentials are revoked. Raises SlipwayError.

    `qdevice` is the server of the quorum device, or "".
    """
    texts = shared.texts()
    is_signer = registry.SIGNERS[node].exists(texts)
    known = {_digest(x) for x in _list_secrets(texts, qdevice) if is_signer or x[1] != AUTHORITY}
    if known:
        registry.REMOVED_NODES[node].update(
            shared, lambda old: tuple(sorted({*known, *(old or ())}))
        )


def list_known_secrets(texts: Mapping[str, str], qdevice: str) -> tuple[KnownSecret, ...]:
    """Return the secrets of removed nodes that have not been rotated."""
    removed = sorted(registry.REMOVED_NODES.read_all(texts).items())
    current = list(_list_secrets(texts, qdevice)) if removed else []
    return tuple(
        KnownSecret(node=node, what=secret[1], todo=secret[2])
        for node, digests in removed
        for secret in current
        if _digest(secret) in digests
    )


def _digest(secret: SharedSecret) -> str:
    return hashlib.sha256(secret[0].encode()).hexdigest()[:12]


def _list_secrets(texts: Mapping[str, str], qdevice: str) -> Iterator[SharedSecret]:
    yield f"ca {registry.AUTHORITY.read(texts)}", AUTHORITY, "slipway cluster renew-authority"
    if registry.CEPH_CLUSTER.exists(texts):
        key = settings.key if (settings := CEPH_SETTINGS.read(texts)) else ""
        yield f"ceph {key}", "Ceph's keys", "slipway ceph rotate-keys --guest-key"
    if qdevice:
        todo = "slipway cluster qdevice remove, and add it again with a new certificate"
        yield f"qdevice {qdevice}", "the certificate for the quorum device", todo
    for each in ACCOUNTS.read_all(texts).values():
        if each.shared:
            user = shlex.quote(each.user)
            todo = f"slipway sign-in replace {user}"
            yield each.shared.secret, f"the TOTP secret of {each.user}", todo
    for name in registry.CONFIGURATION_SECTIONS.list_keys(texts):
        with suppress(UnreadableSectionError):
            if stored := read_stored(name, texts):
                yield from _search_settings((name,), resolve_references(stored.value))


def _search_settings(path: tuple[str, ...], data: Any) -> Iterator[SharedSecret]:
    if isinstance(data, StoredSecret):
        yield data.secret_id, f"the secret {'.'.join(path)}", _explain_rotation(path)
    elif isinstance(data, dict | list):
        if isinstance(data, dict) and data.get("kind") == "shared-lvm":
            todo = "remove the former server from the LUNs' access list on the storage server"
            yield f"luns {path[-1]}", f"access to the LUNs of the storage {path[-1]}", todo
        for key, each in data.items() if isinstance(data, dict) else enumerate(data):
            yield from _search_settings((*path, str(key)), each)


def _explain_rotation(path: tuple[str, ...]) -> str:
    match path:
        case ("storages", name, _):
            return f"change it on its server, and run slipway storage set {name} --secret-file FILE"
        case ("backup-repositories", name, "password"):
            return f"back up to a new repository, and run slipway backup repository delete {name}"
    return "change it on its server, and enter it with slipway config export and config apply"
