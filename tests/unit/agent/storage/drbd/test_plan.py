"""No decision lets two hosts write apart, or lets an old copy serve."""

from itertools import product

import pytest

from agent.core.errors import SlipwayError
from agent.storage.drbd import availability
from agent.storage.drbd.creation import plan_mirror
from agent.storage.drbd.health import assess_copy
from agent.storage.drbd.plan import Peer, explain_unsafe_promotion, judge, list_steps
from agent.storage.drbd.state import parse_state
from agent.storage.management.sharing import check_shared_groups, check_storages_can_leave
from agent.storage.model import keeps_connection
from tests.unit.agent.storage.drbd.samples import (
    AHEAD,
    ALONE,
    BLANK,
    BOTH,
    CRASHED,
    CUT_OFF,
    FROZEN,
    NO_DISK,
    OUTDATED,
    TARGET,
    change,
    list_sides,
    make_mirror,
)

GONE, UNKNOWN, SILENT = Peer("gone"), Peer("unknown"), Peer("online")
STATES = (FROZEN, ALONE, AHEAD, CRASHED, OUTDATED, CUT_OFF, BLANK, NO_DISK)
PROC = """version: 8.4.11 (api:1/proto:86-101)

100: cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   s-----
    ns:0 nr:0 dw:0 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:8
101: cs:SyncTarget ro:Secondary/Primary ds:Inconsistent/UpToDate C r-----
    ns:0 nr:0 dw:0 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:2048
\t[>...................] sync'ed:  5.3% (970/1020)M
\tfinish: 1:02:03 speed: 10,240 (10,240) want: 102,400 K/sec
102: cs:Unconfigured
"""


def online(state):
    return Peer("online", state)


def steps(own, peer, *, is_first=True, has_new_disk=False):
    return list(list_steps(own, peer, is_first=is_first, has_new_disk=has_new_disk))


def test_each_device_has_its_own_lines():
    assert parse_state(PROC, 100) == change(FROZEN, connection="StandAlone", out_of_sync_bytes=8192)
    progress = {"percent": 5.3, "seconds_left": 3723, "out_of_sync_bytes": 2 << 20}
    assert parse_state(PROC, 101) == change(TARGET, **progress)
    assert parse_state(PROC, 102) == parse_state(PROC, 10) == NO_DISK


def test_a_copy_that_may_be_old_is_never_promoted():
    peers = (GONE, UNKNOWN, SILENT, *map(online, STATES))
    for own, peer in product((CRASHED, OUTDATED, CUT_OFF, BLANK, TARGET, NO_DISK), peers):
        assert not {"promote", "initialize"} & {*steps(own, peer)}, (own, peer)


@pytest.mark.parametrize("old, empty", product((CRASHED, OUTDATED, CUT_OFF), (BLANK, NO_DISK)))
def test_it_never_meets_a_host_without_data(old, empty):
    assert "connect" not in steps(old, online(empty)) + steps(empty, online(old)) + steps(old, GONE)


@pytest.mark.parametrize(
    "own, peer, wanted",
    [
        (AHEAD, GONE, ["connect", "promote"]),
        (AHEAD, online(CRASHED), ["connect", "promote"]),
        (AHEAD, UNKNOWN, ["connect"]),
        (AHEAD, SILENT, ["connect"]),
        (AHEAD, online(AHEAD), ["connect"]),
        (AHEAD, online(change(ALONE, overrules=True)), ["discard"]),
        (ALONE, online(change(ALONE, overrules=True)), ["demote"]),
        (CRASHED, online(CRASHED), ["connect"]),
        (BLANK, online(ALONE), ["connect"]),
        (change(BLANK, connection="Connected"), online(BLANK), ["initialize"]),
        (change(BLANK, connection="Connected"), online(change(BLANK, is_blank=False)), []),
        (change(BOTH, is_primary=False), online(BOTH), ["promote"]),
        (change(BOTH, is_primary=False), online(change(BOTH, overrules=True)), []),
        (AHEAD, online(change(CRASHED, overrules=True)), []),
        (change(CRASHED, overrules=True), online(AHEAD), ["connect", "force"]),
        (AHEAD, Peer("gone", ALONE), ["connect"]),
        (FROZEN, online(ALONE), []),
        (change(FROZEN, frozen_seconds=61), online(ALONE), ["reset"]),
        (change(FROZEN, frozen_seconds=61), online(BOTH), []),
        (change(FROZEN, frozen_seconds=61), online(FROZEN), []),
    ],
)
def test_the_next_steps(own, peer, wanted):
    assert steps(own, peer) == wanted


def test_the_only_current_disk_is_not_detached_for_a_new_one():
    assert [steps(x, GONE, has_new_disk=True) for x in (BOTH, ALONE)] == [["detach"], []]


@pytest.mark.parametrize(
    "peer, with_priority, without",
    [
        (GONE, "continue", "continue"),
        (UNKNOWN, "wait", "wait"),
        (SILENT, "fence", "wait"),
        (online(FROZEN), "fence", "wait"),
        (online(change(FROZEN, disk="Diskless")), "continue", "continue"),
        (online(CRASHED), "continue", "continue"),
        (online(ALONE), "wait", "wait"),
        (online(AHEAD), "wait", "wait"),
    ],
)
def test_who_continues_after_a_disconnection(peer, with_priority, without):
    verdicts = [judge(FROZEN, peer, has_priority=x, waited=20) for x in (True, False)]
    assert verdicts == [with_priority, without]
    assert judge(FROZEN, peer, has_priority=True, waited=5) == "wait"
    for own in (BOTH, CRASHED, CUT_OFF, change(FROZEN, disk="Inconsistent")):
        assert judge(own, peer, has_priority=True, waited=20) == "withdraw"


def test_a_loss_is_accepted_only_if_no_better_copy_is_at_hand():
    allowed = ((CRASHED, GONE), (OUTDATED, online(NO_DISK)), (ALONE, online(ALONE)))
    refused = ((CRASHED, SILENT), (CRASHED, UNKNOWN), (CRASHED, online(AHEAD)), (BLANK, GONE))
    assert not any(explain_unsafe_promotion(*each) for each in allowed)
    assert all(explain_unsafe_promotion(*each) for each in refused)


def test_every_degraded_state_is_an_alert():
    worse = ({"disk": "Diskless"}, {"peer_disk": "Diskless"}, {"out_of_sync_bytes": 4096})
    for state in (*STATES, *(change(BOTH, **each) for each in worse)):
        found = assess_copy("mirror", state)
        assert found.level in ("warning", "danger") and found.todo
    assert [assess_copy("mirror", x).level for x in (BOTH, TARGET)] == ["ok", "info"]


@pytest.mark.parametrize("last", [BOTH, CRASHED, None])
def test_maintenance_waits_for_the_resynchronisation(monkeypatch, last):
    answers = iter([TARGET] * 5)
    monkeypatch.setattr(availability, "SETTLE_SECONDS", 0)
    monkeypatch.setattr(availability, "list_all_mirrors", lambda: {"mirror": make_mirror()})
    monkeypatch.setattr(availability, "read_copy", lambda *_: next(answers, last))
    if last is BOTH:
        availability.wait_until_node_may_stop("node1")
    else:
        with pytest.raises(SlipwayError, match="node1 must not stop now: node2 is not known"):
            availability.wait_until_node_may_stop("node1")
    assert not list(answers)


def test_a_mirror_fits_the_smaller_disk_and_takes_a_free_port():
    one, two = list_sides()
    entries = {}
    for name in "abcdefgh":
        entries = plan_mirror(entries, name, (one, change(two, capacity_mib=500)), 100)
    last = entries["h"].to_storage()
    assert (last.size_mib, last.minor, last.hosts) == (495, 107, ("node1", "node2"))
    for name, other, reason in (
        ("a", two, "already exists"),
        ("i", two, "at most 8"),
        ("i", change(two, sector_bytes=4096), "sectors"),
    ):
        with pytest.raises(SlipwayError, match=reason):
            plan_mirror(entries, name, (one, other), 100)


def test_a_mirror_keeps_its_hosts_and_its_disks_to_itself():
    old, mirror = plan_mirror({}, "a", list_sides(), 100), make_mirror()
    assert not [*check_shared_groups({}, old)]
    assert "exactly" in next(check_shared_groups(old, {"a": change(old["a"], nodes=("node1",))}))
    assert "partition" in next(check_shared_groups(old, plan_mirror(old, "b", list_sides(), 100)))
    assert keeps_connection(mirror, change(mirror, resync_mib=5))
    assert not keeps_connection(mirror, change(mirror, size_mib=5))
    with pytest.raises(SlipwayError, match="has a disk of the mirror a"):
        check_storages_can_leave({"a": mirror}, old, ["node2"])
