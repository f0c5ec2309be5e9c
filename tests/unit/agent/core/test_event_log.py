"""What happened is remembered for 90 days."""

from __future__ import annotations

from pathlib import Path

from agent.core.event_log import DAYS, Event, append_event, read_events

DAY = 86400.0


def test_events_are_kept_for_so_long_and_no_longer(tmp_path: Path) -> None:
    for day in (0, 30, 119, 120):
        append_event(Event(time=day * DAY, kind="danger", what=f"day {day}"), tmp_path)
    found = read_events(120 * DAY, tmp_path)
    assert [event.what for event in found] == ["day 119", "day 120"]
    append_event(Event(time=(120 + 31 + DAYS) * DAY, kind="over", what="late"), tmp_path)
    assert len(list(tmp_path.iterdir())) == 1


def test_a_line_that_was_cut_off_takes_no_other_with_it(tmp_path: Path) -> None:
    append_event(Event(time=1, kind="over", what="one"), tmp_path)
    (path,) = tmp_path.iterdir()
    path.write_text(path.read_text() + '{"time": 2, "ki\\n')
    append_event(Event(time=3, kind="over", what="three"), tmp_path)
    assert [event.what for event in read_events(4, tmp_path)][0] == "one"
    assert read_events(4, tmp_path / "none") == ()
