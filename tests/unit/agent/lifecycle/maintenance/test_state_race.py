"""The end of a drain races with `slipway maintenance off`."""

from __future__ import annotations

from agent.lifecycle.maintenance import drain
from agent.lifecycle.maintenance.model import MAINTENANCE, MaintenanceRecord
from tests.unit.agent.cluster.shared import Memory


class EndsMaintenanceAfterEachRead(Memory):
    def texts(self):
        snapshot = super().texts()
        MAINTENANCE["node1"].delete(self)
        return snapshot


def test_a_finished_drain_does_not_restart_maintenance():
    store = EndsMaintenanceAfterEachRead()
    MAINTENANCE["node1"].write(store, MaintenanceRecord("emptying", 1))
    drain._write_state("node1", MaintenanceRecord("empty", 1), store)
    assert store.kept == {}
