"""Reads and changes the table of numbers, in the CIB or in a standalone node's own store."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache

from agent.access.references import digest_identity
from agent.cluster import local_daemons
from agent.cluster.local_store import choose_store
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import UPDATE_ATTEMPTS, Transaction
from agent.core.errors import SlipwayError, TransientError
from agent.core.operation import Request
from agent.guests.numbers import local, plan
from agent.guests.numbers.local import describe_local_numbers
from agent.guests.numbers.model import TABLE, Entry, NodeNumbers, NumberedGuest, NumberTable
from agent.ownership import owner
from agent.ownership.identity import parse_identity
from agent.ownership.keys import OwnershipClaim, parse_claims
from agent.ownership.query import read_known_definition
from agent.ownership.sealing import DefinitionCipher
from agent.runtime.dispatch import router

# Returns the new entries, given the current ones and the keys of the existing guests.
Change = Callable[[Sequence[Entry], Collection[str]], Sequence[Entry]]
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Snapshot:
    """The table and the guests at one moment. `claims` is None on a standalone node."""

    texts: Mapping[str, str]
    claims: Mapping[str, OwnershipClaim] | None
    owners: Mapping[str, str]
    members: Collection[str]
    cluster: ClusterSnapshot

    @property
    def table(self) -> NumberTable:
        """The stored table."""
        return TABLE.read(self.texts) or NumberTable()

    @property
    def store(self) -> RecordStore:
        """The store from which it was read."""
        return local.STORE if self.claims is None else self.cluster


def read_snapshot(cluster: ClusterSnapshot) -> Snapshot:
    """Read the store. Raises SlipwayError if the CIB is unreachable."""
    if not local_daemons.is_cluster_configured():
        own, texts = local_node_name(), local.STORE.texts()
        return Snapshot(texts, None, dict.fromkeys(local.list_defined_keys(), own), {own}, cluster)
    texts, members = cluster.texts(), owner.list_members()
    claims = {key: claim for key, claim in parse_claims(texts).items() if claim.node in members}
    return Snapshot(
        texts, claims, {key: claim.node for key, claim in claims.items()}, members, cluster
    )


def read_number(key: str) -> int | None:
    """Return a guest's stored number, and assign none. Raises SlipwayError or OSError."""
    store: RecordStore = choose_store(local.STORE)
    entries = (TABLE.read(store.texts()) or NumberTable()).entries
    return next((entry.number for entry in entries if entry.key == key), None)


def plan_entries(seen: Snapshot) -> tuple[Entry, ...]:
    """Return the entries with a number for every guest, without storing them."""
    entries, cipher = seen.table.entries, DefinitionCipher()
    nodes = {seen.owners[key] for key in seen.owners.keys() - {x.key for x in entries}}
    nodes.update(entry.holder for entry in entries if entry.holder)

    @cache
    def identify(key: str) -> str:
        with suppress(SlipwayError):
            if key.startswith("vm-"):
                text = read_known_definition(key, (seen.claims or {}).get(key), cipher)
                return digest_identity(parse_identity(key, text or ""))
        return ""

    is_member = seen.claims is not None
    answers = _ask_members(nodes, seen.cluster) if is_member else _ask_standalone_node(nodes)
    return plan.plan_numbers(entries, plan.Guests(seen.owners, seen.members, answers, identify))


def _ask_standalone_node(nodes: Collection[str]) -> dict[str, NodeNumbers]:
    """Any other name is a former host name of this node."""
    return dict.fromkeys(nodes, local.read_node_numbers()) if nodes else {}


def _ask_members(nodes: Collection[str], cluster: ClusterSnapshot) -> dict[str, NodeNumbers]:
    """Members that are offline or do not respond are left out."""
    own = local_node_name()
    answers = {own: local.read_node_numbers()} if own in nodes else {}
    view = cluster.view if set(nodes) - {own} else None
    others = [node for node in (view.online if view else ()) if node in nodes and node != own]
    for node, call in router.call_in_parallel(describe_local_numbers, Request(), others).items():
        with suppress(SlipwayError, OSError):
            answers[node] = call.result()
    return answers


def update_table(
    cluster: ClusterSnapshot, change: Change = lambda entries, _keys: entries
) -> Snapshot:
    """Number all guests and apply a change, in at most one write. Returns the new state.

    Raises SlipwayError, also without quorum.
    """
    with local.lock_table():
        for _ in range(UPDATE_ATTEMPTS):
            cluster.refresh()
            seen = read_snapshot(cluster)
            before, entries = seen.table, tuple(change(plan_entries(seen), seen.owners))
            if entries == before.entries:
                return seen
            transaction = Transaction()
            if before.revision:
                transaction.require_prefix(TABLE, f"{before.revision};")
            else:
                transaction.require_unchanged(TABLE, seen.texts)
            transaction.write(TABLE, NumberTable(before.revision + 1, entries))
            if transaction.commit(seen.store):
                return read_snapshot(cluster)
    raise TransientError(
        "the guests' numbers were not changed because other members kept changing them",
        hint="Repeat the command.",
    )


def read_numbered_snapshot(cluster: ClusterSnapshot) -> Snapshot:
    """Read the store, and first number any new guests if that is possible. Raises SlipwayError."""
    seen = read_snapshot(cluster)
    if seen.owners.keys() - {entry.key for entry in seen.table.entries}:
        try:
            return update_table(cluster)
        except NoQuorumError:
            pass
        except (SlipwayError, OSError) as error:
            log.warning("new guests have no numbers yet: %s", error)
    return seen


def list_numbered_guests(seen: Snapshot) -> tuple[NumberedGuest, ...]:
    """Return the guests that have a number, by number. Raises SlipwayError."""
    # A claim follows only some seconds after Pacemaker has moved its guest.
    nodes = {
        **seen.owners,
        **(owner.read_active_nodes(seen.owners, seen.cluster) if seen.claims else {}),
    }
    entries = sorted(seen.table.entries, key=lambda entry: entry.number)
    keys = {x.number: x.key if x.key in nodes else x.new_key for x in entries}
    return tuple(NumberedGuest(n, key, nodes[key]) for n, key in keys.items() if key in nodes)
