"""SMART data of the disks, from smartctl."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from agent.core.process import run
from agent.monitoring.health import smart_attributes
from agent.monitoring.health.isolation import collect_failures, isolate_failure, report_failures
from agent.monitoring.health.model import (
    HOT_HDD,
    HOT_NVME,
    HOT_SSD,
    DailyCounter,
    DiskHealth,
    HealthReport,
)

SMARTCTL_TIMEOUT = 60
DISKS_PER_ROUND, SCAN_SECONDS = 4, 600
SMARTCTL_OPTIONS = (
    "--info",
    "--health",
    "--attributes",
    "--log=ssd",
    "--log=error",
    "--nocheck=standby",
)
ENDURANCE_STATISTIC = "Percentage Used Endurance Indicator"
NVME_LOG = "nvme_smart_health_information_log"
# smartctl fails a disk's health for these as well: a bit of NVMe's critical warning, and SCSI's
# sense code for "specified temperature exceeded".
NVME_TEMPERATURE, SCSI_TEMPERATURE = 0x02, (0x0B, 0x01)


@dataclass
class SmartPoller:
    """Polls a few disks per round, in turn, so that the cost is independent of their number."""

    _scanned: float = float("-inf")
    _all: tuple[str, ...] = ()
    _waiting: list[str] = field(default_factory=list)
    # A disk's failure is reported until its next turn.
    _failures: dict[str, list[str]] = field(default_factory=dict)

    def read(self, before: HealthReport, now: float) -> tuple[DiskHealth, ...]:
        """Return all disks with SMART data. A disk in standby is not woken and keeps its state."""
        if abs(now - self._scanned) >= SCAN_SECONDS:
            with isolate_failure("the list of disks"):
                scanned = parse_scan(_run_smartctl("--scan"))
                self._all = tuple(
                    f"{path} {kind}" if "," in kind else path for path, kind in scanned
                )
                self._scanned = now
        self._waiting = self._waiting or list(self._all)
        known: dict[str, DiskHealth | None] = {disk.path: disk for disk in before.disks}
        turn, self._waiting = self._waiting[:DISKS_PER_ROUND], self._waiting[DISKS_PER_ROUND:]
        for name in turn:
            path, _, kind = name.partition(" ")
            device = ("--device", kind) if kind else ()
            with collect_failures() as self._failures[name], isolate_failure(f"the disk {name}"):
                known[name] = parse_smart_report(
                    _run_smartctl(*SMARTCTL_OPTIONS, *device, path), name, known.get(name), now
                )
        for name in self._all:
            report_failures(self._failures.get(name, ()))
        return tuple(filter(None, map(known.get, self._all)))


def parse_scan(scan: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield each device's path and type. Behind a RAID controller, the type selects the disk."""
    for device in scan.get("devices", ()):
        yield device["name"], device["type"]


def parse_smart_report(
    document: dict[str, Any], path: str, before: DiskHealth | None, now: float
) -> DiskHealth | None:
    """Parse smartctl's JSON output `document`. Returns `before` if it has no SMART status."""
    if "smart_status" not in document:
        return before
    serial = document.get("serial_number", "")
    previous = before if before and before.serial == serial else None
    failing, overheated = _read_status(document)
    return DiskHealth(
        path=path,
        model=document.get("model_name") or document.get("scsi_model_name", ""),
        serial=serial,
        failing=failing,
        wear=_wear(document),
        celsius=document.get("temperature", {}).get("current"),
        pending=smart_attributes.count_pending(_table(document))
        + document.get("scsi_pending_defects", {}).get("count", 0),
        damaged=_count(previous.damaged if previous else None, _damaged(document), now)
        or DailyCounter(),
        uncorrected=_count(previous.uncorrected if previous else None, _uncorrected(document), now),
        overheated=overheated,
        hot_at=HOT_NVME if NVME_LOG in document else HOT_SSD if _is_ssd(document) else HOT_HDD,
    )


def _read_status(report: dict[str, Any]) -> tuple[bool, bool]:
    """Return whether the disk reports that it is failing, and whether it reports overheating."""
    status = report["smart_status"]
    bits = status.get("nvme", {}).get("value") or report.get(NVME_LOG, {}).get("critical_warning")
    if bits:
        return bool(bits & ~NVME_TEMPERATURE), bool(bits & NVME_TEMPERATURE)
    sense = status.get("scsi", {})
    if (sense.get("asc"), sense.get("ascq")) == SCSI_TEMPERATURE:
        return False, True
    return not status.get("passed", True), False


def _count(before: DailyCounter | None, total: int | None, now: float) -> DailyCounter | None:
    """Update a counter, whose first reading is the baseline. An unreadable one keeps its value."""
    if total is None:
        return before and before.at(before.total, now)
    return (before or DailyCounter(total=total)).at(total, now)


def _damaged(report: dict[str, Any]) -> int | None:
    counts = [
        report.get(NVME_LOG, {}).get("media_errors"),
        report.get("scsi_grown_defect_list"),
        smart_attributes.count_bad_sectors(_table(report)) if _table(report) else None,
    ]
    return next((int(count) for count in counts if count is not None), None)


def _uncorrected(report: dict[str, Any]) -> int | None:
    kinds = report.get("scsi_error_counter_log", {}).values()
    return sum(kind.get("total_uncorrected_errors", 0) for kind in kinds) if kinds else None


def _wear(report: dict[str, Any]) -> int | None:
    """The percentage of its endurance that is used; None when the disk does not report it."""
    pages = report.get("ata_device_statistics", {}).get("pages", ())
    rows = (row for page in pages for row in page.get("table", ()))
    candidates = [
        report.get(NVME_LOG, {}).get("percentage_used"),
        report.get("scsi_percentage_used_endurance_indicator"),
        *(row.get("value") for row in rows if row.get("name") == ENDURANCE_STATISTIC),
        None if report.get("rotation_rate") else smart_attributes.estimate_wear(_table(report)),
    ]
    return next((int(value) for value in candidates if value is not None), None)


def _table(report: dict[str, Any]) -> Sequence[smart_attributes.SmartAttribute]:
    table: Sequence[smart_attributes.SmartAttribute] = report.get("ata_smart_attributes", {}).get(
        "table", ()
    )
    return table


def _is_ssd(report: dict[str, Any]) -> bool:
    return report.get("rotation_rate") == 0


def _run_smartctl(*arguments: str) -> dict[str, Any]:
    # smartctl's exit status is a bit mask, and most bits are findings rather than errors.
    output = run(["smartctl", "--json", *arguments], check=False, timeout=SMARTCTL_TIMEOUT).stdout
    report: dict[str, Any] = json.loads(output or "{}")
    return report
