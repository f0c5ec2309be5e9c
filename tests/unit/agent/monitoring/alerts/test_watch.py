"""`slipway watch run` keeps sending alerts when it cannot save the health report."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace

import pytest

from agent.cluster import local_daemons
from agent.cluster.local_store import LocalRecordStore
from agent.monitoring.alerts import notifier as alerts_notifier
from agent.monitoring.alerts import settings, watch
from agent.monitoring.alerts.outbox import Outbox
from agent.monitoring.alerts.settings import AlertSettings
from agent.monitoring.health import collector
from agent.monitoring.overview.model import Problem
from tests.unit.agent.monitoring.overview.world import overview

OFFLINE = Problem(name="node3/member", level="danger", what="node3 is offline", node="node3")


class RoundFinished(BaseException):
    """Ends the endless loop."""


def test_alerts_are_sent_when_the_health_report_cannot_be_saved(tmp_path, monkeypatch, caplog):
    (tmp_path / "run").write_text("a file, so that nothing can be created below it")
    monkeypatch.setattr(
        collector, "save", partial(collector.save, path=tmp_path / "run/health.json")
    )
    monkeypatch.setattr(collector, "load", partial(collector.load, tmp_path / "run/health.json"))
    monkeypatch.setattr(collector, "HEALTH_CHECKS", {})
    monkeypatch.setattr(watch, "read_delivery_health", lambda before, _now: before.delivery)
    monkeypatch.setattr(watch, "local_node_name", lambda: "node1")
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: False)
    monkeypatch.setattr(settings, "load", AlertSettings)
    monkeypatch.setattr(alerts_notifier, "configure_mailer", lambda _settings: None)
    sent = []
    monkeypatch.setattr(alerts_notifier, "build_channels", lambda _settings: {"mail": sent.append})
    notifier = alerts_notifier.Notifier(
        "node1",
        lambda: overview().model_copy(update={"problems": (OFFLINE,)}),
        LocalRecordStore(tmp_path / "state"),
        Outbox(tmp_path / "outbox"),
        tmp_path / "events",
        tmp_path / "slipway.prom",
        sleep=lambda _seconds: None,
    )
    monkeypatch.setattr(watch, "Notifier", lambda *_: notifier)

    def sleep(seconds):
        if seconds != watch.PEER_WAIT_SECONDS:
            raise RoundFinished

    monkeypatch.setattr(watch, "time", SimpleNamespace(time=lambda: 1.8e9, sleep=sleep))
    with pytest.raises(RoundFinished):
        watch.monitor_forever()
    assert "this node's health cannot be checked" in caplog.text
    assert [letter.title for letter in sent] == ["node1: node3 is offline"]
