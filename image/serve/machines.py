"""The records of machines: found by their hardware addresses, moved by the table of states.

All functions work in the transaction of their caller.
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
from image.serve import states
from image.serve.facts import Facts, uuid_forms
from image.serve.news import INSTALLED
from image.serve.states import Boot, Standing, State

# Whoever reaches the server can ask for any number of hardware addresses. So many machines may be
# new; a rack that is switched on at once is smaller.
MAXIMUM_NEW = 20_000
# So many lines are kept of each machine's history, and of one that was never approved.
EVENTS = 1000
UNAPPROVED_EVENTS = 20
# What a machine says about itself is kept up to this length.
TEXT_CHARACTERS = 2000
NUMBER = re.compile("[0-9]+")
NUMBER_DIGITS = 12
log = logging.getLogger(__name__)


class NoMachine(SlipwayError):
    """There is no machine of this number or name."""


@dataclass(frozen=True)
class Machine:
    """One record. site_machine: the table of the site file that it got its answer by."""

    id: int
    state: State
    boot: Boot
    attempt: int
    site_machine: str | None
    fqdn: str | None
    serial: str
    uuid: str
    macs: tuple[str, ...]
    step: str
    percent: int
    reason: str
    seen_at: float
    changed_at: float
    address: str

    @property
    def standing(self) -> Standing:
        """Its place in the table of states."""
        return Standing(self.state, self.boot)

    @property
    def name(self) -> str:
        """What people call it."""
        return self.fqdn or self.site_machine or self.macs[0]

    @property
    def has_node(self) -> bool:
        """Whether there is a node on its disks, as far as is known."""
        return self.boot == "disk" and self.state != "installing"

    @property
    def stuck(self) -> bool:
        """It may install, and gets no answer: the reason says what to mend in the site file."""
        return self.state == "approved" and bool(self.reason)

    @property
    def place(self) -> str:
        """Machines are shown in the order of these: problems first, then by their names, in which
        numbers count as such.
        """
        first = ("failed", "seen", "held")
        rank = 0 if self.stuck else first.index(self.state) if self.state in first else 3
        name = NUMBER.sub(lambda found: found[0].zfill(NUMBER_DIGITS), self.name)
        return f"{rank} {name} {self.id:0{NUMBER_DIGITS}}"


COLUMNS = """
    SELECT id, state, boot, attempt, site_machine, fqdn, serial, uuid, step, percent, reason,
        seen_at, changed_at, address,
        (SELECT group_concat(mac, ' ') FROM macs WHERE macs.machine = machines.id) AS macs
    FROM machines
"""


def _machine(row: sqlite3.Row) -> Machine:
    fields = dict(row)
    return Machine(**{**fields, "macs": tuple((fields["macs"] or "").split())})


def get(db: sqlite3.Connection, number: int) -> Machine:
    """One machine. Raises NoMachine."""
    row = db.execute(f"{COLUMNS} WHERE id = ?", (number,)).fetchone()
    if row is None:
        raise NoMachine("there is no such machine")
    return _machine(row)


def all_machines(db: sqlite3.Connection) -> list[Machine]:
    """All machines, those with a problem first, then those that wait for a person."""
    return sorted(map(_machine, db.execute(COLUMNS)), key=lambda machine: machine.place)


def owners(db: sqlite3.Connection, macs: Iterable[str]) -> list[Machine]:
    """All machines that have one of these hardware addresses, oldest first."""
    found = {number for mac in macs for number in _owners(db, mac)}
    return [get(db, number) for number in sorted(found)]


def _owners(db: sqlite3.Connection, mac: str) -> list[int]:
    return [row["machine"] for row in db.execute("SELECT machine FROM macs WHERE mac = ?", (mac,))]


def is_another(machine: Machine, facts: Facts) -> bool:
    """Whether serial number or UUID tell them apart, whatever addresses they share."""
    serials = machine.serial and facts.serial and machine.serial != facts.serial
    uuids = machine.uuid and facts.uuid and machine.uuid not in uuid_forms(facts.uuid)
    return bool(serials or uuids)


def lacks_numbers(machine: Machine, facts: Facts) -> bool:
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


def known_as(db: sqlite3.Connection, facts: Facts) -> list[Machine]:
    """The records that this machine may have, oldest first.

    An address of several machines counts only for one that tells a number of its own.
    """
    numbered = bool(facts.serial or facts.uuid)
    macs = (mac for mac in facts.own_macs if numbered or len(_owners(db, mac)) == 1)
    return [machine for machine in owners(db, macs) if not is_another(machine, facts)]


def find_or_add(db: sqlite3.Connection, facts: Facts, client: str) -> Machine:
    """The machine that started from this network card; a new one if it was never seen."""
    known = known_as(db, facts)
    if known:
        keep_facts(db, known[0], facts)
        return get(db, known[0].id)
    _make_room(db)
    now = time.time()
    number = db.execute(
        "INSERT INTO machines (state, boot, address, seen_at, changed_at) VALUES (?, ?, ?, ?, ?)",
        (states.NEW.state, states.NEW.boot, client, now, now),
    ).lastrowid
    assert number is not None
    machine = get(db, number)
    keep_facts(db, machine, facts)
    add_event(db, machine, "seen", f"seen for the first time, at {client}")
    return get(db, number)


def _make_room(db: sqlite3.Connection) -> None:
    """Forget the oldest machine that never got an answer, where there are too many. If it is a
    real one it asks again.
    """
    new = "FROM machines WHERE state IN ('seen', 'approved') AND attempt = 1"
    if db.execute(f"SELECT count(*) {new}").fetchone()[0] < MAXIMUM_NEW:
        return
    row = db.execute(f"SELECT id {new} ORDER BY state = 'approved', id LIMIT 1").fetchone()
    oldest = get(db, row["id"])
    forget(db, oldest)
    log.warning("too many new machines: %s is forgotten, which was %s", oldest.name, oldest.state)


def keep_facts(db: sqlite3.Connection, machine: Machine, facts: Facts) -> None:
    """Keep what the machine says about itself."""
    for mac in facts.own_macs:
        db.execute("INSERT OR IGNORE INTO macs VALUES (?, ?)", (mac, machine.id))
    # Only an installer corrects the byte order of a UUID.
    uuid = facts.uuid if facts.identity or not machine.uuid else ""
    db.execute(
        "UPDATE machines SET serial = coalesce(nullif(?1, ''), serial), "
        "uuid = coalesce(nullif(?2, ''), uuid) WHERE id = ?3",
        (facts.serial, uuid, machine.id),
    )


def identity(db: sqlite3.Connection, machine: Machine) -> Mapping[str, Any] | None:
    """What its installer has told about it, if one has."""
    row = db.execute("SELECT identity FROM machines WHERE id = ?", (machine.id,)).fetchone()
    found: Mapping[str, Any] | None = json.loads(row["identity"] or "null")
    return found


def keep_identity(
    db: sqlite3.Connection, machine: Machine, posted: Mapping[str, Any] | None
) -> None:
    """Keep what its installer tells. The nodes in it are known from now on: who sends the machine
    to install again gives them up.
    """
    db.execute("UPDATE machines SET identity = ? WHERE id = ?", (json.dumps(posted), machine.id))


def merge(db: sqlite3.Connection, machine: Machine, other: Machine) -> None:
    """The two records are of one machine, and the other one has no history of installing."""
    db.execute("UPDATE OR IGNORE macs SET machine = ? WHERE machine = ?", (machine.id, other.id))
    db.execute("DELETE FROM machines WHERE id = ?", (other.id,))


def forget(db: sqlite3.Connection, machine: Machine) -> None:
    """The machine is gone for ever: its name is free again. Raises states.Refused."""
    if machine.state == "installing":
        raise states.Refused("a machine that is installing cannot be forgotten")
    db.execute("DELETE FROM machines WHERE id = ?", (machine.id,))


def advance(db: sqlite3.Connection, machine: Machine, what: states.Input, text: str) -> Machine:
    """Apply an input to the machine. Raises states.Refused."""
    new = states.next_standing(machine.standing, what)
    if new == machine.standing:
        return machine
    attempt = machine.attempt + (what == "retry")
    # A percentage belongs to the way it was reached on; a failure shows how far it came.
    percents = {"approved": 0, "installing": 0, "installed": INSTALLED, "ready": 100}
    percent = percents.get(new.state, machine.percent)
    reason = text if new.state == "failed" or what == "found" else ""
    db.execute(
        "UPDATE machines SET state = ?, boot = ?, attempt = ?, percent = ?, reason = ?, step = '', "
        "changed_at = ? WHERE id = ?",
        (new.state, new.boot, attempt, percent, reason, time.time(), machine.id),
    )
    moved = get(db, machine.id)
    add_event(db, moved, new.state, text)
    return moved


def give_up_disks(db: sqlite3.Connection, machine: Machine, text: str) -> None:
    """A person was asked, and has given up what is on its disks, for this attempt."""
    add_event(db, machine, "erase", text)


def disks_given_up(db: sqlite3.Connection, machine: Machine) -> bool:
    """Whether this attempt may erase what is on the disks that it chooses."""
    return bool(_count(db, machine, "erase"))


def node_given_up(db: sqlite3.Connection, machine: Machine) -> bool:
    """Whether it was a node when it was sent to be installed again, now or before."""
    found = db.execute(
        "SELECT 1 FROM events WHERE machine = ? AND attempt < ? AND kind IN ('installed', 'ready')",
        (machine.id, machine.attempt),
    )
    return disks_given_up(db, machine) or found.fetchone() is not None


def begun_again(db: sqlite3.Connection, machine: Machine) -> int:
    """How often this attempt to install the machine was cut off and began again."""
    return _count(db, machine, "again")


def _count(db: sqlite3.Connection, machine: Machine, kind: str) -> int:
    found = db.execute(
        "SELECT count(*) FROM events WHERE machine = ? AND attempt = ? AND kind = ?",
        (machine.id, machine.attempt, kind),
    )
    return int(found.fetchone()[0])


def heard_of(db: sqlite3.Connection, machine: Machine, attempt: int) -> Machine:
    """The machine, when news of this attempt came. An installation that a person sent to begin
    again goes on after all, if its machine has not asked for another one since.
    """
    if machine.state != "approved" or attempt != machine.attempt - 1:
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
    if asked or row is None or row["kind"] != states.INSTALLING.state:
        return machine
    db.execute(
        "UPDATE machines SET state = ?, boot = ?, attempt = ?, changed_at = ? WHERE id = ?",
        (states.INSTALLING.state, states.INSTALLING.boot, attempt, time.time(), machine.id),
    )
    moved = get(db, machine.id)
    add_event(db, moved, "news", "its installation goes on: it does not begin again")
    return moved


def begin_again(db: sqlite3.Connection, machine: Machine) -> Machine:
    """The machine restarted in the middle: the same attempt goes on from its beginning."""
    add_event(db, machine, "again", "restarted in the middle of its installation; it begins again")
    db.execute(
        "UPDATE machines SET percent = 0, step = '', changed_at = ? WHERE id = ?",
        (time.time(), machine.id),
    )
    return get(db, machine.id)


def progress(db: sqlite3.Connection, machine: Machine, step: str, percent: int) -> None:
    """Keep how far a machine is; it never goes back within an attempt."""
    db.execute(
        "UPDATE machines SET step = ?, percent = max(percent, ?), changed_at = ? WHERE id = ?",
        (step[:TEXT_CHARACTERS], percent, time.time(), machine.id),
    )


def explain(db: sqlite3.Connection, machine: Machine, reason: str) -> None:
    """Keep why a machine does not get what it asks for; told once, however often it asks."""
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
        (machine.id, EVENTS if was_approved(db, machine) else min(EVENTS, UNAPPROVED_EVENTS)),
    )
