"""Confirmations and reports appear on a terminal, and only there."""

import os
import pty
import select
import sys
from contextlib import ExitStack, contextmanager, suppress
from types import SimpleNamespace

import pytest

from agent.__main__ import dispatch, make_parser
from agent.commands import disk
from agent.core.cli_terminal import run_handler
from agent.core.errors import SlipwayError
from agent.node import second_factor

DELETING = [
    "cluster leave",
    "cluster remove node2",
    "container delete web",
    "container rollback web before",
    "container snapshot web before --remove",
    "disk replace missing /dev/sdb --wipe",
    "sign-in delete anna",
    "storage delete nas",
    "template delete debian",
]


@pytest.fixture(autouse=True)
def disk_plan(monkeypatch):
    """`disk replace` includes its plan in the question, and these tests have no disks."""
    monkeypatch.setattr(disk, "_read_plan", lambda _options: SimpleNamespace(steps=()))


@contextmanager
def terminal(typed=b"", streams=("stdin", "stdout", "stderr")):
    """Connect standard streams to a pseudo terminal. The result receives what it displayed."""
    master, slave = pty.openpty()
    screen = bytearray()
    os.write(master, typed)
    # The kernel echoes asynchronously, and not at all after the terminal is closed.
    assert b"\n" not in typed or select.select([master], [], [], 30)[0]
    with ExitStack() as stack:
        stack.callback(os.close, master)
        stack.callback(read_screen, master, screen)
        stack.callback(os.close, slave)
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        for name in streams:
            stream = open(slave, "r" if name == "stdin" else "w", closefd=False)
            patch.setattr(sys, name, stack.enter_context(stream))
        yield screen


def read_screen(master, screen):
    # Reading fails once the closed terminal has no more output.
    with suppress(OSError):
        while chunk := os.read(master, 4096):
            screen.extend(chunk)


def run(line, status=0):
    """Run a command line with a handler that changes nothing. Return whether it was called."""
    words, calls = line.split(), []
    options = make_parser(words[0]).parse_args(words)
    options.function = lambda _: calls.append(line) or status
    assert run_handler(options) == status
    return bool(calls)


@pytest.mark.parametrize("line", DELETING)
def test_deleting_needs_a_yes_on_a_terminal(line):
    with terminal(b"n\n") as screen, pytest.raises(SlipwayError, match="cancelled"):
        run(line)
    assert b"[y/N]" in screen
    with terminal(b"Y\n"):
        assert run(line)
    with terminal(b"n\n") as screen:
        assert run(f"{line} --yes")
    assert b"[y/N]" not in screen


@pytest.mark.parametrize("typed", [b"\n", b"\x04", b"yes please\n", b"\xff\n"])
def test_any_other_answer_deletes_nothing(typed, monkeypatch):
    monkeypatch.setattr(second_factor, "delete_second_factor", pytest.fail)
    with terminal(typed), pytest.raises(SlipwayError, match="nothing was changed"):
        dispatch(["sign-in", "delete", "anna"])


@pytest.mark.parametrize("streams", [(), ("stdin",), ("stderr",)])
@pytest.mark.parametrize("line", DELETING)
def test_scripts_get_no_question_and_no_report(line, streams, capsys):
    with terminal(streams=streams) as screen:
        assert run(line)
    assert (screen, *capsys.readouterr()) == (b"", "", "")


@pytest.mark.parametrize(
    "line",
    [
        "container delete web --dry-run",
        "container delete web --explain",
        "cluster leave --explain",
        "container snapshot web",
        "container snapshot web --remove",
        "disk replace missing /dev/sdb",
    ],
)
def test_what_deletes_nothing_asks_nothing(line):
    with terminal(b"n\n") as screen:
        assert run(line)
    assert screen.split() == [b"n"]


def test_only_a_success_is_reported():
    with terminal() as screen:
        run("container start failed", status=1)
        run("container start {web}")
    assert screen == b"Started container {web}.\r\n"
