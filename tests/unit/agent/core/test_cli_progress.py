"""A terminal gets a progress bar, and a script only the messages."""

import sys
import threading

import pytest

from agent.core import progress
from agent.core.cli_progress import ERASE_LINE, format_progress, printing_messages
from agent.core.progress import Message, Meter, listening, metering, report_note, report_progress

GIB = 2**30


@pytest.mark.parametrize(
    ("done", "total", "rate", "text"),
    [
        (GIB, 4 * GIB, 2**25, "[#####---------------] 1.0 GiB of 4.0 GiB, 0:01:36 left"),
        (0, 2**21, 0, "[--------------------] 0.0 MiB of 2.0 MiB"),
        (3 * GIB, GIB, 1, "[####################] 1.0 GiB of 1.0 GiB, 0:00:00 left"),
        (2**19, 0, 1, "0.5 MiB"),
    ],
)
def test_the_bar_has_bytes_and_remaining_time(done, total, rate, text):
    assert format_progress(Message("progress", "web", done, total), rate) == text


@pytest.mark.parametrize("terminal", [True, False])
def test_the_bar_is_drawn_on_a_terminal_only_and_erased(terminal, capsys, monkeypatch):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: terminal)
    with printing_messages():
        report_progress("web\x1b", 2**20)
        report_note("waiting")
        report_progress("web", 2**21)
    bars = f"{ERASE_LINE}web 1.0 MiB{ERASE_LINE}waiting\n{ERASE_LINE}web 2.0 MiB{ERASE_LINE}"
    assert capsys.readouterr().err == (bars if terminal else "waiting\n")


def test_a_meter_survives_a_failed_reading(monkeypatch):
    monkeypatch.setattr(progress, "METER_SECONDS", 0.01)
    failures, seen, reported = [OSError()], [], threading.Event()

    def read():
        if failures:
            raise failures.pop()
        return 1, 2

    with listening(lambda message: (seen.append(message), reported.set())):
        with metering(Meter("web", read)):
            assert reported.wait(60)
    assert seen[0] == Message("progress", "web", 1, 2)
