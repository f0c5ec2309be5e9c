"""Plans the actions that synchronize a member's definitions, copies and claims. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace

from agent.guests.definitions.model import OwnershipClaim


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
        same: Guests whose local definition and copy describe the same VM.
        active: Guests that are running or paused here.
        running: Active guests that are not paused.
        managed: Guests that Pacemaker starts from the copies.
        wanting: Members that have requested copies.
        refused: Guests that could not start at boot because the cluster had no quorum yet.
        left: HA-managed VMs for which libvirt has left a file that is not a definition.
        noted: This node's guests that were HA-managed at the last synchronization.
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
    wanting: frozenset[str] = frozenset()
    refused: frozenset[str] = frozenset()
    left: frozenset[str] = frozenset()
    noted: frozenset[str] = frozenset()

    @property
    def others(self) -> tuple[str, ...]:
        """The other members that are online."""
        return tuple(sorted(self.online & self.members - {self.own}))


@dataclass(frozen=True)
class WriteClaim:
    """Write a claim, unless another member has changed it since."""

    guest: str
    claim: OwnershipClaim


@dataclass(frozen=True)
class CopyDefinition:
    """Copy the definition on this node, which has this digest, to the folder of copies."""

    guest: str
    digest: str


@dataclass(frozen=True)
class SendCopies:
    """Send this node's copies to others."""

    guests: tuple[str, ...]
    nodes: tuple[str, ...]


@dataclass(frozen=True)
class DeleteClaim:
    """Delete the claim of a guest that no longer exists."""

    guest: str


@dataclass(frozen=True)
class DeleteCopy:
    """Delete this node's copy."""

    guest: str


@dataclass(frozen=True)
class RequestCopies:
    """Request current copies from the members, or withdraw the request."""

    wanted: bool


@dataclass(frozen=True)
class StartGuest:
    """Start a guest whose start at boot was refused."""

    guest: str


@dataclass(frozen=True)
class DeleteLeftoverDefinition:
    """Delete a leftover file, which libvirt would load as a definition at its next start."""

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
    | SendCopies
    | DeleteClaim
    | DeleteCopy
    | RequestCopies
    | StartGuest
    | DeleteLeftoverDefinition
)


def plan_sync(state: DefinitionsState) -> tuple[SyncAction, ...]:
    """Return the actions in order. If one fails or is interrupted, the next plan continues.

    A new definition is first announced, then sent, and then declared the only current one.
    """
    changed = {key: select_local_digest(state, key) for key in sorted(_changed(state))}
    mine = {*changed, *(key for key, claim in state.claims.items() if claim.node == state.own)}
    gone = tuple(key for key in sorted(mine) if _gone(state, key))
    kept = tuple(key for key in sorted(mine - set(gone)) if key in {*changed, *state.copies})
    # A missing claim is not a request to delete: active and HA-managed guests keep their copies.
    used = state.active | state.managed | state.noted
    unclaimed = set(state.copies) - set(state.claims) - set(changed) - used
    asking = tuple(node for node in state.others if node in state.wanting)
    # These start first, because starting them depends on no other member.
    waiting = sorted(state.refused - state.active)
    actions: list[SyncAction] = [DeleteLeftoverDefinition(key) for key in sorted(state.left)]
    actions += _notes(state)
    actions += [StartGuest(key) for key in waiting if key in kept]
    for key, digest in changed.items():
        actions += _announce(state, key, digest)
    if changed and state.others:
        actions.append(SendCopies(tuple(changed), state.others))
    actions += [declared for key in changed if (declared := _declare(state, key, changed[key]))]
    if kept and asking:
        actions.append(SendCopies(kept, asking))
    actions += [DeleteClaim(key) for key in gone]
    actions += [DeleteCopy(key) for key in sorted({*gone, *unclaimed} & set(state.copies))]
    wanted = any(state.claims[key].node in state.online for key in find_stale_copies(state))
    if wanted != (state.own in state.wanting):
        actions.append(RequestCopies(wanted))
    return tuple(actions)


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
    """Return the guests of other members for which this node has no current copy."""
    return tuple(
        key
        for key, claim in sorted(state.claims.items())
        if claim.node != state.own and state.copies.get(key) not in claim.digests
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
        if claim.node == state.own and key not in {*state.definitions, *state.copies}
    )


def select_local_digest(state: DefinitionsState, key: str) -> str:
    """Return the digest of the local definition, or of the copy if there is none.

    The copy is the only definition of a guest that Pacemaker starts.
    """
    return state.definitions.get(key) or state.copies[key]


def _changed(state: DefinitionsState) -> Iterator[str]:
    """Yield this node's guests whose definition the other members do not have yet."""
    known = {*state.definitions, *state.claims, *state.noted}
    for key in known & {*state.definitions, *state.copies}:
        claim = state.claims.get(key)
        if claim is None:
            if key in state.definitions or key in state.managed:
                yield key
        elif claim.node != state.own:
            if _takes(state, key):
                yield key
        elif not _gone(state, key):
            digest = select_local_digest(state, key)
            if claim.digests != (digest,) or state.copies.get(key) != digest:
                yield key


def _takes(state: DefinitionsState, key: str) -> bool:
    """Return whether this node takes over another node's guest.

    It does if the same guest runs here, or if it was defined here after its owner was removed.
    """
    if key in state.running:
        return key not in state.definitions or key in state.same
    return key in state.definitions and state.claims[key].node not in state.members


def _gone(state: DefinitionsState, key: str) -> bool:
    """Return whether a guest of this node has been deleted.

    A reinstalled node has no copies either, so its guests count as missing and not as deleted.
    """
    used = {*state.definitions, *state.active, *state.managed, *state.noted}
    return key in state.claims and key in state.copies and key not in used


def _announced(state: DefinitionsState, key: str, digest: str) -> OwnershipClaim:
    """Return the claim that is valid while a definition is being sent."""
    claim = state.claims.get(key)
    if claim is None:
        return OwnershipClaim(state.own, (digest,), 1)
    earlier = tuple(each for each in claim.digests if each != digest)
    after = OwnershipClaim(state.own, (*earlier, digest), claim.generation)
    return after if after == claim else replace(after, generation=claim.generation + 1)


def _announce(state: DefinitionsState, key: str, digest: str) -> Iterator[SyncAction]:
    after = _announced(state, key, digest)
    if after != state.claims.get(key):
        yield WriteClaim(key, after)
    if state.copies.get(key) != digest:
        yield CopyDefinition(key, digest)


def _declare(state: DefinitionsState, key: str, digest: str) -> WriteClaim | None:
    before = _announced(state, key, digest)
    after = OwnershipClaim(state.own, (digest,), before.generation + 1)
    return WriteClaim(key, after) if after != before else None
