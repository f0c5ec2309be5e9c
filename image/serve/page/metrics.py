"""The netboot server's metrics for Prometheus."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator

from prometheus_client import Metric
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, SummaryMetricFamily

from agent.core.metrics import format_families
from image.serve.states import STATES

CONTENT_TYPE = "text/plain; version=0.0.4"
# Each counter's name, description and table.
COUNTERS = (
    ("slipway_answers_served_total", "Answers served to machines.", "served"),
    ("slipway_events_total", "Events on record.", "events"),
    ("slipway_logs_total", "Logs uploaded by machines.", "logs"),
)
# Only an agent's report counts: a machine also becomes ready when its old node is kept.
INSTALLATIONS_QUERY = """
    SELECT count(*), coalesce(sum(ready.at - begun.at), 0)
    FROM events AS ready JOIN events AS begun
        ON begun.machine = ready.machine AND begun.attempt = ready.attempt
    WHERE ready.kind = 'ready' AND ready.text = 'ready' AND begun.kind = 'installing'
"""


def render_metrics(db: sqlite3.Connection) -> str:
    """Render all metrics."""
    return format_families(_collect(db))


def _collect(db: sqlite3.Connection) -> Iterator[Metric]:
    machines = GaugeMetricFamily("slipway_machines", "Machines in each state.", labels=["state"])
    counted = dict(db.execute("SELECT state, count(*) FROM machines GROUP BY state").fetchall())
    for state in STATES:
        machines.add_metric([state], counted.get(state, 0))
    yield machines
    for name, meaning, table in COUNTERS:
        # The highest ID never decreases, even when rows are deleted.
        (number,) = db.execute(f"SELECT coalesce(max(id), 0) FROM {table}").fetchone()
        yield CounterMetricFamily(name, meaning, number)
    count, seconds = db.execute(INSTALLATIONS_QUERY).fetchone()
    meaning = "Seconds from answers to nodes that were ready."
    yield SummaryMetricFamily("slipway_install_seconds", meaning, count, seconds)
