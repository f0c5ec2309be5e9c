"""Writes and deletes claims. Each write depends on the claims that the caller has read."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from agent.cluster.store.backend import RecordStore
from agent.cluster.store.digests import CLAIM_CHARACTERS
from agent.cluster.store.records import Transaction
from agent.cluster.store.registry import GUEST_CLAIMS
from agent.core.errors import TransientError
from agent.ownership.keys import CLAIMS, OwnershipClaim, format_guest_key, parse_claim
from agent.ownership.numbered_claims import list_numbered_generations, select_numbered_claim

# The guests in one write. Each has up to two conditions, whose number and size the CIB limits.
BATCH = 50


class ClaimConflictError(TransientError):
    """A claim has changed since it was read."""

    def __init__(self, keys: Collection[str]) -> None:
        which = format_guest_key(min(keys)) if len(keys) == 1 else "a guest"
        super().__init__(f"another member has just changed the claim of {which}")


def commit_claims(
    shared: RecordStore, seen: Mapping[str, str], claims: Mapping[str, OwnershipClaim | None]
) -> None:
    """Write claims by guest key, in few transactions; None deletes a claim.

    Raises ClaimConflictError if one of them has changed since the snapshot `seen`.
    """
    numbered = list_numbered_generations(seen)
    for batch in _split(sorted(claims)):
        transaction = Transaction()
        for key in batch:
            _add(transaction, seen, key, claims[key], numbered.get(key, []))
        if not transaction.commit(shared):
            raise ClaimConflictError(batch)


def write_claim(shared: RecordStore, guest: str, claim: OwnershipClaim) -> None:
    """Change a guest's owner. The stored definition is kept if it has the claim's digest.

    The claim's generation must be the next one. Raises ClaimConflictError if it is not.
    """
    seen = shared.texts()
    if (before := parse_claim(seen, guest)) is not None:
        if claim.generation <= before.generation:
            raise ClaimConflictError([guest])
        sealed = before.sealed if before.digests == claim.digests else ""
        claim = replace(claim, sealed=sealed)
    commit_claims(shared, seen, {guest: claim})


def _split(keys: list[str]) -> Iterator[list[str]]:
    return (keys[start : start + BATCH] for start in range(0, len(keys), BATCH))


def _add(
    transaction: Transaction,
    seen: Mapping[str, str],
    key: str,
    claim: OwnershipClaim | None,
    numbered: Collection[int],
) -> None:
    record = CLAIMS[key]
    if text := GUEST_CLAIMS[key].read(seen):
        transaction.require_prefix(record, text[:CLAIM_CHARACTERS])
    else:
        transaction.require_unchanged(record, seen)
    if numbered:
        # The deletion of a guest that has only a numbered claim changes no other record.
        transaction.require_unchanged(select_numbered_claim(key, max(numbered)), seen)
    for generation in numbered:
        transaction.delete(select_numbered_claim(key, generation))
    if claim is None:
        transaction.delete(record)
    else:
        transaction.write(record, claim)
