"""`run` with real programs: output, status, input, time limits, and what errors say."""

from __future__ import annotations

import logging
import os
import signal
import sys

import pytest

from agent.core import executors, process
from agent.core.cancellation import list_descendants, stop_programs
from agent.core.errors import CommandFailed, CommandTimeout, ToolMissing
from agent.core.process import run, start_program


@pytest.fixture(autouse=True, params=["subprocess", "sh"])
def _executor(request, monkeypatch):
    monkeypatch.setattr(process, "execute", getattr(executors, f"execute_with_{request.param}"))


def test_output_and_status() -> None:
    result = run(["sh", "-c", "echo out; echo err >&2; exit 3"], check=False)
    assert (result.status, result.stdout, result.stderr) == (3, "out\n", "err\n")


def test_standard_input_is_empty_unless_given() -> None:
    assert run(["cat"]).stdout == ""
    assert run(["cat"], input="").stdout == ""
    assert run(["cat"], input="text").stdout == "text"
    assert run(["cat"], input=b"\xff").stdout == "\ufffd"


def test_arguments_never_meet_a_shell() -> None:
    assert run(["echo", "$HOME; `id` & 'x'"]).stdout == "$HOME; `id` & 'x'\n"


def test_environment_is_clean(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SECRET", "x")
    assert "SECRET" not in run(["env"], env={"ADDED": "1"}).stdout
    assert "ADDED=1" in run(["env"], env={"ADDED": "1"}).stdout


def test_failure_carries_the_end_of_the_error_text() -> None:
    with pytest.raises(CommandFailed) as caught:
        run(["sh", "-c", "yes noise | head -c 9000 >&2; echo the reason >&2; exit 4"])
    assert caught.value.status == 4
    assert caught.value.output.endswith("the reason")


def test_failure_by_signal() -> None:
    with pytest.raises(CommandFailed, match="killed by signal 9"):
        run(["sh", "-c", "kill -9 $$"])


def test_lines_are_heard_as_they_come_and_kept_for_the_error() -> None:
    lines: list[str] = []
    with pytest.raises(CommandFailed, match="two"):
        run(["sh", "-c", "echo one; echo two >&2; exit 1"], on_line=lines.append)
    assert sorted(lines) == ["one", "two"]


def test_time_limit() -> None:
    with pytest.raises(CommandTimeout, match="timed out after 0.2 seconds"):
        run(["sleep", "60"], timeout=0.2)


def test_the_time_limit_also_applies_after_the_output_is_closed() -> None:
    with pytest.raises(CommandTimeout):
        run(["sh", "-c", "exec sleep 60 >&- 2>&-"], timeout=0.2)


def test_with_a_limit_a_program_ends_with_its_terminal_all_the_same() -> None:
    # Below nohup everything ignores it.
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    try:
        with pytest.raises(CommandFailed, match="killed by signal 1"):
            run(["sh", "-c", "kill -HUP $$"], timeout=600)
    finally:
        signal.signal(signal.SIGHUP, before)


def test_missing_program() -> None:
    with pytest.raises(ToolMissing, match="no-such-program"):
        run(["no-such-program"])


@pytest.mark.parametrize("on_line", [None, print])
def test_a_program_that_cannot_start_gives_the_systems_error(tmp_path, on_line):
    with pytest.raises(FileNotFoundError):
        run(["true"], cwd=tmp_path / "missing", on_line=on_line)


def test_a_file_name_need_not_be_valid_text(tmp_path):
    path, lines = tmp_path / os.fsdecode(b"B\xfcro"), []
    path.write_text("one\ntwo\n")
    assert run(["cat", path]).stdout == "one\ntwo\n"
    assert run(["cat", path], on_line=lines.append).stdout == ""
    assert lines == ["one", "two"]


def test_input_is_not_logged(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    run(["cat"], input="hunter2")
    assert "hunter2" not in caplog.text


def test_a_daemon_that_keeps_the_output_open_does_not_keep_the_caller(monkeypatch):
    monkeypatch.setattr("agent.core.executors.LINGER_MILLISECONDS", 50)
    pid = int(run(["sh", "-c", "sleep 600 & echo $!"]).stdout)
    assert os.path.exists(f"/proc/{pid}")
    os.kill(pid, signal.SIGKILL)


def test_a_large_input_is_exchanged_and_may_stay_unread():
    text = "x" * (3 << 20)
    assert len(run(["cat"], input=text).stdout) == len(text)
    assert run(["head", "-c", "1"], input=text).stdout == "x"


def test_output_is_kept_when_the_program_ends_just_after_a_quiet_period(monkeypatch):
    monkeypatch.setattr("agent.core.executors.LINGER_MILLISECONDS", 0)
    # The caller's thread is held up between its wait for output and its check for the exit.
    monkeypatch.setattr("subprocess.Popen.poll", lambda program: program.wait())
    assert run(["sh", "-c", "sleep 0.1; echo late"]).stdout == "late\n"


@pytest.fixture(
    params=[(signal.default_int_handler, signal.SIGINT), (signal.SIG_IGN, signal.SIGTERM)],
    ids=["foreground", "background job"],
)
def interruption(request):
    """The signal that must end this process's programs."""
    handler, expected = request.param
    before = signal.signal(signal.SIGINT, handler)
    yield expected
    signal.signal(signal.SIGINT, before)


def test_a_program_is_interrupted_at_the_end_of_its_block(interruption):
    with start_program(["sleep", "600"]) as program:
        assert not program.has_exited
    assert program._process.returncode == -interruption


def test_stopped_programs_are_interrupted_and_not_killed(interruption):
    earlier = set(list_descendants(os.getpid()))
    with start_program(["sleep", "600"]) as program:
        stop_programs(set(list_descendants(os.getpid())) - earlier)
        assert program.wait().status == -interruption


@pytest.mark.usefixtures("interruption")
def test_a_program_that_handles_sigint_always_gets_it():
    earlier = set(list_descendants(os.getpid()))
    code = "import os, signal; signal.signal(2, lambda *_: os._exit(7)); os.write(1, b'.'); input()"
    with start_program([sys.executable, "-c", code]) as program:
        assert program.read(1)
        stop_programs(set(list_descendants(os.getpid())) - earlier)
        assert program.wait().status == 7
