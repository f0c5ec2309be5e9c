"""Disks as smartctl 7.4 describes them."""

from __future__ import annotations

import json
from typing import Any

import pytest

from agent.health import disks
from agent.health.disks import devices, parse
from agent.health.model import DAY, Count, Disk, Health
from tests.places import DATA

ATA = {
    "model_name": "Round 4T",
    "serial_number": "A1",
    "smart_status": {"passed": True},
    "ata_smart_attributes": {
        "table": [
            {"id": 5, "name": "Reallocated_Sector_Ct", "raw": {"value": 8}},
            {"id": 187, "name": "Reported_Uncorrect", "raw": {"value": 0}},
            {"id": 197, "name": "Current_Pending_Sector", "raw": {"value": 2}},
        ]
    },
    "ata_device_statistics": {
        "pages": [
            {"number": 1, "table": [{"name": "Lifetime Power-On Resets", "value": 30}]},
            {"number": 7, "table": [{"name": "Percentage Used Endurance Indicator", "value": 81}]},
        ]
    },
}


def recorded(name: str) -> dict[str, Any]:
    found: dict[str, Any] = json.loads((DATA / f"smartctl/{name}.json").read_text())
    return found


def damaged(told: dict[str, Any], sectors: int) -> dict[str, Any]:
    table = [{"id": 5, "raw": {"value": sectors}}]
    return told | {"ata_smart_attributes": {"table": table}}


@pytest.mark.parametrize(
    ("name", "disk"),
    [
        ("healthy", Disk(path="a", model="EXAMPLE HDD 4TB", serial="EXAMPLE1", celsius=31)),
        (
            "failing",
            Disk(
                path="a",
                model="EXAMPLE HDD 4TB",
                serial="EXAMPLE2",
                failing=True,
                celsius=38,
                pending=16,
                # Reallocated sectors, and errors that it has reported.
                damaged=Count(total=3928 + 11),
            ),
        ),
        ("worn", Disk(path="a", model="EXAMPLE NVME 1TB", serial="EXAMPLE3", wear=85, celsius=41)),
    ],
)
def test_what_smartctl_prints(name: str, disk: Disk) -> None:
    assert parse(recorded(name), "a", None, 0) == disk


def test_an_ssd_says_how_worn_it_is_in_its_statistics() -> None:
    ata = parse(ATA, "/dev/sda", None, 0)
    assert ata and (ata.wear, ata.pending, ata.damaged.total, ata.celsius) == (81, 2, 8, None)


def test_only_new_damage_is_news_and_for_a_day() -> None:
    first = parse(damaged(ATA, 8), "/dev/sda", None, 0)
    assert first and first.damaged.lately == 0
    worse = parse(damaged(ATA, 11), "/dev/sda", first, 100)
    assert worse and worse.damaged.lately == 3
    later = parse(damaged(ATA, 11), "/dev/sda", worse, 200 + DAY)
    assert later and later.damaged.lately == 0
    other = parse(damaged(ATA, 90) | {"serial_number": "A2"}, "/dev/sda", worse, 200)
    assert other and other.damaged.lately == 0


@pytest.mark.parametrize("before", [None, Disk(path="/dev/sda", wear=3)])
def test_a_disk_that_sleeps_is_as_it_was(before: Disk | None) -> None:
    assert parse(recorded("sleeping"), "/dev/sda", before, 0) is before


def test_disks_behind_a_controller_are_told_apart() -> None:
    rows = [{"name": "/dev/bus/0", "type": f"megaraid,{number}"} for number in (0, 1)]
    assert list(devices({"devices": rows})) == [
        ("/dev/bus/0", "megaraid,0"),
        ("/dev/bus/0", "megaraid,1"),
    ]
    assert list(devices({"smartctl": {"exit_status": 0}})) == []


def test_many_disks_take_turns(monkeypatch: pytest.MonkeyPatch) -> None:
    there, asked = dict.fromkeys("abcdef", "healthy"), []

    def smartctl(*words: str) -> dict[str, Any]:
        if words == ("--scan",):
            return {"devices": [{"name": name, "type": "sat"} for name in there]}
        asked.append(words[-1])
        return recorded(there[words[-1]])

    monkeypatch.setattr(disks, "_ask", smartctl)
    smart = disks.Smart()
    seen = Health(disks=smart.read(Health(), 0))
    assert asked == [*"abcd"]
    seen = Health(disks=smart.read(seen, 0))
    assert asked == [disk.path for disk in seen.disks] == [*"abcdef"]
    there["b"] = "failing"
    del there["a"]
    found = {disk.path: disk.failing for disk in smart.read(seen, disks.SCAN_SECONDS)}
    assert found == {"b": True, "c": False, "d": False, "e": False, "f": False}
