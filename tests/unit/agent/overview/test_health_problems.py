"""What is wrong with a machine, from what was seen of it."""

from __future__ import annotations

import pytest

from agent.alerts.plan import unheard
from agent.health.model import (
    DAY,
    Certificate,
    Clock,
    Count,
    Disk,
    Ecc,
    Health,
    Memory,
    Pool,
    Ratio,
    Space,
    Updates,
    Uplink,
)
from agent.overview.problems import problems
from agent.overview.problems.health import of_health
from tests.unit.agent.overview.world import node, overview

NOW = 1000 * DAY
NEW = Count(total=12, growth=((NOW, 12),))
OFTEN = Count(total=2, growth=((NOW - 3500, 1), (NOW, 1)))
SELDOM = Count(total=2, growth=((NOW - 3600, 1), (NOW, 1)))


def ratio(number: int, other: int) -> Ratio:
    return Ratio(steps=((NOW - 300, 0, 0), (NOW, number, other)))


GOOD = Health(
    time=NOW,
    disks=(Disk(path="/dev/sda", serial="A1", wear=79, celsius=59, damaged=Count(total=9)),),
    pools=(Pool(kind="zfs", name="rpool", path="rpool", read_through=NOW - 34 * DAY),),
    spaces=(Space(path="/", used=84, size=100),),
    memory=Memory(available=11, size=100),
    ecc=Ecc(corrected=Count(total=9, growth=((NOW, 9),))),
    uplinks=(Uplink(name="vmbr0", up=("eno1",)),),
    clock=Clock(offset=0.049),
    certificates=(Certificate(path="/x.crt", ends=NOW + 31 * DAY),),
    waits={"sda": ratio(9999, 100)},
    errors={"eno1": ratio(9, 1000)},
    restarts={"vm-web": SELDOM},
)


def test_a_good_machine_has_no_problems() -> None:
    assert problems(overview(node2=node(health=GOOD.model_dump(mode="json")))) == ()
    assert problems(overview(node2=node(health={}))) == ()


@pytest.mark.parametrize(
    ("name", "level", "seen"),
    [
        ("disk/A1", "danger", {"disks": [Disk(path="/dev/sda", serial="A1", failing=True)]}),
        ("disk/A1", "danger", {"disks": [Disk(path="/dev/sda", serial="A1", damaged=NEW)]}),
        ("disk/A1", "warning", {"disks": [Disk(path="/dev/sda", serial="A1", pending=1)]}),
        ("disk/A1", "warning", {"disks": [Disk(path="/dev/sda", serial="A1", wear=80)]}),
        ("disk/sda/heat", "warning", {"disks": [Disk(path="/dev/sda", celsius=60)]}),
        (
            "pool/md1",
            "danger",
            {"pools": [Pool(kind="md", name="md1", path="/dev/md1", state="degraded")]},
        ),
        ("pool/a/errors", "warning", {"pools": [Pool(kind="zfs", name="a", path="a", errors=1)]}),
        (
            "pool/b/scrub",
            "warning",
            {"pools": [Pool(kind="btrfs", name="b", path="b", read_through=NOW - 36 * DAY)]},
        ),
        ("space/", "warning", {"spaces": [Space(path="/", used=85, size=100)]}),
        ("space/var", "danger", {"spaces": [Space(path="/var", used=95, size=100)]}),
        ("memory", "warning", {"memory": Memory(available=9, size=100)}),
        ("memory/killed", "danger", {"memory": Memory(killed=NEW)}),
        ("ecc", "warning", {"ecc": Ecc(corrected=NEW)}),
        ("ecc", "danger", {"ecc": Ecc(corrected=NEW, lost=NEW)}),
        ("uplink/bond0", "warning", {"uplinks": [Uplink(name="bond0", up=("a",), down=("b",))]}),
        ("uplink/bond0", "danger", {"uplinks": [Uplink(name="bond0", down=("a", "b"))]}),
        ("clock", "warning", {"clock": Clock(offset=-0.05)}),
        ("clock", "warning", {"clock": Clock(lost=NOW - 600)}),
        ("clock/set", "warning", {"clock": Clock(lost=NOW - 7200, moved=7200)}),
        ("clock", "danger", {"clock": Clock(lost=NOW - 3600)}),
        (
            "certificate/x",
            "warning",
            {"certificates": [Certificate(path="/x", ends=NOW + DAY * 8)]},
        ),
        ("certificate/x", "danger", {"certificates": [Certificate(path="/x", ends=NOW + DAY * 6)]}),
        ("updates", "info", {"updates": Updates(security=("a",), since=NOW - 13 * DAY)}),
        ("updates", "warning", {"updates": Updates(security=("a",), since=NOW - 14 * DAY)}),
        ("restart", "info", {"updates": Updates(kernel="6.12")}),
        ("disk/sda/slow", "warning", {"waits": {"sda": ratio(10000, 100)}}),
        ("card/eno1", "warning", {"errors": {"eno1": ratio(10, 1000)}}),
        ("sensor/coretemp", "danger", {"hot": {"coretemp": "101 °C"}}),
        ("sensor/PS2 Status", "danger", {"beyond": {"PS2 Status": "Power Supply AC lost"}}),
        ("restarts/vm-web", "warning", {"restarts": {"vm-web": OFTEN}}),
        ("health/disks", "warning", {"failed": {"disks": "smartctl was not found"}}),
    ],
)
def test_each_fact_that_a_person_should_know(
    name: str, level: str, seen: dict[str, object]
) -> None:
    update = {key: tuple(each) if isinstance(each, list) else each for key, each in seen.items()}
    health = GOOD.model_copy(update=update).model_dump(mode="json")
    (found,) = problems(overview(node2=node(health=health)))
    assert (found.name, found.level, found.node) == (f"node2/{name}", level, "node2")
    assert found.what.startswith("node2: ") and found.todo


def test_a_clock_that_was_just_lost_is_waited_for() -> None:
    seen = GOOD.model_copy(update={"clock": Clock(lost=NOW - 500)}).model_dump(mode="json")
    status = {"stage": "ready", "unmet": [], "clock": "not synchronized"}
    assert problems(overview(node2=node(health=seen, status=status))) == ()


def test_pools_of_one_name_are_told_apart() -> None:
    paths = {"tank": "zfs", "1-2": "btrfs", "3-4": "btrfs"}
    pools = [Pool(kind=kind, name="tank", path=x, state="degraded") for x, kind in paths.items()]
    assert len({each.name for each in of_health("node1", Health(pools=pools))}) == 3


def test_a_report_that_cannot_be_evaluated_hides_nothing_else() -> None:
    odd = Health(certificates=[Certificate(path="/x", ends=-1e18)], failed={"disks": "no smartctl"})
    found = overview(
        node1=node(health={"disks": 1}),
        node2=node(health=odd.model_dump(mode="json")),
        node3=node(storages={"storages": [{}]}),
    )
    listed = problems(found)
    assert {each.name for each in listed} == {
        "node1/health/evaluation",
        "node2/health/ends/evaluation",
        "node2/health/disks",
        "node3/evaluation",
    }
    assert unheard(found.model_copy(update={"problems": listed})) == {"node1", "node2", "node3"}
