"""The machine records. They are looked up by MAC address, and change state by the state table.

All functions run in their caller's transaction.
"""

from __future__ import annotations

import json
import logging
import re
import sqlite3
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from agent.core.errors import SlipwayError
from agent.core.server_identity import list_uuid_byte_order_variants
from image.serve import states
from image.serve.facts import MachineFacts
from image.serve.report_parser import INSTALLED
from image.serve.states import MachineStatus

# Any client can invent MAC addresses, so the number of new machines is limited. The limit is far
# above the size of a rack that is powered on at once.
MAXIMUM_NEW = 20_000
# The number of events that are kept for a machine, and for one that was never approved.
MAXIMUM_EVENTS = 1000
UNAPPROVED_EVENTS = 20
# What a machine says about itself is kept up to this length.
TEXT_CHARACTERS = 2000
NUMBER = re.compile("[0-9]+")
NUMBER_DIGITS = 12
log = logging.getLogger(__name__)


class MachineNotFoundError(SlipwayError):
    """There is no machine of this number or name."""


@dataclass(frozen=True)
class Machine(MachineStatus):
    """A machine's record.

    Attributes:
        site_machine: The [[machines]] table that produced its answer.
        node_reason: The `reason` that belongs to the state of its node.
    """

    id: int
    attempt: int
    site_machine: str | None
    fqdn: str | None
    serial: str
    uuid: str
    macs: tuple[str, ...]
    step: str
    percent: int
    reason: str
    node_reason: str
    seen_at: float
    changed_at: float
    address: str

    @property
    def standing(self) -> MachineStatus:
        """Its status alone."""
        return MachineStatus(self.state, self.node, self.erase_pending)

    @property
    def name(self) -> str:
        """Its display name."""
        return self.fqdn or self.site_machine or self.macs[0]

    @property
    def key(self) -> str:
        """Its value in a form. A choice is void once the state has changed."""
        return f"{self.id} {self.state}"

    @property
    def exact_key(self) -> str:
        """Its value in a confirmation, which is also void for another node or attempt."""
        return f"{self.key} {self.attempt} {self.has_node:d}{self.erase_pending:d}"

    @property
    def stuck(self) -> bool:
        """Whether it is approved but gets no answer. `reason` names the error in the site file."""
        return self.state == "approved" and bool(self.reason)

    @property
    def place(self) -> str:
        """Its sort key: machines with problems come first, then names in natural order."""
        first = ("failed", "seen", "held")
        rank = 0 if self.stuck else first.index(self.state) if self.state in first else 3
        name = NUMBER.sub(lambda found: found[0].zfill(NUMBER_DIGITS), self.name)
        return f"{rank} {name} {self.id:0{NUMBER_DIGITS}}"


COLUMNS = """
    SELECT id, state, node, erase_pending, attempt, site_machine, fqdn, serial, uuid, step,
        percent, reason, node_reason, seen_at, changed_at, address,
        (SELECT group_concat(mac, ' ') FROM macs WHERE macs.machine = machines.id) AS macs
    FROM machines
"""


def _machine(row: sqlite3.Row) -> Machine:
    fields = dict(row)
    fields |= {
        "macs": tuple((row["macs"] or "").split()),
        "erase_pending": bool(row["erase_pending"]),
    }
    return Machine(**fields)


def format_node_count(count: int) -> str:
    """Return "1 node" or "2 nodes"."""
    return f"{count} node{'s' * (count != 1)}"


def read_machine(db: sqlite3.Connection, number: int) -> Machine:
    """One machine. Raises MachineNotFoundError."""
    row = db.execute(f"{COLUMNS} WHERE id = ?", (number,)).fetchone()
    if row is None:
        raise MachineNotFoundError("there is no such machine")
    return _machine(row)


def all_machines(db: sqlite3.Connection) -> list[Machine]:
    """Return all machines: those with problems first, then those that await approval."""
    return sorted(map(_machine, db.execute(COLUMNS)), key=lambda machine: machine.place)


def find_by_macs(db: sqlite3.Connection, macs: Iterable[str]) -> list[Machine]:
    """Return the machines that have any of these MAC addresses, oldest first."""
    found = {number for mac in macs for number in _owners(db, mac)}
    return [read_machine(db, number) for number in sorted(found)]


def _owners(db: sqlite3.Connection, mac: str) -> list[int]:
    return [row["machine"] for row in db.execute("SELECT machine FROM macs WHERE mac = ?", (mac,))]


def is_different_machine(machine: Machine, facts: MachineFacts) -> bool:
    """Return whether the serial number or UUID differs from the record's."""
    serials = machine.serial and facts.serial and machine.serial != facts.serial
    uuids = (
        machine.uuid
        and facts.uuid
        and machine.uuid not in list_uuid_byte_order_variants(facts.uuid)
    )
    return bool(serials or uuids)


def lacks_recorded_identifiers(machine: Machine, facts: MachineFacts) -> bool:
    """Whether the facts leave out a serial number or UUID that the machine is known to have."""
    return bool((machine.serial and not facts.serial) or (machine.uuid and not facts.uuid))


def was_approved(db: sqlite3.Connection, machine: Machine) -> bool:
    """Whether a user or the site file has ever allowed the machine to install."""
    found = db.execute(
        "SELECT 1 FROM served WHERE machine = ?1 "
        "UNION ALL SELECT 1 FROM events WHERE machine = ?1 AND kind = 'approved' LIMIT 1",
        (machine.id,),
    )
    return machine.state == "approved" or found.fetchone() is not None


def find_matching_records(db: sqlite3.Connection, facts: MachineFacts) -> list[Machine]:
    """Return the records that may belong to this machine, oldest first.

    A MAC address that several machines share counts only if a serial number or UUID is reported
    too.
    """
    numbered = bool(facts.serial or facts.uuid)
    macs = (mac for mac in facts.own_macs if numbered or len(_owners(db, mac)) == 1)
    return [
        machine for machine in find_by_macs(db, macs) if not is_different_machine(machine, facts)
    ]


def find_or_add(db: sqlite3.Connection, facts: MachineFacts, client: str) -> Machine:
    """Return the record of the machine that booted from this NIC, creating it if necessary."""
    known = find_matching_records(db, facts)
    if known:
        store_facts(db, known[0], facts)
        return read_machine(db, known[0].id)
    _make_room(db)
    now = time.time()
    number = db.execute(
        "INSERT INTO machines (state, address, seen_at, changed_at) VALUES (?, ?, ?, ?)",
        (states.NEW.state, client, now, now),
    ).lastrowid
    assert number is not None
    machine = read_machine(db, number)
    store_facts(db, machine, facts)
    add_event(db, machine, "seen", f"seen for the first time, at {client}")
    return read_machine(db, number)


def _make_room(db: sqlite3.Connection) -> None:
    """Delete the oldest machine without an answer if there are too many. A real one asks again."""
    new = "FROM machines WHERE state IN ('seen', 'approved') AND attempt = 1"
    if db.execute(f"SELECT count(*) {new}").fetchone()[0] < MAXIMUM_NEW:
        return
    row = db.execute(f"SELECT id {new} ORDER BY state = 'approved', id LIMIT 1").fetchone()
    oldest = read_machine(db, row["id"])
    delete_machine(db, oldest)
    log.warning("too many new machines: %s is forgotten, which was %s", oldest.name, oldest.state)


def store_facts(db: sqlite3.Connection, machine: Machine, facts: MachineFacts) -> None:
    """Store the MAC addresses, serial number and UUID that the machine reported."""
    for mac in facts.own_macs:
        db.execute("INSERT OR IGNORE INTO macs VALUES (?, ?)", (mac, machine.id))
    # Only an installer corrects the byte order of a UUID.
    uuid = facts.uuid if facts.identity or not machine.uuid else ""
    db.execute(
        "UPDATE machines SET serial = coalesce(nullif(?1, ''), serial), "
        "uuid = coalesce(nullif(?2, ''), uuid) WHERE id = ?3",
        (facts.serial, uuid, machine.id),
    )


def read_installer_host_report(
    db: sqlite3.Connection, machine: Machine
) -> Mapping[str, Any] | None:
    """Return the identity that the machine's installer posted, if any."""
    row = db.execute("SELECT identity FROM machines WHERE id = ?", (machine.id,)).fetchone()
    found: Mapping[str, Any] | None = json.loads(row["identity"] or "null")
    return found


def store_installer_host_report(
    db: sqlite3.Connection, machine: Machine, posted: Mapping[str, Any] | None
) -> None:
    """Store the installer's identity. The nodes in it are known from now on, so a reinstallation
    may erase them.
    """
    db.execute("UPDATE machines SET identity = ? WHERE id = ?", (json.dumps(posted), machine.id))


def merge_records(db: sqlite3.Connection, machine: Machine, other: Machine) -> None:
    """Merge a duplicate record into the machine's record.

    The knowledge of a node is taken over, but not a consent to erase it.
    """
    db.execute(
        "UPDATE machines SET node = coalesce(node, ?) WHERE id = ?", (other.node, machine.id)
    )
    db.execute("UPDATE OR IGNORE macs SET machine = ? WHERE machine = ?", (machine.id, other.id))
    db.execute("DELETE FROM machines WHERE id = ?", (other.id,))


def delete_machine(db: sqlite3.Connection, machine: Machine) -> None:
    """Delete the machine's record, which frees its name. Raises states.TransitionRefusedError."""
    if machine.state == "installing":
        raise states.TransitionRefusedError("a machine that is installing cannot be forgotten")
    db.execute("DELETE FROM machines WHERE id = ?", (machine.id,))


def apply_transition(
    db: sqlite3.Connection, machine: Machine, what: states.Input, text: str, *, erase: bool = False
) -> Machine:
    """Apply an input to the machine, as `states.next_status` does.

    Raises states.TransitionRefusedError.
    """
    new = states.next_status(machine.standing, what, erase=erase)
    if new == machine.standing:
        return machine
    text = text[:TEXT_CHARACTERS]
    reason = text if what in ("failed", "agent-failed", "restarted", "found") else ""
    is_same_node = new.node == machine.node and what != "found"
    node_reason = machine.node_reason if is_same_node else reason
    db.execute(
        "UPDATE machines SET node = ?, node_reason = ?, erase_pending = ?, changed_at = ? "
        "WHERE id = ?",
        (new.node, node_reason, new.erase_pending, time.time(), machine.id),
    )
    if new.state != machine.state:
        # A new state resets the percentage, except that a failure keeps it.
        percents = {"approved": 0, "installing": 0, "installed": INSTALLED, "ready": 100}
        db.execute(
            "UPDATE machines SET state = ?, attempt = ?, percent = ?, reason = ?, step = '' "
            "WHERE id = ?",
            (
                new.state,
                machine.attempt + (what == "retry"),
                percents.get(new.state, machine.percent),
                node_reason if new.state == new.node and what in states.COMMANDS else reason,
                machine.id,
            ),
        )
    moved = read_machine(db, machine.id)
    add_event(db, moved, "news" if new.state == machine.state else new.state, text)
    return moved


def count_installation_restarts(db: sqlite3.Connection, machine: Machine) -> int:
    """Return how often this attempt's installation was interrupted and restarted."""
    found = db.execute(
        "SELECT count(*) FROM events WHERE machine = ? AND attempt = ? AND kind = 'again'",
        (machine.id, machine.attempt),
    )
    return int(found.fetchone()[0])


def is_newest_installation(db: sqlite3.Connection, machine: Machine, attempt: int) -> bool:
    """Return whether the machine's newest answer was served in this attempt."""
    found = db.execute("SELECT max(attempt) FROM served WHERE machine = ?", (machine.id,))
    return bool(found.fetchone()[0] == attempt)


def cancel_retry_if_attempt_reports(
    db: sqlite3.Connection, machine: Machine, attempt: int
) -> Machine:
    """Return the machine after a report from this attempt. If a retry was requested but the machine
    has not booted since, the report cancels the retry and the installation continues.
    """
    if machine.state == "held" or attempt != machine.attempt - 1:
        return machine
    states_then = ",".join("?" * len(states.STATES))
    row = db.execute(
        f"SELECT kind FROM events WHERE machine = ? AND attempt = ? AND kind IN ({states_then}) "
        "ORDER BY id DESC LIMIT 1",
        (machine.id, attempt, *states.STATES),
    ).fetchone()
    asked = db.execute(
        "SELECT 1 FROM tokens WHERE machine = ? AND attempt = ?", (machine.id, machine.attempt)
    ).fetchone()
    if asked or row is None or row["kind"] != "installing":
        return machine
    db.execute(
        "UPDATE machines SET state = 'installing', attempt = ?, changed_at = ? WHERE id = ?",
        (attempt, time.time(), machine.id),
    )
    moved = read_machine(db, machine.id)
    add_event(db, moved, "news", "its installation goes on: it does not begin again")
    return moved


def record_installation_restart(db: sqlite3.Connection, machine: Machine) -> Machine:
    """Restart the current attempt, because the machine rebooted during its installation."""
    add_event(db, machine, "again", "restarted in the middle of its installation; it begins again")
    db.execute(
        "UPDATE machines SET percent = 0, step = '', changed_at = ? WHERE id = ?",
        (time.time(), machine.id),
    )
    return read_machine(db, machine.id)


def store_progress(db: sqlite3.Connection, machine: Machine, step: str, percent: int) -> None:
    """Store the machine's progress. The percentage never decreases within an attempt."""
    db.execute(
        "UPDATE machines SET step = ?, percent = max(percent, ?), changed_at = ? WHERE id = ?",
        (step[:TEXT_CHARACTERS], percent, time.time(), machine.id),
    )


def record_refusal(db: sqlite3.Connection, machine: Machine, reason: str) -> None:
    """Store why a request was refused. A repeated reason is logged only once."""
    if machine.reason != reason:
        db.execute(
            "UPDATE machines SET reason = ?, changed_at = ? WHERE id = ?",
            (reason[:TEXT_CHARACTERS], time.time(), machine.id),
        )
        if reason:
            add_event(db, machine, "refused", reason)


def add_event(db: sqlite3.Connection, machine: Machine, kind: str, text: str) -> None:
    """Add to the machine's history."""
    db.execute(
        "INSERT INTO events (machine, attempt, at, kind, text) VALUES (?, ?, ?, ?, ?)",
        (machine.id, machine.attempt, time.time(), kind, text[:TEXT_CHARACTERS]),
    )
    db.execute(
        "DELETE FROM events WHERE id IN "
        "(SELECT id FROM events WHERE machine = ? ORDER BY id DESC LIMIT -1 OFFSET ?)",
        (
            machine.id,
            MAXIMUM_EVENTS if was_approved(db, machine) else min(MAXIMUM_EVENTS, UNAPPROVED_EVENTS),
        ),
    )
