"""Where backups are kept, and that a node makes one after the other."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.backup import executor, folders
from agent.backup.model import BackupKind, Retention
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node import storage as kinds
from agent.node.storage import Directory, LvmThin, Zfs
from agent.storage import registry
from agent.storage.model import Nfs, Smb
from image.tryout.wait import wait_until
from tests.unit.agent.own_node import own_folders


def test_backups_wait_for_each_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    begun: list[str] = []
    free = threading.Event()

    def guests() -> list[tuple[BackupKind, str]]:
        begun.append(threading.current_thread().name)
        assert free.wait(30)
        return []

    monkeypatch.setattr(executor, "list_kinds_to_back_up", guests)

    def back_up() -> None:
        executor.back_up_guests([], tmp_path, Retention(job="", keep=1), lock=tmp_path / "lock")

    threads = [threading.Thread(target=back_up) for _ in range(2)]
    for thread in threads:
        thread.start()
    said = "another backup is running"
    wait_until(lambda: said in capsys.readouterr().err or None, 30, said, where="the second")
    wait_until(lambda: begun or None, 30, "that the first begins", where="the first")
    assert len(begun) == 1
    free.set()
    for thread in threads:
        thread.join(30)
    assert len(begun) == 2


@pytest.fixture
def mounts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Where the storages of a node are mounted: `there` is, and the others are not."""
    with own_folders(tmp_path):
        monkeypatch.setattr(kinds, "MOUNTS", tmp_path)
        for name in ("there", "away"):
            (tmp_path / name).mkdir()
            registry.save(name, Nfs(server="192.0.2.9", export="/export"), "")
        run(["mount", "--types", "tmpfs", "tmpfs", tmp_path / "there"])
        yield tmp_path


def test_a_place_is_a_folder_or_a_storage_that_is_in_use(mounts: Path) -> None:
    assert folders.resolve_backup_target(str(mounts)) == mounts
    assert folders.resolve_backup_target("there") == mounts / "there/backup"
    registry.save("plain", Directory(path=mounts / "plain"), "")
    assert folders.resolve_backup_target("plain") == mounts / "plain/backup"
    for word, problem in (
        (f"{mounts}/missing", "directory does not exist"),
        ("missing", "no storage missing"),
        # Its folder is there, on the disk of the node, which a backup would fill.
        ("away", "the storage is not mounted"),
    ):
        with pytest.raises(SlipwayError, match=problem):
            folders.resolve_backup_target(word)


def test_every_storage_with_files_takes_backups(mounts: Path) -> None:
    for storage in (Smb(server="nas", share="x"), LvmThin(volume_group="x", thin_pool="y")):
        registry.save("there", storage, "")
        assert folders.resolve_backup_target("there") == mounts / "there/backup"
    registry.save("there", Zfs(dataset="tank"), "")
    with pytest.raises(SlipwayError, match="cannot hold backup files"):
        folders.resolve_backup_target("there")
