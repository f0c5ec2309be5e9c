"""Holds a number while an operation creates or renames its guest."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.cancellation import uninterruptible
from agent.core.errors import SlipwayError
from agent.core.progress import warn
from agent.guests.numbers import local, plan, table
from agent.guests.numbers.model import Entry
from agent.ownership.keys import GuestKind, make_guest_key, parse_claim
from agent.ownership.publishing import publish


@contextmanager
def reserving_number(
    number: int | None,
    kind: GuestKind,
    name: str,
    cluster: ClusterSnapshot,
    *,
    dry_run: bool = False,
) -> Iterator[None]:
    """Give a number to the guest that the block creates.

    Of several callers with one number, in the whole cluster, all but one get SlipwayError. The
    number is free again if the guest does not exist afterwards. With None, nothing is stored.
    """
    if number is None:
        yield
        return
    entry = Entry(number, make_guest_key(kind, name), holder=local_node_name())
    if dry_run:
        seen = table.read_snapshot(cluster)
        plan.plan_reservation(table.plan_entries(seen), seen.owners, entry)
        yield
        return

    def reserve(entries: Sequence[Entry], keys: Collection[str]) -> Sequence[Entry]:
        is_leased = entry in entries and local.read_lease(entry.number) == entry.key
        return entries if is_leased else plan.plan_reservation(entries, keys, entry)

    with _holding(entry.key, reserve, cluster):
        local.end_lease(number)
        yield


def lease_number(number: int, kind: GuestKind, name: str) -> None:
    """Reserve a number and a name for a task of this node, which then calls `reserving_number`.

    Raises SlipwayError like that function.
    """
    entry = Entry(number, make_guest_key(kind, name), holder=local_node_name())

    def reserve(entries: Sequence[Entry], keys: Collection[str]) -> Sequence[Entry]:
        changed = plan.plan_reservation(entries, keys, entry)
        local.write_lease(number, entry.key)
        return changed

    table.update_table(ClusterSnapshot(), reserve)


@contextmanager
def carrying_number(
    kind: GuestKind, old: str, new: str, cluster: ClusterSnapshot, *, skip: bool = False
) -> Iterator[None]:
    """Let a guest keep its number while the block renames it. Raises SlipwayError."""
    old_key, new_key, own = make_guest_key(kind, old), make_guest_key(kind, new), local_node_name()
    if skip or not table.read_snapshot(cluster).table.entries:
        yield
        return
    mark = partial(plan.plan_renaming, old=old_key, new=new_key, holder=own)
    with _holding(new_key, mark, cluster):
        yield


@contextmanager
def _holding(key: str, change: table.Change, cluster: ClusterSnapshot) -> Iterator[None]:
    """Store a change that marks the entry of `key`, and record the block's outcome afterwards."""
    is_stored = False
    try:
        with ExitStack() as locks:

            def change_and_lock(entries: Sequence[Entry], keys: Collection[str]) -> Sequence[Entry]:
                # An earlier lock would make an abandoned reservation of the number look current.
                locks.close()
                changed = change(entries, keys)
                for entry in changed:
                    if entry.holder and key in (entry.key, entry.new_key):
                        locks.enter_context(local.hold_number(entry.number))
                return changed

            table.update_table(cluster, change_and_lock)
            is_stored = True
            yield
    finally:
        if is_stored:
            with uninterruptible():
                _record_outcome(key, cluster)


def _record_outcome(key: str, cluster: ClusterSnapshot) -> None:
    """After a failure, the next change of the table records it."""
    try:
        if local_daemons.is_cluster_configured() and key in local.read_node_numbers().keys:
            if not parse_claim(cluster.texts(), key):
                publish([key], cluster)
        table.update_table(cluster)
    except (SlipwayError, OSError) as error:
        warn(f"the guest's number is not confirmed yet: {error}")
