"""Locks between processes."""

from __future__ import annotations

import threading
from pathlib import Path

import pytest

from agent.core.errors import TransientError
from agent.core.lock import file_lock


def test_the_second_waits_for_the_first(tmp_path: Path) -> None:
    path, told, order = tmp_path / "run/lock", threading.Event(), []

    def second() -> None:
        with file_lock(path, told.set):
            order.append("second")

    with file_lock(path):
        thread = threading.Thread(target=second)
        thread.start()
        assert told.wait(30)
        order.append("first")
    thread.join(30)
    assert order == ["first", "second"]


def test_who_does_not_want_to_wait(tmp_path: Path) -> None:
    def refuse() -> None:
        raise TransientError("busy")

    with file_lock(tmp_path / "lock"):
        with pytest.raises(TransientError, match="busy"), file_lock(tmp_path / "lock", refuse):
            pass
    with file_lock(tmp_path / "lock", refuse):
        pass
