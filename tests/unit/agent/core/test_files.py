"""A file is replaced whole or not at all, wherever the power goes."""

from __future__ import annotations

import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Barrier
from typing import Any

import pytest

from agent.core.event_log import Event, append_event
from agent.core.files import write_atomically, write_if_changed
from agent.core.lock import file_lock


class PowerCut(BaseException):
    """No program handles it."""


def cut(monkeypatch: pytest.MonkeyPatch, name: str, *, after: bool) -> None:
    """Lose power just before or just after the first call of this function of os."""
    real: Callable[..., Any] = getattr(os, name)

    def call(*arguments: Any, **options: Any) -> Any:
        if after:
            real(*arguments, **options)
        raise PowerCut

    monkeypatch.setattr(os, name, call)


@pytest.mark.parametrize("after", [False, True])
@pytest.mark.parametrize("name", ["fchmod", "fsync", "replace"])
def test_old_or_new(
    name: str, after: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "file"
    write_atomically(path, "old")
    with monkeypatch.context() as patch:
        cut(patch, name, after=after)
        with pytest.raises(PowerCut):
            write_atomically(path, "new" * 100_000)
    replaced = name == "replace" and after
    assert path.read_text() == ("new" * 100_000 if replaced else "old")
    write_atomically(path, "newer")
    assert path.read_text() == "newer"
    assert list(tmp_path.iterdir()) == [path]


def test_the_content_is_on_disk_before_the_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls: list[str] = []
    for name in ("fsync", "replace"):
        real = getattr(os, name)

        def call(*arguments: Any, name: str = name, real: Any = real) -> None:
            calls.append(name)
            real(*arguments)

        monkeypatch.setattr(os, name, call)
    write_atomically(tmp_path / "file", "text")
    assert calls == ["fsync", "replace", "fsync"]


def test_mode_and_folder(tmp_path: Path) -> None:
    path = tmp_path / "a" / "b"
    write_atomically(path, "text", mode=0o640)
    assert path.stat().st_mode & 0o777 == 0o640


def test_files_are_private_by_default(tmp_path: Path) -> None:
    write_atomically(tmp_path / "new", "text")
    write_atomically(tmp_path / "old", "text", mode=0o644)
    write_if_changed(tmp_path / "old", "text")
    append_event(Event(time=0, kind="done", what="a command"), tmp_path / "history")
    with file_lock(tmp_path / "lock"):
        assert {path.stat().st_mode & 0o077 for path in tmp_path.rglob("*")} == {0}


def test_two_writers_at_once_both_succeed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path, written, replace = tmp_path / ("f" * 255), Barrier(2, timeout=30), os.replace

    def replace_together(*names: Path) -> None:
        written.wait()
        replace(*names)

    monkeypatch.setattr(os, "replace", replace_together)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda text: write_atomically(path, text), ("long text", "short")))
    assert path.read_text() in ("long text", "short")
    assert list(tmp_path.iterdir()) == [path]
