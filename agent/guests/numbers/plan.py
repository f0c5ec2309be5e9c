"""Decides which guest has which number. Pure."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import count

from agent.core.errors import ErrorCode, SlipwayError
from agent.guests.numbers.model import MIN_NUMBER, Entry, NodeNumbers
from agent.ownership.keys import parse_guest_key

# The entries of this many deleted guests stay, so that a restored guest gets its number back.
MAX_DELETED_ENTRIES = 100


@dataclass(frozen=True)
class Guests:
    """The guests that exist.

    Attributes:
        owners: The node of each guest, by key.
        nodes: The answers of the members that were asked and have responded.
        identify: Returns a guest's identity, or "".
    """

    owners: Mapping[str, str]
    members: Collection[str]
    nodes: Mapping[str, NodeNumbers]
    identify: Callable[[str], str]


def plan_numbers(entries: Sequence[Entry], guests: Guests) -> tuple[Entry, ...]:
    """Return the entries after finished changes are recorded and every guest has a number."""
    settled = (_settle(entry, guests) for entry in entries)
    table = {entry.number: entry for entry in settled if entry}
    renamed = {entry.identity: entry for entry in table.values() if entry.identity}
    for key in _list_unnumbered(table.values(), guests):
        entry = renamed.pop(guests.identify(key), None)
        if entry and not entry.holder and _has_lost_its_key(entry, guests):
            table[entry.number] = replace(entry, key=key)
    used = list_used_numbers(table.values(), guests.owners)
    for key in _list_unnumbered(table.values(), guests):
        number = guests.nodes.get(guests.owners[key], NodeNumbers()).former.get(key)
        if number and number not in used:
            table[number] = Entry(number, key, guests.identify(key))
            used.add(number)
    # A deleted guest's number is skipped, because a client may still associate it with that guest.
    unused = iterate_free_numbers(set(table))
    for key, number in zip(_list_unnumbered(table.values(), guests), unused):
        table[number] = Entry(number, key, guests.identify(key))
    deleted = [x.number for x in table.values() if not x.holder and x.key not in guests.owners]
    forgotten = set(deleted[:-MAX_DELETED_ENTRIES])
    return tuple(entry for entry in table.values() if entry.number not in forgotten)


def _settle(entry: Entry, guests: Guests) -> Entry | None:
    """Record the outcome of a creation or renaming that has ended, even by a power failure."""
    node = guests.nodes.get(entry.holder)
    if not entry.holder or (node is None and entry.holder in guests.members):
        return entry
    if node and entry.number in node.held:
        return entry
    keys = [key for key in (entry.key, entry.new_key) if node and key in node.keys]
    if keys and keys[0] not in guests.owners:
        # The holder has the guest, but has not published it yet.
        return entry
    key = next((x for x in (*keys, entry.key, entry.new_key) if x in guests.owners), "")
    return Entry(entry.number, key, guests.identify(key)) if key else None


def _list_unnumbered(entries: Collection[Entry], guests: Guests) -> list[str]:
    return sorted(guests.owners.keys() - {key for x in entries for key in (x.key, x.new_key)})


def _has_lost_its_key(entry: Entry, guests: Guests) -> bool:
    """Return whether the entry's key now belongs to no guest, or to another guest."""
    if entry.key not in guests.owners:
        return True
    # After a renaming, the old key's claim is deleted only after the new one has been written.
    node = guests.nodes.get(guests.owners[entry.key])
    is_gone = node is not None and entry.key not in node.keys
    return is_gone or guests.identify(entry.key) not in ("", entry.identity)


def list_used_numbers(entries: Collection[Entry], keys: Collection[str]) -> set[int]:
    """Return the numbers of the existing guests `keys`, and of guests that are being created."""
    return {entry.number for entry in entries if entry.holder or entry.key in keys}


def iterate_free_numbers(used: Collection[int]) -> Iterator[int]:
    """Yield the other numbers, lowest first."""
    return (number for number in count(MIN_NUMBER) if number not in used)


def plan_reservation(
    entries: Sequence[Entry], keys: Collection[str], new: Entry
) -> tuple[Entry, ...]:
    """Add the entry of a new guest. Raises SlipwayError if its number or its key is in use."""
    if new.number in list_used_numbers(entries, keys):
        raise SlipwayError(
            f"a guest with the number {new.number} already exists",
            hint="To list the numbers, run: slipway guest numbers",
            code=ErrorCode.CONFLICT,
            field="number",
        )
    _check_key_unused(entries, keys, new.key)
    return (*(x for x in entries if x.number != new.number and x.key != new.key), new)


def plan_renaming(
    entries: Sequence[Entry], keys: Collection[str], old: str, new: str, holder: str
) -> tuple[Entry, ...]:
    """Mark the entry of a guest that is about to be renamed. Its operation has checked the name."""
    _check_key_unused([entry for entry in entries if entry.key != old], (), new)
    if old not in keys:
        return tuple(entries)
    others = (entry for entry in entries if entry.key != new)
    return tuple(replace(x, holder=holder, new_key=new) if x.key == old else x for x in others)


def _check_key_unused(entries: Sequence[Entry], keys: Collection[str], key: str) -> None:
    if key in keys or any(x.holder and key in (x.key, x.new_key) for x in entries):
        raise SlipwayError(
            f"a guest named {parse_guest_key(key)[1]} already exists",
            hint="Names are unique in a cluster; see: slipway guest list --cluster",
            code=ErrorCode.CONFLICT,
            field="name",
        )
