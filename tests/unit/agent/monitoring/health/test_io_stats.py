"""Requests of disks, packets of network cards, sensors, and what Pacemaker starts again."""

from __future__ import annotations

from pathlib import Path
from xml.etree.ElementTree import fromstring

import pytest

from agent.monitoring.health import fail_counts, io_stats, sensors
from agent.monitoring.health.model import HealthReport
from tests.places import DATA

MINUTES = range(0, 600, 60)
# As ipmitool prints it; the second power supply has no current.
LISTED = """CPU1 Temp        | 01h | ok  |  3.1 | 45 degrees C
CPU2 Temp        | 02h | ucr |  3.2 | 101 degrees C
FAN1             | 41h | ns  | 29.1 | No Reading
FAN2             | 42h | lnc | 29.2 | 600 RPM
Drive 4          | 64h | ok  |  4.4 | Drive Present, Drive Fault
PS1 Status       | C8h | ok  | 10.1 | Presence detected
PS2 Status       | C9h | ok  | 10.2 | Presence detected, Power Supply AC lost
"""


def write(root: Path, files: dict[str, object]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(f"{text}\n")


def requests(root: Path, done: int, milliseconds: int) -> None:
    rows = (f"8 0 {name} {done} 0 0 0 0 0 0 {milliseconds} 0 0 0" for name in ("sda", "sda1"))
    write(root, {"proc/diskstats": "\n".join(rows)})


@pytest.mark.parametrize(("each", "took", "wait"), [(60, 100, 100), (60, 99, 99), (10, 9000, 0)])
def test_how_long_a_disk_takes(each: int, took: int, wait: float, tmp_path: Path) -> None:
    (tmp_path / "sys/block/sda/device").mkdir(parents=True)
    seen, values = HealthReport(), []
    for number, now in enumerate(MINUTES):
        requests(tmp_path, 9 + number * each, 7 + number * each * took)
        seen = HealthReport(waits=io_stats.read_disk_latency(seen, now, tmp_path))
        values.append(seen.waits["sda"].value)
    assert values == [0] * 5 + [wait] * 5
    assert list(seen.waits) == ["sda"] and len(seen.waits["sda"].steps) == 6
    # Another disk has taken its place.
    requests(tmp_path, 1, 1)
    assert len(io_stats.read_disk_latency(seen, 600, tmp_path)["sda"].steps) == 1


def test_damaged_packets(tmp_path: Path) -> None:
    (tmp_path / "sys/class/net/eno1/device").mkdir(parents=True)
    (tmp_path / "sys/class/net/vmbr0").mkdir(parents=True)
    seen = HealthReport()
    for number, now in enumerate(MINUTES):
        counted = {"rx_errors": 1, "tx_errors": 0, "rx_packets": 19, "tx_packets": 80}
        folder = "sys/class/net/eno1/statistics/"
        write(tmp_path, {folder + name: 5 + number * each for name, each in counted.items()})
        seen = HealthReport(errors=io_stats.read_nic_error_rates(seen, now, tmp_path))
    assert {name: each.value for name, each in seen.errors.items()} == {"eno1": 0.01}


def test_chips_beyond_their_limit(tmp_path: Path) -> None:
    chip = "sys/class/hwmon/hwmon3/"
    write(
        tmp_path,
        {
            f"{chip}name": "coretemp",
            f"{chip}temp1_crit": 100000,
            f"{chip}temp1_input": 100000,
            f"{chip}temp1_label": "Package id 0",
            f"{chip}temp2_crit": 100000,
            f"{chip}temp2_input": 99000,
            f"{chip}temp3_crit": 0,
            f"{chip}temp3_input": 30000,
            f"{chip}temp4_crit": 100000,
        },
    )
    disk = "sys/class/hwmon/hwmon4/"
    write(tmp_path, {f"{disk}name": "drivetemp", f"{disk}temp1_crit": 1, f"{disk}temp1_input": 2})
    found = sensors.read_overheated_sensors(HealthReport(), 0, tmp_path)
    assert found == {"coretemp Package id 0": "100 °C"}


def test_what_the_management_controller_says() -> None:
    assert dict(sensors.parse_bmc_faults(LISTED)) == {
        "CPU2 Temp": "101 degrees C",
        "Drive 4": "Drive Present, Drive Fault",
        "PS2 Status": "Presence detected, Power Supply AC lost",
    }


def test_guests_that_fail_again_and_again() -> None:
    xml = (DATA / "pacemaker/crm_mon.xml").read_text()
    seen, found = HealthReport(), []
    # Pacemaker forgets a failure after ten minutes without another.
    for now, count in ((0, 3), (60, 4), (700, 0), (1900, 1), (3700, 1)):
        told = xml.replace('id="vm-web" orphan', f'id="vm-web" fail-count="{count}" orphan')
        seen = HealthReport(
            restarts=fail_counts.parse_fail_counts(fromstring(told), "node1", seen, now)
        )
        found.append(seen.restarts["vm-web"].since(now - 3600))
    assert found == [0, 1, 1, 2, 1]
    # One that cannot start at all has failed, which the list says already.
    assert fail_counts.parse_fail_counts(fromstring(xml), "node2", seen, 0) == {}


@pytest.mark.parametrize(
    ("reading", "reported"),
    [
        ("Redundancy Lost", True),
        ("Redundancy Degraded from Fully Redundant", True),
        ("Non-Redundant: Insufficient Resources", True),
        ("Presence detected, Predictive failure", True),
        ("AC lost", True),
        ("Config Error: Vendor Mismatch", True),
        ("Presence Detected, Uncorrectable ECC", True),
        ("Fully Redundant", False),
        ("Predictive Failure Deasserted", False),
        ("Limit Not Exceeded", False),
        ("Correctable memory error logging disabled", False),
        ("Heartbeat Lost", False),
        ("", False),
    ],
)
def test_discrete_sensors_of_any_entity(reading, reported):
    assert bool(dict(sensors.parse_bmc_faults(f"Unit | 02h | ok  | 21.1 | {reading}"))) == reported


def test_sensors_of_one_name_and_one_that_cannot_be_read(tmp_path, monkeypatch):
    rows = "".join(f"Status | 6{n}h | ok | 10.{n} | Failure detected\n" for n in (1, 2))
    monkeypatch.setattr(sensors, "BMC_DEVICE", tmp_path)
    monkeypatch.setattr(sensors, "IPMITOOL_COMMAND", ("sh", "-c", f"echo '{rows}'; exit 1"))
    assert list(sensors.read_bmc_faults(HealthReport(), 0)) == ["Status 61h", "Status 62h"]
