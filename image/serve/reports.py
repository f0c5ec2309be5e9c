"""Record the reports that machines post, and apply them to the machines' states."""

from __future__ import annotations

import json
import sqlite3
import time
from collections.abc import Mapping, Sequence
from types import MappingProxyType

from image.serve import kits, machines, news, tokens
from image.serve.documents import parse_json
from image.serve.facts import nodes_in
from image.serve.machines import Machine
from image.serve.news import BadNews, News
from image.serve.serving import Denied

# The maximum number of documents in one request.
MAXIMUM_DOCUMENTS = 1000
# Before this percentage an installer has changed nothing.
PLANNED = news.MILESTONES["plan made"]
# The number of logs that are kept for each machine.
LOGS = 10
# The logs of all machines together; beyond this the oldest are deleted.
ALL_LOGS_BYTES = 1 << 30


def parse(body: bytes) -> list[News]:
    """Parse a request body with one JSON document, or one on each line. Raises BadNews."""
    try:
        documents = _documents(body.decode())
    except ValueError:
        raise BadNews("the body is not JSON") from None
    if not 1 <= len(documents) <= MAXIMUM_DOCUMENTS:
        raise BadNews(f"a post has 1 to {MAXIMUM_DOCUMENTS} documents")
    return [news.read(document) for document in documents]


def _documents(text: str) -> list[object]:
    try:
        return [parse_json(text)]
    except json.JSONDecodeError:
        return [parse_json(line) for line in text.splitlines() if line.strip()]


def apply(
    db: sqlite3.Connection,
    bearer: str,
    all_news: Sequence[News],
    clusters: Mapping[str, str] = MappingProxyType({}),
) -> None:
    """Record the reports. Those of an earlier attempt do not change the state. Raises WrongToken.

    `clusters` maps the site's group names to cluster names.
    """
    token = tokens.check(db, bearer, "events")
    tokens.used(db, token)
    for item in all_news:
        machine = machines.heard_of(db, machines.get(db, token.machine), token.attempt)
        if token.attempt == machine.attempt:
            _apply(db, machine, item)
            if item.report == "ready":
                kits.give_up(db, machine, clusters)
        elif item.text:
            machines.add_event(db, machine, "late", f"of attempt {token.attempt}: {item.text}")


def _apply(db: sqlite3.Connection, machine: Machine, item: News) -> None:
    if item.log and machines.was_approved(db, machine):
        keep_log(db, machine, "installer", item.log)
    if item.started:
        tokens.close(db, machine.id, machine.attempt, "answer")
    report = item.report
    if report == "failed" and machine.percent < PLANNED and machines.begun_again(db, machine):
        # The disks hold no unfinished installation, so the machine tries to boot from them.
        report = "restarted"
    moved = machines.advance(db, machine, report, item.text) if report else machine
    if moved.has_node and nodes_in(item.identity):
        machines.keep_identity(db, moved, item.identity)
    if moved == machine and item.text:
        machines.add_event(db, machine, "news", item.text)
    if item.step and moved.state != "failed":
        machines.progress(db, moved, item.step, item.percent)


def add_log(db: sqlite3.Connection, bearer: str, source: str, text: str) -> None:
    """Keep a log that a machine uploads. Raises WrongToken, Denied."""
    machine = machines.get(db, tokens.check(db, bearer, "events").machine)
    if not machines.was_approved(db, machine):
        raise Denied(
            "logs are accepted only from approved machines", hint="Approve it on the page."
        )
    keep_log(db, machine, source, text)


def keep_log(db: sqlite3.Connection, machine: Machine, source: str, text: str) -> None:
    """Store a machine's log, and delete the oldest logs beyond the limits."""
    db.execute(
        "INSERT INTO logs (machine, attempt, at, source, text, bytes) VALUES (?, ?, ?, ?, ?, ?)",
        (machine.id, machine.attempt, time.time(), source, text, len(text.encode())),
    )
    db.execute(
        "DELETE FROM logs WHERE machine = ? AND id NOT IN "
        "(SELECT id FROM logs WHERE machine = ? ORDER BY id DESC LIMIT ?)",
        (machine.id, machine.id, LOGS),
    )
    excess = db.execute("SELECT sum(bytes) FROM logs").fetchone()[0] - ALL_LOGS_BYTES
    while excess > 0:
        oldest = db.execute("SELECT id, bytes FROM logs ORDER BY id LIMIT 1").fetchone()
        db.execute("DELETE FROM logs WHERE id = ?", (oldest["id"],))
        excess -= oldest["bytes"]
