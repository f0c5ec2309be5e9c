"""Memory, network cards, clock, space, certificates and updates."""

from __future__ import annotations

import datetime
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.cluster.trust.authority import AUTHORITY_LIFETIME, CertificateAuthority
from agent.monitoring.health import certificates, clock, memory, nics, space, updates
from agent.monitoring.health.model import DAY, HealthReport, PendingUpdates
from agent.monitoring.overview.problems.health import _evaluate_updates, evaluate_health
from tests.unit.agent.monitoring.health.files import write

# chronyc 4.6.1, of a chronyd without a server, and of one with a clock that it takes for right.
LOST = "00000000,,0,0.000000000,0.000000000,0.000000000,0.000000000,0.000,0.000,0.000,1.0,1.0,0.0,"
GOOD = "7F7F0101,,10,1797816312.778,-0.060000000,0.000000000,0.000000000,0.0,0.0,0.0,0.0,0.0,0.0,"
# apt 3.0; nothing is lost for want of a lock.
APT = """Reading package lists...
Inst libssl3t64 [3.5.1-1] (3.5.1-1+deb13u1 Debian-Security:13/stable-security [amd64])
Inst binutils [2.44-2] (2.44-3 Debian:13.8/stable [amd64])
Conf libssl3t64 (3.5.1-1+deb13u1 Debian-Security:13/stable-security [amd64])
"""


def fill(root: Path, killed: int, corrected: int) -> None:
    for name, text in {
        "proc/meminfo": "MemTotal: 1000 kB\nMemAvailable: 50 kB\nHugePages_Total: 0\n",
        "proc/vmstat": f"nr_free_pages 12\noom_kill {killed}\n",
        "sys/devices/system/edac/mc/mc0/ce_count": f"{corrected}\n",
        "sys/devices/system/edac/mc/mc0/ue_count": "0\n",
        "sys/devices/system/edac/mc/mc1/ce_count": "1\n",
        "sys/devices/system/edac/mc/mc1/ue_count": "0\n",
    }.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def test_memory_and_who_was_killed_for_it(tmp_path: Path) -> None:
    seen = HealthReport()
    for now, killed, lately in ((0, 1, 1), (60, 3, 3), (DAY + 30, 3, 2), (3 * DAY, 3, 0)):
        fill(tmp_path, killed, 0)
        seen = HealthReport(memory=memory.read_memory(seen, now, tmp_path))
        assert seen.memory.killed.lately == lately
    assert (seen.memory.available, seen.memory.size) == (51200, 1024000)


def test_errors_of_memory_modules(tmp_path: Path) -> None:
    assert memory.read_ecc(HealthReport(), 0, tmp_path).corrected.total == 0
    fill(tmp_path, 0, 9)
    found = memory.read_ecc(HealthReport(), 0, tmp_path)
    assert (found.corrected.lately, found.lost.lately) == (10, 0)


def test_cards_that_have_a_use_and_no_link(tmp_path: Path) -> None:
    net = tmp_path / "sys/class/net"
    for name, above, hardware, carrier in (
        ("bond0", "vmbr0", False, "1"),
        ("eno1", "bond0", True, "1"),
        ("eno2", "bond0", True, "0"),
        ("eno3", "", True, "0"),
        ("vnet0", "vmbr0", False, "0"),
        ("vmbr0", "", False, "1"),
    ):
        (net / name).mkdir(parents=True, exist_ok=True)
        (net / name / "carrier").write_text(f"{carrier}\n")
        if hardware:
            (net / name / "device").mkdir()
        if above:
            (net / name / "master").symlink_to(f"../{above}")
    (uplink,) = nics.read_uplinks(HealthReport(), 0, tmp_path)
    assert (uplink.name, uplink.up, uplink.down) == ("bond0", ("eno1",), ("eno2",))


def test_the_clock_remembers_since_when_it_is_alone() -> None:
    lost = clock.parse_chrony_tracking(f"{LOST}Not synchronised\n", None, 100, 0)
    assert lost.lost == 100
    assert clock.parse_chrony_tracking(f"{LOST}Not synchronised\n", lost, 160, 0).lost == 100
    good = clock.parse_chrony_tracking(f"{GOOD}Normal\n", lost, 220, 0)
    assert (good.lost, good.offset) == (None, -0.06)


def test_a_clock_that_is_set_shows_until_chrony_has_compared_it() -> None:
    good = clock.parse_chrony_tracking(f"{GOOD}Normal", None, 100, 10)
    unnoticed = clock.parse_chrony_tracking(f"{GOOD}Normal", good, 440, 310)
    noticed = clock.parse_chrony_tracking(f"{LOST}Not synchronised", unnoticed, 480, 310)
    compared = clock.parse_chrony_tracking(
        f"{GOOD}Normal".replace("312.7", "412.7"), noticed, 520, 310
    )
    assert [each.moved for each in (good, unnoticed, noticed, compared)] == [0, 300, 300, 0]
    assert noticed.lost == 180


def levels(seen):
    return {each.name.removeprefix("node1/"): each.level for each in evaluate_health("node1", seen)}


def tracking(stratum, interval):
    return f"C0000201,192.0.2.1,{stratum},1000.0,0.0,0,0,0,0,0,0,0,{interval},Normal"


@pytest.mark.parametrize(
    ("line", "age", "reachable", "found"),
    [
        (tracking(3, 64), 599, False, {}),
        (tracking(3, 64), 600, False, {"clock": "warning"}),
        (tracking(3, 1024), 3600, False, {}),
        (tracking(3, 99999), 9000, False, {"clock": "danger"}),
        (tracking(3, 1024), 9000, True, {}),
        (tracking(11, 64), 30 * DAY, False, {"clock/server": "info"}),
    ],
)
def test_a_clock_whose_servers_are_gone(line, age, reachable, found):
    now = 1000 + age
    assert (
        levels(
            HealthReport(time=now, clock=clock.parse_chrony_tracking(line, None, now, 0, reachable))
        )
        == found
    )


def test_a_cluster_that_has_lost_its_time_servers():
    before = clock.parse_chrony_tracking(tracking(3, 64), None, 1000, 0)
    after = clock.parse_chrony_tracking(f"{GOOD}Normal", before, 2000, 0)
    assert after.lost is None and after.internal and after.had_server
    assert levels(HealthReport(clock=after.model_copy(update={"offset": 0}))) == {
        "clock/server": "warning"
    }


def test_only_the_selected_source_counts_as_reachable():
    other = "^,?,192.0.2.2,11,6,377,3,0.0,0.0,0.0\n"
    assert clock.is_source_reachable(f"{other}^,*,192.0.2.1,2,6,10,300,0.0,0.0,0.0\n")
    assert not clock.is_source_reachable(f"{other}^,*,192.0.2.1,2,6,0,900,0.0,0.0,0.0\n")


def test_a_container_at_its_limit_is_not_the_node_out_of_memory(tmp_path):
    seen, events = HealthReport(), tmp_path / "sys/fs/cgroup/lxc.payload.web/memory.events"

    def after(now, killed, ooms=None, kills=None):
        nonlocal seen
        fill(tmp_path, killed, 0)
        write(events.parent, {events.name: f"max 9\noom {ooms}\noom_kill {kills}"})
        if ooms is None:
            events.unlink()
        seen = HealthReport(memory=memory.read_memory(seen, now, tmp_path))
        return {name: level for name, level in levels(seen).items() if name != "memory"}

    limit = {"memory/limit/web": "warning"}
    assert after(0, 0, 0, 0) == {}
    assert after(60, 2, 2, 2) == limit
    # It was stopped, was started again, and reached the limit once more.
    assert after(120, 2) == after(180, 3, 1, 1) == limit
    assert after(2 * DAY, 3, 1, 1) == {}
    # The node itself kills a process of the container.
    assert after(3 * DAY, 4, 1, 2) == {"memory/killed": "danger"}


@pytest.mark.parametrize(
    ("changes", "unaggregated"),
    [
        ({}, ()),
        ({"eno2/bonding_slave/ad_aggregator_id": "2"}, ("eno2",)),
        ({"eno2/bonding_slave/ad_actor_oper_port_state": "13"}, ("eno2",)),
        ({"bond0/bonding/ad_partner_mac": "00:00:00:00:00:00"}, ("eno1", "eno2")),
        ({"eno2/bonding_slave/ad_aggregator_id": "2", "eno2/carrier": "0"}, ()),
        ({"eno2/bonding_slave/ad_aggregator_id": "N/A", "bond0/bonding/mode": "backup 1"}, ()),
    ],
)
def test_ports_outside_the_lacp_group(changes, unaggregated, tmp_path):
    net = tmp_path / "sys/class/net"
    write(net / "bond0/bonding", {"mode": "802.3ad 4", "ad_aggregator": "1"})
    for card in (net / "eno1", net / "eno2"):
        write(card, {"carrier": "1", "device/vendor": ""})
        write(card / "bonding_slave", {"ad_aggregator_id": "1", "ad_actor_oper_port_state": "61"})
        (card / "master").symlink_to("../bond0")
    write(net, changes)
    seen = HealthReport(uplinks=nics.read_uplinks(HealthReport(), 0, tmp_path))
    assert seen.uplinks[0].unaggregated == unaggregated
    assert levels(seen).get("uplink/bond0/lacp") == ("warning" if unaggregated else None)


def test_space_is_told_once_for_each_file_system(tmp_path: Path) -> None:
    places = (str(tmp_path), str(tmp_path.parent), str(tmp_path / "nothing"))
    (found,) = space.read_usage(HealthReport(), 0, places)
    assert found.path == str(tmp_path) and 0 < found.used < found.size


def test_certificates_that_are_there(tmp_path: Path) -> None:
    now = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)
    path = tmp_path / "authority.pem"
    path.write_text(CertificateAuthority.create("lab", now).text())
    (tmp_path / "empty").touch()
    (found,) = certificates.read_expiry_dates((tmp_path / "empty", path, tmp_path / "none"))
    assert found.path == str(path)
    assert found.ends == (now + AUTHORITY_LIFETIME).timestamp()


def test_updates_wait_since_the_first_was_seen() -> None:
    kernels = ["6.12.60+deb13-amd64", "6.12.43+deb13-amd64"]
    first = updates.build_pending_updates(APT, kernels, kernels[1], PendingUpdates(), 100)
    assert first == PendingUpdates(security=("libssl3t64",), since=100, kernel=kernels[0])
    assert updates.build_pending_updates(APT, kernels, kernels[0], first, 900) == PendingUpdates(
        security=("libssl3t64",), since=100
    )
    assert updates.build_pending_updates("", [], kernels[0], first, 900) == PendingUpdates()


def test_a_kernel_without_zfs_waits_for_a_release_and_not_for_a_reboot(tmp_path, monkeypatch):
    running, newer = "6.12.117+deb13-amd64", "6.12.122+deb13-amd64"
    names = [f"boot/{file}-{x}" for file in ("vmlinuz", "initrd.img") for x in (running, newer)]
    for name in (*names, f"usr/lib/modules/{running}/updates/slipway/zfs.ko.xz"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("content")
    monkeypatch.setattr(updates, "ROOT", tmp_path)
    monkeypatch.setattr(updates, "SIMULATE_UPGRADE_COMMAND", ("true",))
    monkeypatch.setattr(updates.os, "uname", lambda: SimpleNamespace(release=running))
    found = updates.read_pending_updates(HealthReport(), 100)
    assert found == PendingUpdates(security=(f"linux-image-{newer}",), since=100)
    ((_, level, what, todo),) = _evaluate_updates(HealthReport(time=100, updates=found))
    assert level == "warning" and newer in what and "slipway upgrade start" in todo
