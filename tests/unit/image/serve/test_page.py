"""What the page says of times and of many machines, and how an open one learns of news."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from image.serve.page import overview, views
from image.serve.page.listing import list_machines
from image.serve.page.overview import (
    HistoryEntry,
    MachineRow,
    MachineStateDuration,
    format_duration,
)
from tests.unit.image.serve.server import Make


@pytest.mark.parametrize(
    ("seconds", "words"),
    [
        (59.4, "59 s"),
        (59.6, "1 min 0 s"),
        (3599, "59 min 59 s"),
        (3600, "1 h 0 min"),
        (86399, "23 h 59 min"),
        (86400, "1 d 0 h"),
        (3 * 86400 - 1, "2 d 23 h"),
        (3 * 86400 + 4 * 3600, "3 d 4 h"),
    ],
)
def test_times_in_words(seconds: float, words: str) -> None:
    assert format_duration(seconds) == words


def test_who_has_come_furthest_is_counted_first(make: Make) -> None:
    server = make()
    server.boot(1)
    server.install(2)
    assert list(list_machines(server.store.reader, "", "", 0).counts) == ["installing", "approved"]


def test_node9_comes_before_node10(make: Make) -> None:
    server = make()
    server.install(1)
    nine, ten = (replace(server.machine(1), fqdn=f"node{x}.example.org") for x in (9, 10))
    assert nine.place < ten.place


def test_an_open_page_hears_of_each_change_and_that_the_line_lives(
    make: Make, monkeypatch: pytest.MonkeyPatch
) -> None:
    server, seconds, heard = make(), [], []

    async def sleep(more: float) -> None:
        seconds.append(more)
        if len(seconds) == 5:
            server.boot(1)

    async def is_disconnected() -> bool:
        return len(seconds) == 40

    async def listen() -> None:
        page = views.WebUiHandlers(server.store, SimpleNamespace(valid=bool))
        request = SimpleNamespace(cookies={views.COOKIE: "1"}, is_disconnected=is_disconnected)
        response = await page.live(request)
        assert response.media_type == "text/event-stream"
        async for line in response.body_iterator:
            assert line.endswith("\n\n")
            heard.append((sum(seconds), line.partition(":")[0]))

    monkeypatch.setattr(views, "asyncio", SimpleNamespace(sleep=sleep))
    asyncio.run(listen())
    assert heard == [(0, "data"), (5, "data"), (20, ""), (35, "")]


def test_a_time_of_the_history() -> None:
    assert HistoryEntry(86400 + 3723, "seen", "").time == "1970-01-02 01:02:03"
    assert MachineStateDuration("installing", 61).text == "1 min 1 s"


@pytest.mark.parametrize(
    ("state", "reason", "seconds", "silent"),
    [
        ("installing", "", 901, True),
        ("installed", "", 901, True),
        ("installing", "", 900, False),
        ("installing", "it waits", 901, False),
        ("ready", "", 901, False),
    ],
)
def test_who_should_have_said_something(make: Make, monkeypatch, state, reason, seconds, silent):
    server = make()
    server.install(1)
    machine = replace(server.machine(1), state=state, reason=reason, changed_at=1000)
    monkeypatch.setattr(overview, "time", SimpleNamespace(time=lambda: 1000 + seconds))
    row = MachineRow(machine, (), HistoryEntry(1100, "log", ""), ())
    assert row.silent is silent
    # It is sent again for its last news, and when it has become silent.
    assert [row.changed_since(then) for then in (1100, 1900, 1901)] == [True, True, False]
    monkeypatch.setattr(overview, "time", SimpleNamespace(time=lambda: 1899))
    assert [row.changed_since(then) for then in (1100, 1101)] == [True, False]


@pytest.mark.parametrize(
    ("state", "approved", "stages"),
    [
        ("installing", 0.5, [("seen", 0.5), ("approved", 9.5), ("installing", 20)]),
        ("installing", 0.25, [("approved", 9.75), ("installing", 20)]),
        ("ready", 0, [("approved", 10)]),
        ("failed", 11, [("seen", 11), ("approved", 0)]),
    ],
)
def test_the_time_of_each_stage(state: str, approved: float, stages) -> None:
    """The clock may have been set back."""
    entries = [
        HistoryEntry(0, "seen", ""),
        HistoryEntry(approved, "approved", ""),
        HistoryEntry(10, state, ""),
    ]
    found = overview._stages(SimpleNamespace(state=state), entries, 30)
    assert found == [MachineStateDuration(*each) for each in stages]


def test_what_tells_a_machine_apart(make: Make) -> None:
    server = make()
    server.install(1)
    (row,) = overview.read_machine_rows(server.store.reader)
    assert row.details == f"{row.machine.macs[0]} SIM00001"
    assert row.fits("installing", f"NODE1 {row.machine.uuid}") and not row.fits("ready", "")
    assert ("retry", "Retry", False) in row.buttons
