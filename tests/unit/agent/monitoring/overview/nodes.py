"""Nodes that answer requests for their reports."""

from __future__ import annotations

import threading

from agent.monitoring.overview.model import NodeReport, ReportSection, ReportSubject
from tests.unit.agent.monitoring.overview.world import about_cluster, node

# Only a failure takes so long.
LIMIT = 300.0


class Nodes:
    """Nodes that answer by their addresses; those in `silent` only when `release` is set."""

    def __init__(self) -> None:
        self.silent: set[str] = set()
        self.release = threading.Event()
        self.cluster = about_cluster()
        self.asked: list[str] = []

    def fetch(self, host: str, subject: ReportSubject) -> NodeReport:
        self.asked.append(f"{host} {subject}")
        if subject == "cluster":
            return self.cluster
        if subject == "backups":
            assert "a dead server" not in self.silent or self.release.wait(LIMIT)
            return NodeReport(parts={"backups": ReportSection(value={"guests": []})})
        if host in self.silent:
            assert self.release.wait(LIMIT)
            return NodeReport(error="does not respond")
        return node()
