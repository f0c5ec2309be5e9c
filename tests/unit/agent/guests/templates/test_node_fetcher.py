"""The progress and cancellation of downloads."""

import signal
import threading

import pytest

from agent.core.cancellation import Cancelled, cancellable, catch_cancellation
from agent.core.progress import Message, listening
from agent.guests.templates.node_fetcher import DownloadReporter
from tests.unit.agent.guests.templates.conftest import files_of

NAME = "debian/13/amd64"


def test_a_download_reports_bytes_and_lines(fetcher, offer):
    size, messages = len(offer(NAME)), []
    fetcher.progress = DownloadReporter().show
    with listening(messages.append):
        fetcher.fetch(NAME)
    assert {each.total for each in messages if each.kind == "progress"} == {size}
    assert Message("output", f"{NAME}: 100 % of 3.0 MB") in messages


def test_a_cancelled_download_stops_and_leaves_no_file(fetcher, offer):
    size, received = len(offer(NAME)), []

    def cancel(_name, done, _size):
        received.append(done)
        if len(received) == 2:
            signal.pthread_kill(threading.main_thread().ident, signal.SIGTERM)
            fetcher._cancelled.wait(30)

    fetcher.progress = cancel
    with pytest.raises(Cancelled), catch_cancellation(), cancellable():
        fetcher.fetch_all([NAME])
    assert received[-1] < size
    assert files_of(fetcher.store) == set()
