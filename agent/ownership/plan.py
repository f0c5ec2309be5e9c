"""Plans the actions that synchronize a member's definitions, copies and claims. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from agent.ownership.keys import OwnershipClaim


@dataclass(frozen=True)
class DefinitionsState:
    """The guests as seen by a member of a cluster with quorum. Guests are identified by key.

    Attributes:
        own: This node's name.
        members: All configured members.
        online: The members that are online.
        definitions: The digests of the guests defined on this node.
        copies: The digests of this node's copies.
        claims: The claims in the CIB.
        same: Running or HA-managed guests whose local definition and copy describe the same VM.
        active: Guests that are running or paused here.
        running: Active guests that are not paused.
        managed: Guests that Pacemaker starts from the copies.
        refused: Guests that could not start at boot because the cluster had no quorum yet.
        left: HA-managed VMs for which libvirt has left a file that is not a definition.
        noted: This node's guests that were HA-managed at the last synchronization.
        stored: Guests whose claim holds a definition that this node can open.
        oversized: This node's guests whose definition does not fit into the store.
        records: The snapshot of the store from which the claims were read.
    """

    own: str
    members: frozenset[str]
    online: frozenset[str]
    definitions: Mapping[str, str] = field(default_factory=dict)
    copies: Mapping[str, str] = field(default_factory=dict)
    claims: Mapping[str, OwnershipClaim] = field(default_factory=dict)
    same: frozenset[str] = frozenset()
    active: frozenset[str] = frozenset()
    running: frozenset[str] = frozenset()
    managed: frozenset[str] = frozenset()
    refused: frozenset[str] = frozenset()
    left: frozenset[str] = frozenset()
    noted: frozenset[str] = frozenset()
    stored: frozenset[str] = frozenset()
    oversized: frozenset[str] = frozenset()
    records: Mapping[str, str] = field(default_factory=dict, repr=False)

    @property
    def others(self) -> tuple[str, ...]:
        """The other members that are online."""
        return tuple(sorted(self.online & self.members - {self.own}))


@dataclass(frozen=True)
class WriteClaim:
    """Write a claim with this node's copy as its definition, unless the claim has changed since."""

    guest: str
    claim: OwnershipClaim


@dataclass(frozen=True)
class CopyDefinition:
    """Copy the definition on this node, which has this digest, to the folder of copies."""

    guest: str
    digest: str


@dataclass(frozen=True)
class DeleteClaim:
    """Delete the claim of a guest that no longer exists."""

    guest: str


@dataclass(frozen=True)
class DeleteCopy:
    """Delete this node's copy."""

    guest: str


@dataclass(frozen=True)
class StartGuest:
    """Start a guest whose start at boot was refused."""

    guest: str


@dataclass(frozen=True)
class DeleteLeftoverDefinition:
    """Delete a leftover file, which libvirt would load as a definition at its next start."""

    guest: str


@dataclass(frozen=True)
class UndefineVm:
    """Delete libvirt's definition of an HA-managed VM that belongs to another member."""

    guest: str


@dataclass(frozen=True)
class SetHaMarker:
    """Create or delete the marker that a guest of this node is HA-managed."""

    guest: str
    managed: bool


@dataclass(frozen=True)
class DefineFromCopy:
    """Define a guest from its copy, which is its only definition after it was removed from HA."""

    guest: str


SyncAction = (
    SetHaMarker
    | DefineFromCopy
    | WriteClaim
    | CopyDefinition
    | DeleteClaim
    | DeleteCopy
    | StartGuest
    | DeleteLeftoverDefinition
    | UndefineVm
)


def select_copies_to_refresh(state: DefinitionsState) -> tuple[str, ...]:
    """Return the guests whose copy this node must write from the store, before it plans."""
    return tuple(
        key
        for key in sorted(state.stored)
        if is_copy_outdated(
            state.claims[key], state.own, state.copies.get(key), managed=key in state.managed
        )
    )


def is_copy_outdated(claim: OwnershipClaim, own: str, copy: str | None, *, managed: bool) -> bool:
    """Return whether the claim's definition must replace the copy with this digest on `own`.

    The owner's copy may be newer than the claim. A reinstalled owner gets only HA-managed guests
    back, because any other guest that has a copy but no definition counts as deleted.
    """
    if claim.node == own:
        return managed and copy is None
    return copy not in claim.digests


def plan_sync(state: DefinitionsState) -> tuple[SyncAction, ...]:
    """Return the actions in order. If one fails or is interrupted, the next plan continues."""
    kept = {key: select_local_digest(state, key) for key in sorted(_select_kept(state))}
    gone = [key for key in sorted(state.claims) if _gone(state, key)]
    # A missing claim is not a request to delete: active and HA-managed guests keep their copies.
    used = state.active | state.managed | state.noted
    unclaimed = state.copies.keys() - state.claims.keys() - kept.keys() - used
    actions: list[SyncAction] = [DeleteLeftoverDefinition(key) for key in sorted(state.left)]
    actions += _notes(state)
    # These start first, because starting them depends on no other member.
    actions += [StartGuest(key) for key in sorted(state.refused - state.active) if key in kept]
    actions += [
        CopyDefinition(key, new) for key, new in kept.items() if state.copies.get(key) != new
    ]
    actions += _publish(state, kept)
    if _is_deputy(state):
        actions += _maintain_claims_of_absent_owners(state, kept)
    actions += [DeleteClaim(key) for key in gone]
    actions += [DeleteCopy(key) for key in sorted({*gone, *unclaimed})]
    actions += [UndefineVm(key) for key in sorted(state.same) if _is_left_behind(state, key)]
    return tuple(actions)


def is_final(state: DefinitionsState, actions: Iterable[SyncAction]) -> bool:
    """Return whether nothing is left to do after the actions, so that no second plan is needed."""
    special = state.managed | state.noted
    return all(
        (isinstance(each, SetHaMarker) and each.managed)
        or (
            isinstance(each, CopyDefinition | WriteClaim | DeleteClaim | DeleteCopy)
            and (each.guest not in special or _is_owned(state, each.guest))
        )
        for each in actions
    )


def is_safe_if_outdated(state: DefinitionsState) -> bool:
    """Return whether the plan may be executed although the files are newer than the claims.

    That is so if it only publishes this node's guests: a write fails if its claim has changed.
    """
    return (
        all(_is_owned(state, key) for key in state.claims)
        and not select_copies_to_refresh(state)
        and all(
            isinstance(each, CopyDefinition | WriteClaim | DeleteClaim | DeleteCopy)
            for each in plan_sync(state)
        )
    )


def is_in_line(state: DefinitionsState) -> bool:
    """Return whether the files agree with the claims, in a state that knows no active guests.

    What happens to a definition of another node's guest, or of an HA-managed one, depends on them.
    """
    return not (
        select_copies_to_refresh(state)
        or plan_sync(state)
        or find_ownership_conflicts(state)
        or state.definitions.keys() & state.managed
    )


def _is_owned(state: DefinitionsState, key: str) -> bool:
    return key in state.claims and state.claims[key].node == state.own


def _publish(state: DefinitionsState, kept: Mapping[str, str]) -> Iterator[WriteClaim]:
    for key, digest in kept.items():
        claim = state.claims.get(key)
        if (
            claim is None
            or claim != OwnershipClaim(state.own, (digest,))
            or claim.mirrored
            or (key not in state.stored and key not in state.oversized)
        ):
            yield _write_next(state, key, state.own, digest)


def _is_deputy(state: DefinitionsState) -> bool:
    """Return whether this node is the one member that acts for absent owners."""
    return all(state.own < other for other in state.others)


def _maintain_claims_of_absent_owners(
    state: DefinitionsState, kept: Mapping[str, str]
) -> Iterator[WriteClaim]:
    """Seal their definitions again after a key rotation, and convert their numbered claims."""
    for key, claim in sorted(state.claims.items()):
        if claim.node in state.online or key in kept or claim.digests != (state.copies.get(key),):
            continue
        unreadable = claim.sealed and key not in state.stored
        if unreadable or claim.mirrored:
            yield _write_next(state, key, claim.node, claim.digests[0])


def _write_next(state: DefinitionsState, key: str, owner: str, digest: str) -> WriteClaim:
    generation = state.claims[key].generation + 1 if key in state.claims else 1
    return WriteClaim(key, OwnershipClaim(owner, (digest,), generation))


def _notes(state: DefinitionsState) -> Iterator[SyncAction]:
    """Update the HA markers. Deleting a resource with pcs ends HA, but must keep the guest."""
    for key in sorted(state.managed - state.noted):
        if (claim := state.claims.get(key)) and claim.node == state.own:
            yield SetHaMarker(key, managed=True)
    for key in sorted(state.noted):
        claim = state.claims.get(key)
        if claim is not None and claim.node != state.own:
            yield SetHaMarker(key, managed=False)
        elif key not in state.managed:
            if key not in state.definitions and key in state.copies:
                yield DefineFromCopy(key)
            yield SetHaMarker(key, managed=False)


def find_stale_copies(state: DefinitionsState) -> tuple[str, ...]:
    """Return the guests of other members whose copy is outdated, and is not in the store either."""
    return tuple(
        key
        for key, claim in sorted(state.claims.items())
        if claim.node != state.own
        and state.copies.get(key) not in claim.digests
        and key not in state.stored
    )


def find_ownership_conflicts(state: DefinitionsState) -> tuple[str, ...]:
    """Return the guests that are defined here but owned by another member."""
    return tuple(
        key
        for key in sorted(state.definitions)
        if (claim := state.claims.get(key)) and claim.node != state.own and not _takes(state, key)
    )


def find_missing_definitions(state: DefinitionsState) -> tuple[str, ...]:
    """Return the guests that this node owns but has no definition of."""
    return tuple(
        key
        for key, claim in sorted(state.claims.items())
        if claim.node == state.own and key not in state.definitions and key not in state.copies
    )


def select_local_digest(state: DefinitionsState, key: str) -> str:
    """Return the digest of the local definition, or of the copy if there is none.

    The copy is the only definition of a guest that Pacemaker starts.
    """
    return state.definitions.get(key) or state.copies[key]


def _select_kept(state: DefinitionsState) -> Iterator[str]:
    """Yield the guests that this node owns or is about to own, and has a definition of."""
    for key in state.definitions.keys() | state.copies.keys():
        claim = state.claims.get(key)
        if claim is None:
            if key in state.definitions or (key in state.managed and key in state.noted):
                yield key
        elif claim.node != state.own:
            if _takes(state, key):
                yield key
        elif not _gone(state, key):
            yield key


def _takes(state: DefinitionsState, key: str) -> bool:
    """Return whether this node takes over another node's guest.

    It does if the same guest runs here, or if it was defined here after its owner was removed.
    """
    if key in state.running:
        is_current = key in state.same and not _is_left_behind(state, key)
        return key not in state.definitions or is_current
    return key in state.definitions and state.claims[key].node not in state.members


def _is_left_behind(state: DefinitionsState, key: str) -> bool:
    """Return whether a VM that is defined here is HA-managed and belongs to another member.

    Its definition would replace the newer copy if the VM migrated back, or block a failover.
    """
    claim = state.claims.get(key)
    return key in state.managed and claim is not None and claim.node in state.members - {state.own}


def _gone(state: DefinitionsState, key: str) -> bool:
    """Return whether a guest of this node has been deleted.

    A reinstalled node has no copies either, so its guests count as missing and not as deleted.
    """
    uses = (state.definitions, state.active, state.managed, state.noted)
    owned = state.claims[key].node == state.own
    return owned and key in state.copies and not any(key in each for each in uses)
