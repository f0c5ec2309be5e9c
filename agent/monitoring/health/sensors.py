"""Hardware sensors (hwmon and IPMI) that report a fault."""

from __future__ import annotations

import re
import shutil
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.monitoring.health.model import HealthReport

ROOT = Path("/")
IPMITOOL_TIMEOUT = 60
# Disk temperatures come from SMART. Polling these drivers would keep the disks from sleeping.
DISK_DRIVERS = ("drivetemp", "nvme")
# The BMC's device. A stack may lack ipmitool.
BMC_DEVICE = Path("/dev/ipmi0")
IPMITOOL_COMMAND = ("ipmitool", "sdr", "elist")
# ipmitool's status codes for readings beyond a critical threshold.
CRITICAL_STATUS = re.compile("[lu]?(cr|nr)")
# A discrete sensor's status is "ok" whenever it can be read, and boards file such sensors under any
# entity. Only the names of the asserted states, from the IPMI specification, say what is wrong.
FAULT_STATES = re.compile(
    r"Redundancy (Lost|Degraded).*|Non-Redundant.*|Failure detected|Failed|.*AC lost.*"
    r"|AC out-of-range.*|Predictive failure( Asserted)?|Config(uration)? Error.*|.*control failure"
    r"|Transition to (Critical|Non-recoverable|Degraded).*|Limit Exceeded|Fault Status|FRU failure"
    r"|Drive Fault|In (Critical|Failed) Array|Rebuild Aborted|IERR|Thermal Trip|FRB\d.*"
    r"|.*Uncorrectable.*|Critical Overtemperature|Memory Device Disabled|Bus Fatal Error",
    re.IGNORECASE,
)


def read_overheated_sensors(
    _before: HealthReport, _now: float, root: Path = ROOT
) -> dict[str, str]:
    """Return the reading of each hwmon sensor at or above its critical temperature."""
    return dict(_find_overheated(root / "sys/class/hwmon"))


def _find_overheated(folder: Path) -> Iterator[tuple[str, str]]:
    for limit in sorted(folder.glob("hwmon*/temp*_crit")):
        chip, sensor = limit.parent, limit.name.removesuffix("_crit")
        try:
            kind = (chip / "name").read_text().strip()
            if kind in DISK_DRIVERS:
                continue
            current, critical = (
                int((chip / f"{sensor}_{x}").read_text()) for x in ("input", "crit")
            )
        except (OSError, ValueError):
            # The sensor is suspended or not connected.
            continue
        if 0 < critical <= current:
            label = chip / f"{sensor}_label"
            name = label.read_text().strip() if label.exists() else sensor
            yield f"{kind} {name}", f"{current // 1000} °C"


def read_bmc_faults(_before: HealthReport, _now: float) -> dict[str, str]:
    """Return the BMC's faulty sensors: temperatures, fans, voltages and power supplies."""
    if not BMC_DEVICE.exists() or not shutil.which(IPMITOOL_COMMAND[0]):
        return {}
    # ipmitool exits with status 1 when one sensor cannot be read, but still lists the others.
    result = run(IPMITOOL_COMMAND, check=False, timeout=IPMITOOL_TIMEOUT)
    if result.status and "|" not in result.stdout:
        raise CommandFailed(result.argv, result.status, result.stderr.strip())
    return dict(parse_bmc_faults(result.stdout))


def parse_bmc_faults(listed: str) -> Iterator[tuple[str, str]]:
    """The name and the reading of each sensor in ipmitool's list that reports a fault."""
    lines = ([column.strip() for column in line.split("|")] for line in listed.splitlines())
    rows = [columns for columns in lines if len(columns) == 5]
    uses = Counter(name for name, *_ in rows)
    for name, number, status, _, reading in rows:
        if CRITICAL_STATUS.fullmatch(status) or any(
            map(FAULT_STATES.fullmatch, reading.split(", "))
        ):
            # Some boards call the sensors of all power supplies "Status".
            yield name if uses[name] == 1 else f"{name} {number}", reading
