"""A node without a cluster keeps its texts as members do."""

from __future__ import annotations

from pathlib import Path

from agent.cluster.local_store import LocalRecordStore


def test_texts_are_made_once_and_deleted_as_they_were_seen(tmp_path: Path) -> None:
    own = LocalRecordStore(tmp_path / "new")
    assert own.texts() == {}
    assert (own.create("a", "1"), own.create("a", "2")) == (True, False)
    own.replace("b", "3")
    (own.folder / ".half-written").touch()
    own.delete("a", "2")
    assert own.texts() == {"a": "1", "b": "3"}
    for _ in range(2):
        own.delete("a", "1")
        own.delete("b")
    assert own.texts() == {}
