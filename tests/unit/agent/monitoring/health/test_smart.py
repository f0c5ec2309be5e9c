"""Disks as smartctl 7.4 describes them."""

from __future__ import annotations

import json
from typing import Any

import pytest

from agent.core.errors import CommandTimeout
from agent.monitoring.health import smart as health_smart
from agent.monitoring.health.collector import HealthCheck, HealthCollector
from agent.monitoring.health.model import DAY, DailyCounter, DiskHealth, HealthReport
from agent.monitoring.health.smart import parse_scan, parse_smart_report
from agent.monitoring.overview.problems.health import evaluate_health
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
        ("healthy", DiskHealth(path="a", model="EXAMPLE HDD 4TB", serial="EXAMPLE1", celsius=31)),
        (
            "failing",
            DiskHealth(
                path="a",
                model="EXAMPLE HDD 4TB",
                serial="EXAMPLE2",
                failing=True,
                celsius=38,
                pending=16,
                # Reallocated sectors, and errors that it has reported.
                damaged=DailyCounter(total=3928 + 11),
            ),
        ),
        (
            "worn",
            DiskHealth(
                path="a",
                model="EXAMPLE NVME 1TB",
                serial="EXAMPLE3",
                wear=85,
                celsius=41,
                hot_at=85,
            ),
        ),
    ],
)
def test_what_smartctl_prints(name: str, disk: DiskHealth) -> None:
    assert parse_smart_report(recorded(name), "a", None, 0) == disk


def test_an_ssd_says_how_worn_it_is_in_its_statistics() -> None:
    ata = parse_smart_report(ATA, "/dev/sda", None, 0)
    assert ata and (ata.wear, ata.pending, ata.damaged.total, ata.celsius) == (81, 2, 8, None)


def test_only_new_damage_is_news_and_for_a_day() -> None:
    first = parse_smart_report(damaged(ATA, 8), "/dev/sda", None, 0)
    assert first and first.damaged.lately == 0
    worse = parse_smart_report(damaged(ATA, 11), "/dev/sda", first, 100)
    assert worse and worse.damaged.lately == 3
    later = parse_smart_report(damaged(ATA, 11), "/dev/sda", worse, 200 + DAY)
    assert later and later.damaged.lately == 0
    other = parse_smart_report(damaged(ATA, 90) | {"serial_number": "A2"}, "/dev/sda", worse, 200)
    assert other and other.damaged.lately == 0


@pytest.mark.parametrize("before", [None, DiskHealth(path="/dev/sda", wear=3)])
def test_a_disk_that_sleeps_is_as_it_was(before: DiskHealth | None) -> None:
    assert parse_smart_report(recorded("sleeping"), "/dev/sda", before, 0) is before


def test_disks_behind_a_controller_are_told_apart() -> None:
    rows = [{"name": "/dev/bus/0", "type": f"megaraid,{number}"} for number in (0, 1)]
    assert list(parse_scan({"devices": rows})) == [
        ("/dev/bus/0", "megaraid,0"),
        ("/dev/bus/0", "megaraid,1"),
    ]
    assert list(parse_scan({"smartctl": {"exit_status": 0}})) == []


def test_many_disks_take_turns(monkeypatch: pytest.MonkeyPatch) -> None:
    there, asked = dict.fromkeys("abcdef", "healthy"), []

    def smartctl(*words: str) -> dict[str, Any]:
        if words == ("--scan",):
            return {"devices": [{"name": name, "type": "sat"} for name in there]}
        asked.append(words[-1])
        return recorded(there[words[-1]])

    monkeypatch.setattr(health_smart, "_run_smartctl", smartctl)
    smart = health_smart.SmartPoller()
    seen = HealthReport(disks=smart.read(HealthReport(), 0))
    assert asked == [*"abcd"]
    seen = HealthReport(disks=smart.read(seen, 0))
    assert asked == [disk.path for disk in seen.disks] == [*"abcdef"]
    there["b"] = "failing"
    del there["a"]
    found = {disk.path: disk.failing for disk in smart.read(seen, health_smart.SCAN_SECONDS)}
    assert found == {"b": True, "c": False, "d": False, "e": False, "f": False}


def problems_after(*answers):
    """The problems of a disk after these answers of smartctl, as {name: level}."""
    disk = None
    for now, answer in enumerate(answers):
        disk = parse_smart_report(
            {"serial_number": "A", "smart_status": {}} | answer, "/dev/sda", disk, now
        )
    found = evaluate_health("node1", HealthReport(disks=(disk,)))
    return {each.name.removeprefix("node1/disk/"): each.level for each in found}


def attribute(number, name, value=100, raw=0, flags=0x32, printed=None):
    row = {"id": number, "name": name, "value": value, "flags": {"value": flags}}
    raws = {"value": raw, "string": printed or str(raw)}
    return {"rotation_rate": 0, "ata_smart_attributes": {"table": [row | {"raw": raws}]}}


@pytest.mark.parametrize(
    ("answer", "wear"),
    [
        (attribute(177, "Wear_Leveling_Count", 7, 1118), 93),
        (attribute(233, "Media_Wearout_Indicator", 1), 99),
        (attribute(202, "Percent_Lifetime_Remain", 0, 100), 100),
        (attribute(202, "Percent_Lifetime_Used", 15, 85), 85),
        (attribute(231, "SSD_Life_Left", 10), 90),
        (attribute(231, "SSD_Life_Left", 2, 98, flags=0), 2),
        (attribute(169, "Remaining_Lifetime_Perc", 100, 12, flags=0), 88),
        (attribute(233, "Media_Wearout_Indicator", 0, 5123), None),
        (attribute(230, "Media_Wearout_Indicator", 1), None),
        (attribute(173, "Wear_Leveling_Count", 187), None),
        (attribute(177, "Wear_Range_Delta", 1), None),
        (attribute(241, "Lifetime_Writes_GiB", 0), None),
        (attribute(177, "Wear_Leveling_Count", 7) | {"rotation_rate": 7200}, None),
        ({"ata_device_statistics": {"pages": [{"number": 7}]}}, None),
    ],
)
def test_wear_from_attributes(answer, wear):
    assert parse_smart_report({"smart_status": {}} | answer, "/dev/sda", None, 0).wear == wear


@pytest.mark.parametrize(
    ("number", "name", "level"),
    [
        (197, "Current_Pending_Sector", "warning"),
        (197, "Current_Pending_ECC_Cnt", None),
        (197, "Not_In_Use", None),
        (197, "Total_Unc_Read_Failures", "danger"),
        (5, "Retired_Block_Count", "danger"),
        (5, "Retried_Blk_Ct", None),
        (187, "Unknown_JMF_Attribute", None),
    ],
)
def test_the_name_of_an_attribute_decides_its_meaning(number, name, level):
    found = problems_after(attribute(number, name), attribute(number, name, raw=1))
    assert found.get("A") == level


def test_vendor_bytes_and_a_missing_table_are_no_damage():
    eight = attribute(5, "Reallocated_Sector_Ct", raw=8)
    more = attribute(5, "Reallocated_Sector_Ct", raw=8 + (3 << 16), printed="8 (0 3)")
    assert problems_after(eight, {}, more) == {}


@pytest.mark.parametrize("kind", ["read", "write", "verify"])
def test_uncorrected_errors_of_a_sas_disk(kind):
    def errors(count):
        return {"scsi_error_counter_log": {kind: {"total_uncorrected_errors": count}}}

    assert "--log=error" in health_smart.SMARTCTL_OPTIONS
    assert problems_after({}, errors(5), {}, errors(5)) == {}
    assert problems_after(errors(5), errors(6)) == {"A": "danger"}


def nvme(celsius, bits=0):
    return {
        "smart_status": {"passed": not bits, "nvme": {"value": bits}},
        "temperature": {"current": celsius},
        "nvme_smart_health_information_log": {"critical_warning": bits},
    }


@pytest.mark.parametrize(
    ("answer", "found"),
    [
        (nvme(64), {}),
        (nvme(85), {"A/heat": "warning"}),
        (nvme(72, 0x02), {"A/heat": "warning"}),
        (nvme(72, 0x06), {"A": "danger", "A/heat": "warning"}),
        (nvme(40, 0x01), {"A": "danger"}),
        ({"rotation_rate": 0, "temperature": {"current": 64}}, {}),
        ({"rotation_rate": 7200, "temperature": {"current": 64}}, {"A/heat": "warning"}),
        (
            {"smart_status": {"passed": False, "scsi": {"asc": 11, "ascq": 1}}},
            {"A/heat": "warning"},
        ),
        ({"smart_status": {"passed": False, "scsi": {"asc": 93, "ascq": 0}}}, {"A": "danger"}),
        ({"scsi_pending_defects": {"count": 2}}, {"A": "warning"}),
    ],
)
def test_heat_is_not_a_failure(answer, found):
    assert problems_after(answer) == found


@pytest.mark.parametrize("error", [CommandTimeout(("smartctl",), 60), TypeError("odd")])
def test_a_disk_that_cannot_be_checked_hides_no_other(error, monkeypatch):
    def smartctl(*words):
        if words == ("--scan",):
            return {"devices": [{"name": name, "type": "sat"} for name in "abcdef"]}
        if words[-1] == "a":
            raise error
        return recorded("failing")

    monkeypatch.setattr(health_smart, "_run_smartctl", smartctl)
    watcher = HealthCollector(looks={"disks": HealthCheck(health_smart.SmartPoller().read)})
    for now in (1, 2):
        assert "the disk a cannot be checked" in watcher.look(now).failed["disks"]
    assert [disk.path for disk in watcher.seen.disks] == [*"bcdef"]
