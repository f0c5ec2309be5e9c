"""Ceph's health checks become problems with a remedy."""

from __future__ import annotations

import pytest

from agent.commands.ceph import format_status
from agent.storage.ceph import health
from agent.storage.ceph.model import EXTERNAL_MONITOR, CephPool, CephStatus
from tests.unit.agent.storage.ceph.samples import make_monitors, make_osd

OSDS = [make_osd(0, "a"), make_osd(1, "b"), make_osd(2, "c", is_up=False, has_run=True)]


def translate(codes, monitors=make_monitors("ab", "c"), held=(), severity="HEALTH_WARN"):
    checks = {code: {"severity": severity, "summary": {"message": "text"}} for code in codes}
    return {each.name: each for each in health.translate_checks(checks, OSDS, monitors, held)}


def test_a_dead_node_is_reported_once_with_its_disks():
    (found,) = translate(["OSD_DOWN", "OSD_HOST_DOWN"]).values()
    assert (found.level, found.what) == ("warning", "Ceph: text: osd.2 on c")
    assert "slipway disk replace" in found.todo


def test_only_the_node_in_maintenance_is_expected_to_be_down():
    codes = ["OSD_DOWN", "MON_DOWN", "PG_DEGRADED", "OSD_FLAGS"]
    assert health.rate_problems(translate(codes, held=["c"]).values()) == "ok"
    assert health.rate_problems(translate(codes, held=["a"]).values()) == "warning"
    assert health.rate_problems(translate(["PG_AVAILABILITY"], held=["c"]).values()) == "critical"


def test_an_unknown_check_keeps_its_severity():
    found = translate(["NEW_CHECK"], severity="HEALTH_ERR")["NEW_CHECK"]
    assert found.level == "critical" and "ceph health detail" in found.todo


def test_the_third_monitor_has_its_own_remedy():
    found = translate(["MON_DOWN"], make_monitors("ab", [EXTERNAL_MONITOR]))
    assert "monitor-script" in found["MON_DOWN"].todo


def test_a_dead_disk_is_still_reported_after_ceph_has_recovered():
    dead = OSDS[2].model_copy(update={"is_in": False})
    assert [each.name for each in health.list_failed_disks([*OSDS, dead])] == ["OSD_OUT/osd.2"]
    assert not list(health.list_failed_disks([dead.model_copy(update={"is_retiring": True})]))


def test_the_status_as_text():
    status = CephStatus(
        state="ready",
        health="warning",
        monitors=make_monitors("ab", "c"),
        disks=OSDS,
        blocked=["c"],
        problems=translate(["OSD_DOWN"]).values(),
    )
    lines = [" ".join(line.split()) for line in format_status(status).splitlines()]
    assert {"monitors: a, b, c (down)", "blocked: c", "osd.2 c - down 10.0 GiB 100.0 GiB - -"} < {
        *lines
    }
    assert "slipway ceph init" in format_status(CephStatus())


@pytest.mark.parametrize(
    ("pool_class", "gib", "names"),
    [
        ("", 4, ["CLASSES_MIXED"]),
        ("ssd", 4, ["CLASS_UNUSED/hdd"]),
        ("ssd", 1, ["OSD_MEMORY/a", "CLASS_UNUSED/hdd"]),
    ],
)
def test_mixed_classes_and_too_little_ram_are_reported(pool_class, gib, names):
    osds = [make_osd(number, x, device_class="ssd") for number, x in enumerate("abc")]
    osds.append(make_osd(3, "a", device_class="hdd", memory_bytes=gib << 30))
    pools = [CephPool(name="pool", storage="cluster", device_class=pool_class)]
    assert [each.name for each in health.list_risks(osds, pools, 3)] == names
