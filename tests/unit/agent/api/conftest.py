"""The fixture `api`, a client of the real application in this process."""

import pytest

from agent.api import workers
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.monitoring.cache import mark_change
from agent.monitoring.inventory import runtime
from tests.unit.agent.api.client import Client, exchange_in_this_process

READ_CONF = corosync_conf.read_corosync_conf
SYSTEM_PATHS = READ_CONF.__defaults__


@pytest.fixture
def api(monkeypatch, tmp_path):
    """An administrator's client. Routes and tasks run without a fork, and end before it returns."""
    monkeypatch.setattr(workers, "_exchange", exchange_in_this_process)
    monkeypatch.setattr(runtime, "FOLDER", tmp_path / "inventory")
    mark_change()
    # The node is standalone unless another fixture has made it a member.
    if READ_CONF.__defaults__ == SYSTEM_PATHS and not ClusterStateDir().member.exists():
        monkeypatch.setattr(READ_CONF, "__defaults__", (tmp_path / "standalone",) * 2)
    with Client.open() as client:
        yield client
