"""Disks as they see themselves: SMART, with smartctl."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from agent.core.command import run
from agent.health.model import Count, Disk, Health

SECONDS = 60
AT_ONCE, SCAN_SECONDS = 4, 600
LOOK = ("--info", "--health", "--attributes", "--log=ssd", "--nocheck=standby")
# Attributes of ATA disks. Their makers agree on these three.
REALLOCATED, PENDING = 5, 197
REPORTED = 187
WORN = "Percentage Used Endurance Indicator"


@dataclass
class Smart:
    """Asks a few disks each time, in turn: a node with many pays no more than one with few."""

    _scanned: float = float("-inf")
    _all: tuple[str, ...] = ()
    _waiting: list[str] = field(default_factory=list)

    def read(self, before: Health, now: float) -> tuple[Disk, ...]:
        """All disks that tell something. One that sleeps is not woken: it is as it was."""
        if abs(now - self._scanned) >= SCAN_SECONDS:
            found = devices(_ask("--scan"))
            self._all = tuple(f"{path} {kind}" if "," in kind else path for path, kind in found)
            self._scanned = now
        self._waiting = self._waiting or list(self._all)
        known: dict[str, Disk | None] = {disk.path: disk for disk in before.disks}
        turn, self._waiting = self._waiting[:AT_ONCE], self._waiting[AT_ONCE:]
        for name in turn:
            path, _, kind = name.partition(" ")
            device = ("--device", kind) if kind else ()
            known[name] = parse(_ask(*LOOK, *device, path), name, known.get(name), now)
        return tuple(filter(None, map(known.get, self._all)))


def devices(scan: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Paths and kinds. Of disks behind a controller of RAID the kind says which one is meant."""
    for device in scan.get("devices", ()):
        yield device["name"], device["type"]


def parse(told: dict[str, Any], path: str, before: Disk | None, now: float) -> Disk | None:
    """From smartctl's answer; what was known before when it says nothing."""
    if "smart_status" not in told:
        return before
    serial = told.get("serial_number", "")
    log = told.get("nvme_smart_health_information_log", {})
    table = told.get("ata_smart_attributes", {}).get("table", ())
    raw = {row["id"]: row["raw"]["value"] for row in table}
    # The upper bytes are for the maker.
    damaged = (
        log.get("media_errors", 0)
        + (raw.get(REALLOCATED, 0) & 0xFFFFFFFF)
        + (raw.get(REPORTED, 0) & 0xFFFF)
        + told.get("scsi_grown_defect_list", 0)
    )
    # What has happened to a disk before it was first seen is no news.
    known = before.damaged if before and before.serial == serial else Count(total=damaged)
    return Disk(
        path=path,
        model=told.get("model_name") or told.get("scsi_model_name", ""),
        serial=serial,
        failing=not told["smart_status"].get("passed", True),
        wear=_wear(told),
        celsius=told.get("temperature", {}).get("current"),
        pending=raw.get(PENDING, 0) & 0xFFFFFFFF,
        damaged=known.at(damaged, now),
    )


def _wear(told: dict[str, Any]) -> int | None:
    """Where nobody says it, None."""
    pages = told.get("ata_device_statistics", {}).get("pages", ())
    said = [
        told.get("nvme_smart_health_information_log", {}).get("percentage_used"),
        told.get("scsi_percentage_used_endurance_indicator"),
        *(row.get("value") for page in pages for row in page["table"] if row["name"] == WORN),
    ]
    return next((int(value) for value in said if value is not None), None)


def _ask(*words: str) -> dict[str, Any]:
    # Its status is a set of flags, of which most are findings.
    answer = run(["smartctl", "--json", *words], check=False, timeout=SECONDS).stdout
    told: dict[str, Any] = json.loads(answer or "{}")
    return told
