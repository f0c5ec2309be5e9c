"""When each look is due, and what becomes of what it saw."""

from __future__ import annotations

from pathlib import Path

from agent.core.errors import ToolMissing
from agent.monitoring.health import collector
from agent.monitoring.health.collector import HealthCheck, HealthCollector
from agent.monitoring.health.model import ClockHealth, HealthReport, MemoryHealth


def test_each_look_is_taken_when_it_is_due() -> None:
    taken: list[tuple[str, float]] = []

    def rare(_before: HealthReport, now: float) -> ClockHealth:
        taken.append(("rare", now))
        return ClockHealth(offset=now)

    def often(before: HealthReport, now: float) -> MemoryHealth:
        taken.append(("often", now))
        return MemoryHealth(available=before.memory.available + 1)

    watcher = HealthCollector(
        looks={"clock": HealthCheck(rare, 100.0), "memory": HealthCheck(often)}
    )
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
    assert watcher.look(-80000).clock == ClockHealth(offset=-80000)


def test_what_fails_stays_as_it_was_and_is_told() -> None:
    works = [True]

    def read(_before: HealthReport, _now: float) -> ClockHealth:
        if not works[0]:
            raise ToolMissing("chronyc")
        return ClockHealth(offset=1)

    watcher = HealthCollector(looks={"clock": HealthCheck(read)})
    assert watcher.look(1).failed == {}
    works[0] = False
    seen = watcher.look(2)
    assert seen.clock == ClockHealth(offset=1)
    assert seen.failed == {"clock": "the program chronyc was not found"}
    works[0] = True
    assert watcher.look(3).failed == {}


def test_what_was_seen_outlives_the_process(tmp_path: Path) -> None:
    path = tmp_path / "slipway/health.json"
    assert collector.load(path) == HealthReport()
    seen = HealthReport(time=5, memory=MemoryHealth(available=1, size=2))
    collector.save(seen, path)
    assert collector.load(path) == seen
    path.write_text("{")
    assert collector.load(path) == HealthReport()


def test_no_exception_hides_the_other_checks() -> None:
    looks = {
        "clock": HealthCheck(lambda *_: None + 1),
        "memory": HealthCheck(lambda *_: MemoryHealth(size=1)),
    }
    seen = HealthCollector(looks=looks).look(1)
    assert seen.memory.size == 1 and "TypeError" in seen.failed["clock"]
