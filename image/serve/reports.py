"""Record the reports that machines post, and apply them to the machines' states."""

from __future__ import annotations

import json
import sqlite3
import time
from collections.abc import Mapping, Sequence
from types import MappingProxyType

from image.serve import bmc_access, kits, machines, report_parser, states, tokens
from image.serve.answer_access import RequestDeniedError
from image.serve.documents import parse_json
from image.serve.facts import list_installed_node_ids
from image.serve.machines import Machine
from image.serve.report_parser import InvalidReportError, MachineReport

# The maximum number of documents in one request.
MAXIMUM_DOCUMENTS = 1000
# Before this percentage an installer has changed nothing.
PLANNED = report_parser.MILESTONES["plan made"]
# The number of logs that are kept for each machine.
MAXIMUM_LOGS = 10
# The logs of all machines together; beyond this the oldest are deleted.
ALL_LOGS_BYTES = 1 << 30


def parse_reports(body: bytes) -> list[MachineReport]:
    """Parse a body with one JSON document, or one on each line. Raises InvalidReportError."""
    try:
        documents = _documents(body.decode())
    except ValueError:
        raise InvalidReportError("the body is not JSON") from None
    if not 1 <= len(documents) <= MAXIMUM_DOCUMENTS:
        raise InvalidReportError(f"a post has 1 to {MAXIMUM_DOCUMENTS} documents")
    return [report_parser.parse_report(document) for document in documents]


def _documents(text: str) -> list[object]:
    try:
        return [parse_json(text)]
    except json.JSONDecodeError:
        return [parse_json(line) for line in text.splitlines() if line.strip()]


def apply_reports(
    db: sqlite3.Connection,
    bearer: str,
    all_news: Sequence[MachineReport],
    clusters: Mapping[str, str] = MappingProxyType({}),
) -> None:
    """Record the reports. Those of an earlier attempt change no state. Raises InvalidTokenError.

    `clusters` maps the site's group names to cluster names.
    """
    token = tokens.check_token(db, bearer, "events")
    tokens.mark_used(db, token)
    for item in all_news:
        machine = machines.cancel_retry_if_attempt_reports(
            db, machines.read_machine(db, token.machine), token.attempt
        )
        # A node runs and reports until it is erased, also after Install again was pressed.
        if token.attempt == machine.attempt or (
            item.report in states.AGENT_REPORTS
            and machines.is_newest_installation(db, machine, token.attempt)
        ):
            _apply(db, machine, item)
            if item.report == "ready":
                kits.erase_node_cluster_secrets(db, machine, clusters)
                bmc_access.forbid_fetching(db, machine)
        elif item.text:
            machines.add_event(db, machine, "late", f"of attempt {token.attempt}: {item.text}")


def _apply(db: sqlite3.Connection, machine: Machine, item: MachineReport) -> None:
    if item.log and machines.was_approved(db, machine):
        store_log(db, machine, "installer", item.log)
    if item.started:
        tokens.revoke_tokens(db, machine.id, machine.attempt, "answer")
    report = item.report
    if (
        report == "failed"
        and machine.percent < PLANNED
        and machines.count_installation_restarts(db, machine)
    ):
        # The disks hold no unfinished installation, so the machine tries to boot from them.
        report = "restarted"
    moved = machines.apply_transition(db, machine, report, item.text) if report else machine
    if moved.has_node and list_installed_node_ids(item.identity):
        machines.store_installer_host_report(db, moved, item.identity)
    if moved == machine and item.text:
        machines.add_event(db, machine, "news", item.text)
    is_set_aside = moved.has_node and moved.state in ("approved", "held")
    if item.step and moved.state != "failed" and not is_set_aside:
        machines.store_progress(db, moved, item.step, item.percent)


def add_log(db: sqlite3.Connection, bearer: str, source: str, text: str) -> None:
    """Keep a log that a machine uploads. Raises InvalidTokenError, RequestDeniedError."""
    machine = machines.read_machine(db, tokens.check_token(db, bearer, "events").machine)
    if not machines.was_approved(db, machine):
        raise RequestDeniedError(
            "logs are accepted only from approved machines", hint="Approve it on the page."
        )
    store_log(db, machine, source, text)


def store_log(db: sqlite3.Connection, machine: Machine, source: str, text: str) -> None:
    """Store a machine's log, and delete the oldest logs beyond the limits."""
    db.execute(
        "INSERT INTO logs (machine, attempt, at, source, text, bytes) VALUES (?, ?, ?, ?, ?, ?)",
        (machine.id, machine.attempt, time.time(), source, text, len(text.encode())),
    )
    db.execute(
        "DELETE FROM logs WHERE machine = ? AND id NOT IN "
        "(SELECT id FROM logs WHERE machine = ? ORDER BY id DESC LIMIT ?)",
        (machine.id, machine.id, MAXIMUM_LOGS),
    )
    excess = db.execute("SELECT sum(bytes) FROM logs").fetchone()[0] - ALL_LOGS_BYTES
    while excess > 0:
        oldest = db.execute("SELECT id, bytes FROM logs ORDER BY id LIMIT 1").fetchone()
        db.execute("DELETE FROM logs WHERE id = ?", (oldest["id"],))
        excess -= oldest["bytes"]
