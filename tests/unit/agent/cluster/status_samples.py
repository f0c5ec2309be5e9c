"""Recorded output of a cluster's tools."""

from __future__ import annotations

from agent.cluster.pacemaker.fencing import Watchdog
from agent.cluster.pacemaker.sbd import SbdState
from tests.places import DATA

RECORDED = DATA / "cluster"
ON = SbdState(enabled=True, running=True, watchdog_seconds=10, fencing_seconds=30)
HARDWARE = Watchdog("i6300ESB timer", hardware=True)
