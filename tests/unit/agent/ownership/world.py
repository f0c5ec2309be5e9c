"""A cluster in memory, in which the real planner's actions are done."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from agent.ownership.claims import commit_claims
from agent.ownership.keys import parse_claims
from agent.ownership.plan import (
    CopyDefinition,
    DefineFromCopy,
    DefinitionsState,
    DeleteClaim,
    DeleteCopy,
    DeleteLeftoverDefinition,
    SetHaMarker,
    StartGuest,
    SyncAction,
    UndefineVm,
    WriteClaim,
    find_stale_copies,
    is_final,
    is_in_line,
    plan_sync,
    select_copies_to_refresh,
)
from tests.unit.agent.cluster.shared import Memory

WEB = "vm-web"


def digest(text: str) -> str:
    """A digest that a claim can hold."""
    return f"{text:0>64}"


def restrict(state: DefinitionsState, key: str) -> DefinitionsState:
    """The state of one guest."""
    tables = {
        name: {x: value for x, value in getattr(state, name).items() if x == key}
        for name in ("definitions", "copies", "claims")
    }
    sets = ("same", "active", "running", "managed", "refused", "left", "noted", "stored")
    return replace(state, **tables, **{name: getattr(state, name) & {key} for name in sets})


@dataclass
class Node:
    """What one member has, as digests."""

    definitions: dict[str, str] = field(default_factory=dict)
    copies: dict[str, str] = field(default_factory=dict)
    active: set[str] = field(default_factory=set)
    managed: set[str] = field(default_factory=set)
    refused: set[str] = field(default_factory=set)
    left: set[str] = field(default_factory=set)
    noted: set[str] = field(default_factory=set)
    online: bool = True


@dataclass
class World:
    """The members, and their CIB. A sealed definition is the cluster's key at that time."""

    nodes: dict[str, Node] = field(
        default_factory=lambda: {name: Node() for name in ("node1", "node2", "node3")}
    )
    cib: Memory = field(default_factory=Memory)
    key: str = "first"

    def guest_records(self) -> set[str]:
        return {name for name in self.cib.texts() if name.startswith("guest-")}

    def state(self, name: str) -> DefinitionsState:
        """What a member sees."""
        node, texts = self.nodes[name], self.cib.texts()
        claims = parse_claims(texts)
        return DefinitionsState(
            own=name,
            members=frozenset(self.nodes),
            online=frozenset(other for other, each in self.nodes.items() if each.online),
            definitions=dict(node.definitions),
            copies=dict(node.copies),
            claims=claims,
            same=frozenset(node.definitions.keys() & node.copies.keys()),
            active=frozenset(node.active),
            running=frozenset(node.active),
            managed=frozenset(node.managed),
            refused=frozenset(node.refused),
            left=frozenset(node.left),
            noted=frozenset(node.noted),
            stored=frozenset(guest for guest, claim in claims.items() if claim.sealed == self.key),
        )

    def run(self, name: str, at_most: int = 1000) -> int:
        """Do what is planned for a member, or only the first actions; gives how many."""
        state = self.state(name)
        self.check_single_guests(state)
        outdated = select_copies_to_refresh(state)
        self.nodes[name].copies |= {guest: state.claims[guest].digests[0] for guest in outdated}
        state = self.state(name)
        actions = (planned := plan_sync(state))[:at_most]
        for action in actions:
            self.do(name, action)
        if actions == planned and is_final(state, planned):
            assert plan_sync(self.state(name)) == ()
        return len(outdated) + len(actions)

    def check_single_guests(self, state: DefinitionsState) -> None:
        """The plan for one guest is its part of the plan for all, and is not skipped in error."""
        whole = plan_sync(state)
        for key in {*state.definitions, *state.copies, *state.claims, *state.noted}:
            single = restrict(state, key)
            assert plan_sync(single) == tuple(each for each in whole if each.guest == key)
            unknown = frozenset[str]()
            if is_in_line(replace(single, active=unknown, running=unknown, same=unknown)):
                # A guest that has arrived without a definition is left to the full comparison.
                assert not plan_sync(single) or key in single.active - single.definitions.keys()

    def do(self, name: str, action: SyncAction) -> None:
        """One action of a member."""
        node = self.nodes[name]
        match action:
            case WriteClaim(guest=guest, claim=claim):
                commit_claims(self.cib, self.cib.texts(), {guest: replace(claim, sealed=self.key)})
            case CopyDefinition(guest=guest):
                node.copies[guest] = node.definitions[guest]
            case DeleteClaim(guest=guest):
                commit_claims(self.cib, self.cib.texts(), {guest: None})
            case DeleteCopy(guest=guest):
                del node.copies[guest]
            case StartGuest(guest=guest):
                node.active.add(guest)
                node.refused.discard(guest)
            case SetHaMarker(guest=guest, managed=managed):
                (node.noted.add if managed else node.noted.discard)(guest)
            case DefineFromCopy(guest=guest):
                node.definitions[guest] = node.copies[guest]
            case DeleteLeftoverDefinition(guest=guest):
                node.left.discard(guest)
            case UndefineVm(guest=guest):
                del node.definitions[guest]

    def settle(self) -> None:
        """Run every member that is online until nobody has anything to do."""
        for _ in range(20):
            if not sum(self.run(name) for name, node in self.nodes.items() if node.online):
                return
        raise AssertionError("the members never come to an end")

    def startable(self) -> set[tuple[str, str]]:
        """Members that have a current copy of a guest, or can write one from the store."""
        return {
            (name, guest)
            for name, node in self.nodes.items()
            for guest, claim in parse_claims(self.cib.texts()).items()
            if node.copies.get(guest) in claim.digests or claim.sealed == self.key
        }

    def stale(self) -> dict[str, tuple[str, ...]]:
        """Outdated copies by member, even if the store has the definition."""
        states = {name: replace(self.state(name), stored=frozenset()) for name in self.nodes}
        found = {name: find_stale_copies(state) for name, state in states.items()}
        return {name: guests for name, guests in found.items() if guests}
