"""The cache collects as seldom as possible, and never serves a value from before a change."""

import asyncio
from types import SimpleNamespace

import pytest

from agent.api.inventory import cache
from agent.monitoring.cache import mark_change
from agent.monitoring.inventory import runtime


class Source:
    """Each collection waits until the test gives it a value."""

    def __init__(self):
        self.now, self.collections, self.cache = 0.0, [], cache.Cache(self.collect)

    async def collect(self):
        self.collections.append(asyncio.get_running_loop().create_future())
        return await self.collections[-1]

    async def ask(self):
        task = asyncio.create_task(self.cache.read())
        await settle()
        return task

    async def fill(self, value):
        task = await self.ask()
        self.collections[-1].set_result(value)
        assert await task == value


async def settle():
    for _ in range(10):
        await asyncio.sleep(0)


@pytest.fixture
def play(tmp_path, monkeypatch):
    source = Source()
    monkeypatch.setattr(runtime, "FOLDER", tmp_path)
    monkeypatch.setattr(cache, "time", SimpleNamespace(monotonic=lambda: source.now))
    return lambda scenario: asyncio.run(asyncio.wait_for(scenario(source), 30))


def test_clients_share_a_collection_that_outlives_the_first_of_them(play):
    async def scenario(source):
        first, second = await source.ask(), await source.ask()
        first.cancel()
        source.collections[0].set_result("a")
        assert (await second, await source.cache.read(), len(source.collections)) == ("a", "a", 1)

    play(scenario)


def test_an_aging_value_is_served_while_the_next_is_collected(play):
    async def scenario(source):
        await source.fill("a")
        source.now = cache.FRESH_SECONDS
        assert await source.cache.read() == "a"
        await settle()
        source.collections[1].set_result("b")
        await settle()
        assert await source.cache.read() == "b"
        source.now += cache.USABLE_SECONDS
        await source.fill("c")

    play(scenario)


def test_a_collection_that_began_before_a_change_does_not_count(play):
    async def scenario(source):
        early = await source.ask()
        mark_change()
        source.now += 0.1
        await source.fill("after")
        source.collections[0].set_result("before")
        assert (await early, await source.cache.read()) == ("before", "after")
        mark_change()
        await source.fill("later")

    play(scenario)


def test_a_slow_collection_is_awaited_only_after_a_change(play, monkeypatch):
    async def scenario(source):
        await source.fill("a")
        source.now = cache.USABLE_SECONDS
        assert await source.cache.read() == "a"
        mark_change()
        await source.fill("b")

    monkeypatch.setattr(cache, "PATIENCE_SECONDS", 0)
    play(scenario)


def test_a_failure_is_not_cached(play):
    async def scenario(source):
        task = await source.ask()
        source.collections[0].set_exception(OSError())
        with pytest.raises(OSError):
            await task
        await source.fill("a")

    play(scenario)
