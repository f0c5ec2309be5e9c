"""Readings are shared, but none is served from before a change."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from pydantic import TypeAdapter

from agent.cluster.store import digests
from agent.core import event_log
from agent.monitoring import cache
from agent.monitoring.inventory import runtime

NUMBERS = TypeAdapter(list[int])
COUNTER = itertools.count()


@pytest.fixture(autouse=True)
def folders(tmp_path, monkeypatch):
    for module in (runtime, event_log, digests):
        monkeypatch.setattr(module, "FOLDER", tmp_path / module.__name__)


def read(function=lambda: [next(COUNTER)]):
    return cache.read_cached("numbers", NUMBERS, function, cache.read_change_mark(), 300)


def log_command():
    event_log.append_event(event_log.Event(time=1.8e9, kind="info", what="x"), event_log.FOLDER)


@pytest.mark.parametrize("change", [cache.mark_change, log_command])
def test_each_change_outdates_a_reading_whose_private_file_is_then_deleted(change):
    seen = []
    for _ in range(3):
        seen += read() + read()
        change()
    assert len(set(seen)) == 3 and seen[::2] == seen[1::2]
    (file,) = runtime.FOLDER.glob("numbers.*")
    assert file.stat().st_mode & 0o777 == 0o600


def test_after_a_change_nobody_waits_for_an_earlier_reading_or_gets_it():
    begun, ended = threading.Event(), threading.Event()

    def read_slowly():
        begun.set()
        return [-1] if ended.wait(30) else []

    with ThreadPoolExecutor() as pool:
        early = pool.submit(read, read_slowly)
        begun.wait()
        cache.mark_change()
        later = read()
        ended.set()
    assert early.result() == [-1] != later == read()


def test_a_reading_that_was_cut_off_or_deleted_is_repeated():
    first = read()
    next(runtime.FOLDER.glob("numbers.*")).write_text("[1")
    second = read()
    cache.delete_cached("numbers")
    assert first < second < read()
