"""The per-guest lock, with real processes and threads."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from agent.core.process import read_variable, run
from agent.node import guest_lock
from agent.node.guest_lock import GuestBusy, lock_guest, lock_guests

TOP = Path(__file__).parents[4]
CHILD = """
import pathlib, sys
from agent.node.guest_lock import lock_guest
with lock_guest("web", "backup", folder=pathlib.Path(sys.argv[1]), timeout=eval(sys.argv[2])):
    print("locked", flush=True)
    sys.stdin.read()
"""


def child(timeout):
    return [sys.executable, "-c", CHILD, str(guest_lock.FOLDER), repr(timeout)]


def start_child():
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    return subprocess.Popen(child(None), cwd=TOP, text=True, **pipes)


def is_free(name):
    def attempt():
        with lock_guest(name, "probe", timeout=0):
            pass

    with ThreadPoolExecutor() as pool:
        return not isinstance(pool.submit(attempt).exception(), GuestBusy)


def test_a_refusal_names_the_holder_and_the_lock_ends_with_it():
    with start_child() as holder:
        assert holder.stdout.readline() == "locked\n"
        with pytest.raises(GuestBusy, match=rf"web is locked by backup \(process {holder.pid},"):
            with lock_guest("web", "migration", timeout=0.01):
                pass
        assert is_free("db")
        holder.kill()
    assert is_free("web")


def test_a_waiting_process_names_the_holder_and_continues_after_it():
    with lock_guest("web", "migration"):
        waiter = start_child()
        assert f"locked by migration (process {os.getpid()}," in waiter.stderr.readline()
    assert waiter.communicate()[0] == "locked\n"


def test_an_operation_may_call_another_one():
    with lock_guest("web", "maintenance"):
        with lock_guest("web", "migration", timeout=0):
            assert run(child(0), cwd=TOP).stdout == "locked\n"
        assert not is_free("web")
    assert is_free("web")


def test_the_token_of_a_finished_operation_is_worthless():
    with lock_guest("web", "start"):
        old = {guest_lock.TOKENS: read_variable(guest_lock.TOKENS)}
    with lock_guest("web", "migration"):
        assert "GuestBusy" in run(child(0), cwd=TOP, env=old, check=False).stderr


def test_several_guests_are_locked_together_unless_skipped():
    with lock_guests(("web", "db", "web"), "clone"):
        assert not is_free("web") and not is_free("db")
    with lock_guests(("web", "db"), "clone", skip=True):
        assert is_free("web")


@pytest.mark.parametrize("name", ["..", "../web", "", "ü" * 300, "\udcff"])
def test_any_name_stays_inside_the_folder(name, tmp_path, monkeypatch):
    monkeypatch.setattr(guest_lock, "FOLDER", tmp_path / "locks")
    with lock_guest(name, "start"):
        assert not is_free(name)
    assert [path.parent for path in tmp_path.rglob("*.lock")] == [guest_lock.FOLDER]
