"""Counters and IP address pools. An allocation is permanent, and is never reused."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Container, Iterable
from ipaddress import IPv4Network, ip_address, ip_network
from itertools import chain

from agent.core.errors import SlipwayError

# A larger number would never be reached, and looks like a mistake.
MAXIMUM = 2**31
# The maximum number of addresses that are searched above the next likely one.
MAXIMUM_SEARCHED = 1 << 16
POOLS = "counter LIKE 'address %'"


class PoolExhaustedError(SlipwayError):
    """A counter or an address pool is exhausted."""


def allocate_number(db: sqlite3.Connection, name: str, machine: int, first: int = 1) -> int:
    """The machine's number of this counter; a new one is one more than the highest so far."""
    if given := _given(db, name, machine):
        return int(given)
    highest = db.execute(
        "SELECT max(CAST(value AS INTEGER)) FROM numbers WHERE counter = ?", (name,)
    ).fetchone()[0]
    value = first if highest is None else max(first, highest + 1)
    if not 0 <= value < MAXIMUM:
        raise PoolExhaustedError(f"the counter {name} cannot be {value}")
    _give(db, name, machine, str(value))
    return value


def allocate_address(
    db: sqlite3.Connection,
    network: str,
    machine: int,
    first: int = 1,
    reserved: Container[str] = frozenset(),
    preferred: Iterable[str] = (),
) -> str:
    """The machine's address in this network, without prefix length.

    first: number of the lowest host; reserved: addresses that are never given; preferred:
    addresses that are given first, if they are in the network and free.
    """
    pool = ip_network(network)
    name = f"address {pool}"
    if given := _given(db, name, machine):
        return given
    for wanted in preferred:
        if ip_address(wanted) in pool and wanted not in reserved and not _taken(db, name, wanted):
            _give(db, name, machine, wanted)
            return wanted
    last = pool.num_addresses - (2 if isinstance(pool, IPv4Network) and pool.prefixlen < 31 else 1)
    lowest = max(first, 0)
    likely = _next_number(db, name, lowest)
    numbers = chain(
        range(likely, min(last, likely + MAXIMUM_SEARCHED) + 1),
        range(lowest, min(last + 1, likely)),
    )
    for number in numbers:
        candidate = str(pool[number])
        if candidate not in reserved and not _taken(db, name, candidate):
            _give(db, name, machine, candidate)
            position = (name, str(lowest), str(number + 1))
            db.execute("INSERT OR REPLACE INTO pools VALUES (?, ?, ?)", position)
            return candidate
    raise PoolExhaustedError(f"no address of {pool} is free")


def list_allocated_addresses(db: sqlite3.Connection, machine: int) -> frozenset[str]:
    """Return the IP addresses that the machine got from pools."""
    found = db.execute(f"SELECT value FROM numbers WHERE machine = ? AND {POOLS}", (machine,))
    return frozenset(str(row["value"]) for row in found)


def exclude_conflicting_addresses(db: sqlite3.Connection, found: Collection[str]) -> None:
    """Withdraw addresses that another host uses. Their machines get new ones."""
    for value in found:
        db.execute(
            "UPDATE numbers SET machine = (SELECT min(0, min(machine)) - 1 FROM numbers) "
            f"WHERE value = ? AND {POOLS}",
            (value,),
        )


def _given(db: sqlite3.Connection, name: str, machine: int) -> str:
    row = db.execute(
        "SELECT value FROM numbers WHERE counter = ? AND machine = ?", (name, machine)
    ).fetchone()
    return str(row["value"]) if row else ""


def _next_number(db: sqlite3.Connection, name: str, lowest: int) -> int:
    """The host number at which the search for a free address starts."""
    row = db.execute(
        "SELECT next FROM pools WHERE counter = ? AND lowest = ?", (name, str(lowest))
    ).fetchone()
    if row:
        return int(row[0])
    given = db.execute("SELECT count(*) FROM numbers WHERE counter = ?", (name,))
    return lowest + int(given.fetchone()[0])


def _give(db: sqlite3.Connection, name: str, machine: int, value: str) -> None:
    db.execute("INSERT INTO numbers VALUES (?, ?, ?)", (name, value, machine))


def _taken(db: sqlite3.Connection, name: str, value: str) -> bool:
    used = db.execute(
        "SELECT 1 FROM numbers WHERE counter = ? AND value = ? "
        "UNION ALL SELECT 1 FROM addresses WHERE address = ?",
        (name, value, value),
    )
    return used.fetchone() is not None
