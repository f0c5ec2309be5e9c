"""The released server on a real socket, and the released collector of command lines."""

from __future__ import annotations

import json
import multiprocessing
import os
import socket
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from multiprocessing.process import BaseProcess
from pathlib import Path

import pytest
import requests

from agent.__main__ import main
from agent.core.errors import SlipwayError
from agent.core.obstacle import ProblemWithRemedy
from agent.monitoring.overview import reports
from agent.monitoring.overview.model import NodeReport, ReportSection, ReportSubject
from agent.overview import parts, server

# Only a failure takes so long.
LIMIT = 300.0


FORK = multiprocessing.get_context("fork")


class Collecting:
    """Counts, in a file, how often something is collected. A cluster takes until `free` is set."""

    def __init__(self, log: Path) -> None:
        self.log = log
        self.free = FORK.Event()
        log.touch()

    @property
    def times(self) -> int:
        return len(self.log.read_text())

    def __call__(self, subject: ReportSubject) -> dict[str, ReportSection]:
        with self.log.open("a") as stream:
            stream.write("x")
        if subject == "cluster":
            assert self.free.wait(LIMIT)
        return {subject: ReportSection(value=self.times)}


@contextmanager
def serving(
    listening: socket.socket, collecting: Collecting, folder: Path, idle: float = LIMIT
) -> Iterator[BaseProcess]:
    """A server in a process of its own. idle: seconds after which it ends when nobody asks."""
    made = server.OverviewServer(listening, collecting, folder)
    made.timeout = idle
    process = FORK.Process(target=made.serve_until_idle)
    process.start()
    try:
        yield process
    finally:
        # A request that still waits has a process of its own, which would outlive the tests.
        collecting.free.set()
        process.terminate()
        process.join()
        made.server_close()


@pytest.fixture
def collecting(tmp_path: Path) -> Collecting:
    return Collecting(tmp_path / "collected")


@pytest.fixture
def listening() -> socket.socket:
    return socket.create_server(("127.0.0.1", 0))


@pytest.fixture
def url(listening: socket.socket, collecting: Collecting, tmp_path: Path) -> Iterator[str]:
    with serving(listening, collecting, tmp_path):
        yield f"http://127.0.0.1:{listening.getsockname()[1]}"


def test_it_tells_again_what_it_has_just_collected(url: str, collecting: Collecting) -> None:
    collecting.free.set()
    for _ in range(3):
        found = requests.get(f"{url}/node", timeout=LIMIT)
        assert NodeReport.model_validate_json(found.content).parts == {
            "node": ReportSection(value=1)
        }
    assert requests.get(f"{url}/cluster", timeout=LIMIT).json()["parts"]["cluster"]["value"] == 2
    assert collecting.times == 2


def test_backups_are_looked_for_at_a_slower_pace(
    url: str, collecting: Collecting, tmp_path: Path
) -> None:
    def ask(older: float) -> int:
        for subject in ("node", "backups"):
            if (tmp_path / subject).exists():
                os.utime(tmp_path / subject, (time.time() - older,) * 2)
            assert requests.get(f"{url}/{subject}", timeout=LIMIT).status_code == 200
        return collecting.times

    assert [ask(0), ask(reports.CACHE_SECONDS), ask(reports.BACKUP_CACHE_SECONDS)] == [2, 3, 5]
    assert ask(-3600) == 7


def test_who_asks_for_one_subject_does_not_wait_for_the_other(
    listening: socket.socket, url: str
) -> None:
    with socket.create_connection(listening.getsockname()) as waiting:
        waiting.sendall(b"GET /cluster HTTP/1.0\r\n\r\n")
        assert requests.get(f"{url}/node", timeout=LIMIT).status_code == 200
        waiting.setblocking(False)
        with pytest.raises(BlockingIOError):
            waiting.recv(1)


def test_it_ends_when_nobody_asks_any_more(
    listening: socket.socket, collecting: Collecting, tmp_path: Path
) -> None:
    with socket.create_connection(listening.getsockname(), LIMIT) as waiting:
        waiting.sendall(b"GET /cluster HTTP/1.0\r\n\r\n")
        with serving(listening, collecting, tmp_path, idle=0.01) as process:
            process.join(0.2)
            assert process.is_alive()
            collecting.free.set()
            assert b" 200 " in waiting.recv(4096)
            process.join(LIMIT)
            assert process.exitcode == 0


@pytest.mark.parametrize("path", ["/", "/nodes", "/node/", "/node?x"])
def test_it_tells_nothing_else(url: str, collecting: Collecting, path: str) -> None:
    assert requests.get(f"{url}{path}", timeout=LIMIT).status_code == 404
    assert requests.post(f"{url}/node", timeout=LIMIT).status_code == 501
    assert collecting.times == 0


def test_a_client_that_says_nothing_holds_nobody_up(url: str) -> None:
    port = int(url.rpartition(":")[2])
    with socket.create_connection(("127.0.0.1", port)):
        assert requests.get(f"{url}/node", timeout=LIMIT).status_code == 200


def test_each_part_is_what_its_command_prints() -> None:
    found = parts.collect({"status": ("status", "--json")}, main)
    assert found["status"].value["schema_version"] == 1
    assert found["status"].error == ""


def test_a_command_that_this_version_does_not_have() -> None:
    found = parts.collect({"x": ("teleport", "--json")}, main)
    assert found["x"] == ReportSection(
        error="this version of Slipway does not support: slipway teleport --json"
    )


def commands(words: Sequence[str]) -> int:
    """Commands that behave badly."""
    match words[0]:
        case "hangs":
            threading.Event().wait()
        case "fails":
            raise RuntimeError("never told")
        case "refuses":
            raise SlipwayError("no disk", where="sda", hint="put one in")
        case "works":
            print(json.dumps({"fine": True}))
    return 0


def test_one_that_hangs_or_dies_takes_no_other_with_it(capfd: pytest.CaptureFixture[str]) -> None:
    # The time is up when the others have been heard.
    clock = iter([0.0, 0.0, 0.0, LIMIT]).__next__
    words = {name: (name,) for name in ("fails", "works", "hangs")}
    found = parts.collect(words, commands, LIMIT, clock)
    assert found["hangs"].error == "slipway hangs timed out after 300 seconds"
    assert found["fails"].error.startswith("slipway fails failed")
    assert found["works"].value == {"fine": True}
    assert "never told" in capfd.readouterr().err


def test_those_that_share_a_process_are_heard_one_after_the_other(
    capfd: pytest.CaptureFixture[str],
) -> None:
    words = {name: (name,) for name in ("hangs", "fails", "works")}
    clock = iter([0.0, 0.0, 0.0, LIMIT]).__next__
    together = ("fails", "works")
    found = parts.collect(words, commands, LIMIT, clock, together)
    assert list(found) == list(words)
    assert found["fails"].error.startswith("slipway fails failed")
    assert found["works"].value == {"fine": True}
    assert found["hangs"].error == "slipway hangs timed out after 300 seconds"
    assert "never told" in capfd.readouterr().err


def test_what_helps_against_an_error_is_told_apart() -> None:
    found = parts.collect({"x": ("refuses",)}, commands)
    obstacle = ProblemWithRemedy(what="sda: no disk", todo="put one in")
    assert found["x"] == ReportSection(error="sda: no disk\n  put one in", obstacle=obstacle)


def test_what_went_wrong_is_the_error_of_the_part() -> None:
    found = parts.part("slipway x", "", "slipway: no disk\n  put one in\n")
    assert found == ReportSection(error="no disk\n  put one in")
    assert parts.part("slipway x", "", "").error == "slipway x printed nothing"
