"""What a node keeps about its cluster."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable
from itertools import count
from pathlib import Path

import pytest

from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import TransientError


def test_only_one_program_joins_at_a_time(tmp_path: Path) -> None:
    folder = ClusterStateDir(tmp_path / "cluster")
    with folder.alone():
        with pytest.raises(TransientError, match="another process"):
            with folder.alone():
                pass
    with folder.alone():
        pass


def test_secrets_are_for_root_and_replaced_whole(tmp_path: Path) -> None:
    folder = ClusterStateDir(tmp_path / "cluster")
    assert folder.read(folder.key) is None
    folder.write(folder.key, "one")
    folder.write(folder.key, "two")
    assert folder.read(folder.key) == "two"
    assert folder.key.stat().st_mode & 0o777 == 0o600
    assert [path.name for path in folder.root.iterdir()] == ["node.key"]


class PowerCut(BaseException):
    """Nothing runs after it."""


CHANGES = ((os, "link"), (Path, "unlink"), (Path, "rename"), (Path, "mkdir"), (shutil, "rmtree"))


def ends(step: Callable[[], None], changes: int, monkeypatch: pytest.MonkeyPatch) -> bool:
    """Whether it ends before the power does, after so many changes of files."""
    left = iter(range(changes))

    def until_then(change: Callable[..., object]) -> Callable[..., object]:
        def may_fail(*given: object, **options: object) -> object:
            if next(left, None) is None:
                raise PowerCut
            return change(*given, **options)

        return may_fail

    with monkeypatch.context() as patched:
        for where, name in CHANGES:
            patched.setattr(where, name, until_then(getattr(where, name)))
        try:
            step()
            return True
        except PowerCut:
            return False


@pytest.mark.parametrize("step", ["set_aside", "bring_back"])
def test_keys_of_a_cluster_outlive_a_power_cut(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    """Wherever it comes while another cluster is tried, the node is what it was in the end."""
    for number in count():
        folder = ClusterStateDir(tmp_path / f"{number}")
        own = {path: f"secret {path.name}" for path in (*folder.of_cluster(), folder.member)}
        for path, text in own.items():
            folder.write(path, text)
        if step == "bring_back":
            folder.set_aside()
            folder.write(folder.certificate, "of a cluster that refused")
        ended = ends(getattr(folder, step), number, monkeypatch)
        with folder.alone():
            assert {path: folder.read(path) for path in own} == own
            assert not folder.earlier.exists()
        if ended:
            assert number > len(own)
            return


@pytest.mark.parametrize("step", ["set_aside", "forget_earlier"])
def test_what_a_power_cut_has_left_half_done_is_not_in_the_way(tmp_path: Path, step: str) -> None:
    folder = ClusterStateDir(tmp_path)
    folder.write(folder.certificate, "own")
    if step == "forget_earlier":
        folder.set_aside()
    (tmp_path / "earlier.part").mkdir()
    (tmp_path / "earlier.part/node.crt").touch()
    getattr(folder, step)()
    left = {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*")}
    assert left == ({"earlier", "earlier/node.crt"} if step == "set_aside" else set())


def test_files_keep_the_names_that_members_have_on_their_disks() -> None:
    names = {
        "authority": "authority.crt",
        "authority_secret": "authority.pem",
        "key": "node.key",
        "certificate": "node.crt",
        "serving_key": "serving.key",
        "serving": "serving.pem",
        "revoked": "revoked.crl",
        "request": "join.json",
        "pcsd_token": "pcsd-token",
        "quorum_device": "qdevice.pem",
    } | {name: name for name in ("rotation", "member", "left", "earlier")}
    for meaning, name in names.items():
        assert getattr(ClusterStateDir(), meaning) == Path("/var/lib/slipway/cluster", name)


def test_only_root_gets_into_the_folder(tmp_path: Path) -> None:
    written, locked = ClusterStateDir(tmp_path / "a/b"), ClusterStateDir(tmp_path / "c/d")
    written.write(written.authority, "for all", secret=False)
    with locked.alone():
        locked.set_aside()
    modes = [x.stat().st_mode & 0o777 for x in (written.root, locked.root, locked.earlier)]
    assert modes == [0o700] * 3 and written.authority.stat().st_mode & 0o777 == 0o644
