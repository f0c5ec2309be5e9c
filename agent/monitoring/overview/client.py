"""Polls all nodes in parallel, with timeouts, so that a dead node does not delay the others."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Generator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from typing import Any

from agent.monitoring.overview.model import NodeReport, Overview, ReportSection, ReportSubject
from agent.monitoring.overview.problems import find_problems, is_standalone
from agent.monitoring.overview.transport import fetch
from agent.node import ceph as node_ceph
from agent.storage.ceph import node_files

# The minimum interval between two updates of the dashboard.
MIN_UPDATE_INTERVAL = 0.5
# The key suffix of a node's backup report, which is polled separately because it may be slow.
BACKUP_KEY_SUFFIX = " backups"
# The key of Ceph's report, which is slow without its monitors. It joins the cluster's report.
CEPH_KEY = " ceph"
FetchFunction = Callable[[str, ReportSubject], NodeReport]


def has_ceph_files() -> bool:
    """Return whether this node has disks for Ceph, or is set up to use the cluster's Ceph."""
    return any(map(os.path.exists, (node_files.RULES, node_ceph.PATH)))


@dataclass
class OverviewPoller:
    """Polls the nodes and keeps their latest reports.

    Attributes:
        own: This node's name.
        has_ceph: Returns whether Ceph's report is worth requesting.
    """

    own: str
    fetch: FetchFunction = fetch
    clock: Callable[[], float] = time.monotonic
    has_ceph: Callable[[], bool] = has_ceph_files
    _heard: dict[str, tuple[float, NodeReport]] = field(default_factory=dict)
    _errors: dict[str, str] = field(default_factory=dict)

    def follow(
        self, seconds: float, has_changed: Callable[[], object] = bool
    ) -> Generator[Overview, None, None]:
        """Yield the overview whenever a report arrives.

        `seconds` is the polling interval. When `has_changed` returns true, the next poll is due.
        """
        pending: dict[str, Future[NodeReport]] = {}
        due: dict[str, float] = {}
        with ThreadPoolExecutor(max_workers=64) as pool:
            while True:
                if has_changed():
                    due.clear()
                requested = _add_backup_requests(self.places()) | self._plan_ceph_request()
                for name, (host, subject) in requested.items():
                    if name not in pending and self.clock() >= due.get(name, 0):
                        due[name] = self.clock() + seconds
                        pending[name] = pool.submit(self.fetch, host, subject)
                wait(pending.values(), timeout=MIN_UPDATE_INTERVAL)
                finished = [name for name, answer in pending.items() if answer.done()]
                for name in finished:
                    self.take(name, pending.pop(name).result())
                if finished and self._has_local_reports():
                    yield self.overview()
                if not pending:
                    time.sleep(MIN_UPDATE_INTERVAL)

    def once(self) -> Overview:
        """Poll the cluster and every node once."""
        first = self.places()
        with ThreadPoolExecutor(max_workers=64) as pool:
            self._poll(pool, first)
            # The members are known now.
            others = {k: v for k, v in self.places().items() if k not in first}
            self._poll(pool, others | self._plan_ceph_request())
        return self.overview()

    def nodes_of(self, cluster: NodeReport) -> Overview:
        """Poll every node once, using a cluster report that the caller has already collected."""
        self.take("", cluster)
        nodes = {name: target for name, target in self.places().items() if name}
        with ThreadPoolExecutor(max_workers=64) as pool:
            self._poll(pool, nodes | self._plan_ceph_request())
        return self.overview()

    def places(self) -> dict[str, tuple[str, ReportSubject]]:
        """Return the address and subject to poll for each node, and for the cluster (key "")."""
        targets: dict[str, tuple[str, ReportSubject]] = {"": ("127.0.0.1", "cluster")}
        targets[self.own] = ("127.0.0.1", "node")
        for member in self._members():
            if member["name"] != self.own and member["addresses"]:
                targets[member["name"]] = (member["addresses"][0], "node")
        return targets

    def take(self, name: str, answer: NodeReport) -> None:
        """Store a node's report. If the request failed, the previous report is kept."""
        self._errors[name] = answer.error
        if not answer.error:
            self._heard[name] = (self.clock(), answer)

    def overview(self) -> Overview:
        """Combine the latest reports and evaluate their problems."""
        nodes = {name: self._latest_report(name) for name in self.places() if name}
        cluster = self._latest_report("")
        cluster = cluster.model_copy(update={"parts": cluster.parts | self._get_ceph_parts()})
        overview = Overview(
            node=self.own, alone=is_standalone(cluster), cluster=cluster, nodes=nodes
        )
        return overview.model_copy(update={"problems": find_problems(overview)})

    def _latest_report(self, name: str) -> NodeReport:
        error = self._errors.get(name, "")
        if name not in self._heard:
            return NodeReport(error=error)
        at, answer = self._heard[name]
        _, backups = self._heard.get(name + BACKUP_KEY_SUFFIX, (at, NodeReport()))
        parts = answer.parts | backups.parts
        return NodeReport(parts=parts, error=error, heard=round(self.clock() - at, 1))

    def _plan_ceph_request(self) -> dict[str, tuple[str, ReportSubject]]:
        """Once there is a report, it is kept current, also after this node has left the cluster."""
        is_wanted = CEPH_KEY in self._errors or self.has_ceph()
        return {CEPH_KEY: ("127.0.0.1", "ceph")} if is_wanted else {}

    def _get_ceph_parts(self) -> dict[str, ReportSection]:
        report = self._latest_report(CEPH_KEY)
        if report.error:
            return {"ceph": ReportSection(error=f"this node's overview service {report.error}")}
        return report.parts

    def _has_local_reports(self) -> bool:
        return "" in self._errors and self.own in self._errors

    def _members(self) -> list[dict[str, Any]]:
        part = self._latest_report("").parts.get("cluster")
        return part.value["members"] if part and part.value else []

    def _poll(
        self, pool: ThreadPoolExecutor, targets: dict[str, tuple[str, ReportSubject]]
    ) -> None:
        questions = _add_backup_requests(targets).items()
        pending = {name: pool.submit(self.fetch, *target) for name, target in questions}
        for name, answer in pending.items():
            self.take(name, answer.result())


def _add_backup_requests(
    targets: dict[str, tuple[str, ReportSubject]],
) -> dict[str, tuple[str, ReportSubject]]:
    """Add a backup status request for each node."""
    nodes = {name: host for name, (host, subject) in targets.items() if subject == "node"}
    return targets | {name + BACKUP_KEY_SUFFIX: (host, "backups") for name, host in nodes.items()}
