"""The Ceph layer: which stacks get it, and how it is reconciled with that of ZFS."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from image.core.stack_source import find_stack_file, read_stack_source
from image.pipeline.locking import CEPH, NODE, list_requests
from image.rootfs.ceph import find_identical_files


def test_only_a_stack_with_guests_and_a_cluster_requests_ceph() -> None:
    stack = read_stack_source(find_stack_file("kvm-ha")).stack
    requests = list_requests(stack)
    assert "ceph-osd" in requests[CEPH] and not set(requests[CEPH]) & set(requests[NODE])
    for missing in ("hypervisor", "cluster"):
        roles = tuple(role for role in stack.roles if role.name != missing)
        assert CEPH not in list_requests(stack.model_copy(update={"roles": roles}))


@pytest.fixture
def trees(tmp_path: Path) -> tuple[Path, Path]:
    """A layer, and a root that has the same files."""
    layer, root = tmp_path / "layer", tmp_path / "root"
    (layer / "etc").mkdir(parents=True)
    for name in ("same", "content", "mode"):
        (layer / "etc" / name).write_text("old")
    (layer / "link").symlink_to("missing")
    (layer / "retargeted").symlink_to("etc")
    shutil.copytree(layer, root, symlinks=True)
    return layer, root


def test_only_identical_files_are_left_to_the_zfs_layer(trees: tuple[Path, Path]) -> None:
    layer, root = trees
    (root / "etc/content").write_text("new")
    (root / "etc/mode").chmod(0o700)
    (root / "retargeted").unlink()
    (root / "retargeted").symlink_to("usr")
    assert list(map(str, find_identical_files(layer, root, root))) == ["etc/same", "link"]


def test_a_file_that_no_layer_would_correct_fails_the_build(trees: tuple[Path, Path]) -> None:
    layer, root = trees
    (root / "etc/content").write_text("of the Ceph layer")
    with pytest.raises(SlipwayError, match="cannot be combined") as raised:
        list(find_identical_files(layer, root, root / "empty"))
    assert raised.value.where == "/etc/content"
