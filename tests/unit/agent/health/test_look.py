"""When each look is due, and what becomes of what it saw."""

from __future__ import annotations

from pathlib import Path

from agent.core.errors import ToolMissing
from agent.health import look
from agent.health.look import Look, Watcher
from agent.health.model import Clock, Health, Memory


def test_each_look_is_taken_when_it_is_due() -> None:
    taken: list[tuple[str, float]] = []

    def rare(_before: Health, now: float) -> Clock:
        taken.append(("rare", now))
        return Clock(offset=now)

    def often(before: Health, now: float) -> Memory:
        taken.append(("often", now))
        return Memory(available=before.memory.available + 1)

    watcher = Watcher(looks={"clock": Look(rare, 100.0), "memory": Look(often)})
    for now in (1000, 1060, 1120):
        watcher.look(now)
    assert taken == [
        ("rare", 1000),
        ("often", 1000),
        ("often", 1060),
        ("rare", 1120),
        ("often", 1120),
    ]
    assert watcher.seen.memory.available == 3
    # The clock was set back by a day.
    assert watcher.look(-80000).clock == Clock(offset=-80000)


def test_what_fails_stays_as_it_was_and_is_told() -> None:
    works = [True]

    def read(_before: Health, _now: float) -> Clock:
        if not works[0]:
            raise ToolMissing("chronyc")
        return Clock(offset=1)

    watcher = Watcher(looks={"clock": Look(read)})
    assert watcher.look(1).failed == {}
    works[0] = False
    seen = watcher.look(2)
    assert seen.clock == Clock(offset=1)
    assert seen.failed == {"clock": "the program chronyc was not found"}
    works[0] = True
    assert watcher.look(3).failed == {}


def test_what_was_seen_outlives_the_process(tmp_path: Path) -> None:
    path = tmp_path / "slipway/health.json"
    assert look.load(path) == Health()
    seen = Health(time=5, memory=Memory(available=1, size=2))
    look.save(seen, path)
    assert look.load(path) == seen
    path.write_text("{")
    assert look.load(path) == Health()


def test_no_exception_hides_the_other_checks() -> None:
    looks = {"clock": Look(lambda *_: None + 1), "memory": Look(lambda *_: Memory(size=1))}
    seen = Watcher(looks=looks).look(1)
    assert seen.memory.size == 1 and "TypeError" in seen.failed["clock"]
