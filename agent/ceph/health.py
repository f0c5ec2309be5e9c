"""Translates Ceph's health checks, and says what to do about each."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from agent.ceph.model import Health, HealthCheck

_ADD_SPACE = "Delete guests or snapshots, or add a disk to each node: slipway ceph add-disk DISK"
_FULL = f"Guests cannot write until there is free space. {_ADD_SPACE}"
_RECOVERING = "Ceph restores the copies once enough disks are up. Follow it: slipway ceph status"
_START = "Boot the node, or check its network. See: slipway ceph status"
ADVICE = {
    "MON_DOWN": _START,
    "MON_CLOCK_SKEW": "Check the time synchronization on each monitor's host: chronyc tracking",
    "MON_DISK_LOW": "Free space on the system disk of the monitor's host.",
    "MON_DISK_CRIT": "Free space on the system disk of the monitor's host, or the monitor stops.",
    "MGR_DOWN": "On a monitor's node, run: systemctl restart ceph-mgr.target",
    "OSD_DOWN": "Boot the disk's node. If the disk has failed, add a new one with `slipway ceph "
    "add-disk`, and then run: slipway ceph remove-disk OSD",
    "OSD_FLAGS": "End the node's maintenance. To see the flags, run: ceph health detail",
    "OSD_HOST_DOWN": _START,
    "OSD_NEARFULL": _ADD_SPACE,
    "POOL_NEARFULL": _ADD_SPACE,
    "OSD_BACKFILLFULL": _ADD_SPACE,
    "POOL_BACKFILLFULL": _ADD_SPACE,
    "PG_BACKFILL_FULL": _ADD_SPACE,
    "PG_RECOVERY_FULL": _ADD_SPACE,
    "OSD_FULL": _FULL,
    "POOL_FULL": _FULL,
    "PG_AVAILABILITY": "Guests wait for some of their data. Boot the nodes whose disks are down.",
    "PG_DEGRADED": _RECOVERING,
    "PG_DAMAGED": "A disk has returned damaged data. Find it with `ceph health detail`, and run: "
    "ceph pg repair GROUP",
    "TOO_FEW_OSDS": "Add a disk on another node: slipway ceph add-disk DISK --node NODE",
    "SLOW_OPS": "Check the disks and the network of the daemons in: ceph health detail",
    "RECENT_CRASH": "Read the reports with `ceph crash ls-new`, then run: ceph crash archive-all",
}
DEFAULT_ADVICE = "For details, run on a node with Ceph disks: ceph health detail"
UNREACHABLE = HealthCheck(
    code="NO_QUORUM",
    severity="critical",
    message="Ceph's monitors do not respond",
    advice="Guests cannot start until two of the three monitors run. Boot their hosts.",
)
# Ceph only warns of this, although guests hang.
CRITICAL_CODES = ("PG_AVAILABILITY",)


def parse_checks(health: Mapping[str, Any]) -> tuple[HealthCheck, ...]:
    """Parse the output of `ceph health`, without the checks that an administrator has muted."""
    return tuple(
        HealthCheck(
            code=code,
            severity=(
                "critical"
                if check["severity"] == "HEALTH_ERR" or code in CRITICAL_CODES
                else "warning"
            ),
            message=check["summary"]["message"],
            advice=ADVICE.get(code, DEFAULT_ADVICE),
        )
        for code, check in sorted(health["checks"].items())
        if not check.get("muted")
    )


def summarize_checks(checks: Iterable[HealthCheck]) -> Health:
    """Return the highest severity, or "ok"."""
    severities = {check.severity for check in checks}
    return "critical" if "critical" in severities else "warning" if severities else "ok"
