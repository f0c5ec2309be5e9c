"""What Prometheus is told."""

from __future__ import annotations

import json
import re
from pathlib import Path

from agent.monitoring.alerts import prometheus
from agent.monitoring.overview.model import NodeReport, Problem
from tests.places import TOP
from tests.unit.agent.monitoring.overview.world import node, overview

FULL = Problem(name='node1/storage/"fast"', level="warning", what="fast is full", node="node1")
NAME = re.compile(r"slipway_\w+")
GUESTS = {"guests": [{"name": "web", "kind": "machine", "state": "running"}]}


def test_problems_nodes_storages_and_guests(tmp_path: Path) -> None:
    found = overview(node2=node(guests=GUESTS), node3=NodeReport(error="does not respond"))
    path = tmp_path / "exporter/slipway.prom"
    prometheus.write_metrics(found, path)
    assert not path.parent.exists()
    path.parent.mkdir()
    prometheus.write_metrics(found.model_copy(update={"problems": (FULL, FULL)}), path)
    assert "# TYPE slipway_up untyped\n" in path.read_text()
    lines = [line for line in path.read_text().splitlines() if not line.startswith("#")]
    assert lines[:3] == [
        r'slipway_problem{level="warning",name="node1/storage/\"fast\"",node="node1"} 1.0',
        "slipway_quorate 1.0",
        "slipway_nodes_that_may_fail 1.0",
    ]
    assert 'slipway_up{node="node3"} 0.0' in lines
    assert 'slipway_storage_used_bytes{node="node1",storage="local"} 10.0' in lines
    assert 'slipway_guest_running{guest="web",kind="machine",node="node2"} 1.0' in lines
    prometheus.delete_metrics(path)
    assert not path.exists()


def test_the_dashboard_shows_all_of_it_and_nothing_else() -> None:
    found = overview(node2=node(guests=GUESTS)).model_copy(update={"problems": (FULL,)})
    board = json.loads((TOP / "docs/grafana.json").read_text())
    asked = " ".join(target["expr"] for panel in board["panels"] for target in panel["targets"])
    assert set(NAME.findall(asked)) == set(NAME.findall(prometheus.format_metrics(found)))
