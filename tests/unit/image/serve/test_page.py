"""What the page says of times and of many machines, and how an open one learns of news."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from image.serve.page import views
from image.serve.page.listing import listing
from image.serve.page.overview import duration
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
        (3 * 86400 + 4 * 3600, "3 d 4 h"),
    ],
)
def test_times_in_words(seconds: float, words: str) -> None:
    assert duration(seconds) == words


def test_who_has_come_furthest_is_counted_first(make: Make) -> None:
    server = make()
    server.boot(1)
    server.install(2)
    assert list(listing(server.store.reader, "", "", 0).counts) == ["installing", "approved"]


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
        page = views.Page(server.store, SimpleNamespace(valid=bool))
        request = SimpleNamespace(cookies={views.COOKIE: "1"}, is_disconnected=is_disconnected)
        response = await page.live(request)
        assert response.media_type == "text/event-stream"
        async for line in response.body_iterator:
            assert line.endswith("\n\n")
            heard.append((sum(seconds), line.partition(":")[0]))

    monkeypatch.setattr(views, "asyncio", SimpleNamespace(sleep=sleep))
    asyncio.run(listen())
    assert heard == [(0, "data"), (5, "data"), (20, ""), (35, "")]
