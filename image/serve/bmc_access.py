"""Gives a node its BMC's password after its join, so that no answer file contains it."""

from __future__ import annotations

import sqlite3

from image.serve import machines, tokens
from image.serve.facts import MachineFacts
from image.serve.machines import Machine


def allow_fetching(db: sqlite3.Connection, machine: Machine, bearer: str) -> None:
    """Let only this token fetch the BMC. It is an answer's, which no boot script shows."""
    forbid_fetching(db, machine)
    digest = tokens.check_token(db, bearer, "events").digest
    db.execute("UPDATE tokens SET bmc_client = '' WHERE digest = ?", (digest,))


def forbid_fetching(db: sqlite3.Connection, machine: Machine) -> None:
    """Let none of the machine's tokens fetch its BMC."""
    db.execute("UPDATE tokens SET bmc_client = NULL WHERE machine = ?", (machine.id,))


def admit_request(db: sqlite3.Connection, bearer: str, client: str) -> MachineFacts:
    """Return the facts of the machine whose BMC this client gets. Raises InvalidTokenError.

    The same address may ask again until the node is ready, because a response can get lost.
    """
    token = tokens.check_token(db, bearer, "events")
    update = "UPDATE tokens SET bmc_client = ?1 WHERE digest = ?2 AND bmc_client IN ('', ?1)"
    if not db.execute(update, (client, token.digest)).rowcount:
        raise tokens.InvalidTokenError("this token gives no BMC, or has given it already")
    machine = machines.read_machine(db, token.machine)
    machines.add_event(db, machine, "news", f"requested its BMC's password, at {client}")
    return MachineFacts(machine.macs, machine.serial, machine.uuid)
