"""The paths to multipath LUNs."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run
from agent.monitoring.health.model import HealthReport, LunPaths

BLOCK_DEVICES = Path("/sys/block")
QUERY_SECONDS = 10


def read_lun_paths(
    before: HealthReport, _now: float, devices: Path = BLOCK_DEVICES
) -> tuple[LunPaths, ...]:
    """Count the paths of each LUN. multipathd runs only on nodes that have one."""
    uuids = (path.read_text().strip() for path in sorted(devices.glob("dm-*/dm/uuid")))
    wwids = [uuid.removeprefix("mpath-") for uuid in uuids if uuid.startswith("mpath-")]
    if not wwids:
        return ()
    # The columns are the LUN's WWID, and the path's state in device-mapper.
    argv = ["multipathd", "show", "paths", "raw", "format", "%w %t"]
    rows = [line.split() for line in run(argv, timeout=QUERY_SECONDS).stdout.splitlines()]
    known = {lun.wwid: lun.expected for lun in before.luns}
    return tuple(
        LunPaths(
            wwid=wwid,
            active=rows.count([wwid, "active"]),
            expected=max(known.get(wwid, 0), sum(row[:1] == [wwid] for row in rows)),
        )
        for wwid in wwids
    )
