"""The kernels that the boot menu offers."""

from __future__ import annotations

from itertools import permutations
from pathlib import Path
from typing import Any

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import ProcessResult, run
from agent.node.boot import kernels
from agent.node.boot.kernels import installed_kernels, list_bootable_kernels, newest_first

ZFS_ROOT = ["root=ZFS=rpool/ROOT/slipway", "ro"]


def make_boot(root: Path, *names: str) -> None:
    (root / "boot").mkdir()
    for name in names:
        (root / "boot" / name).write_text(name)


def list_initrds(monkeypatch: pytest.MonkeyPatch, with_zfs: set[str]) -> None:
    """Stands in for lsinitramfs."""

    def fake(argv: list[str | Path], **options: Any) -> ProcessResult:
        if argv[0] != "lsinitramfs":
            return run(argv, **options)
        version = Path(argv[1]).name.removeprefix("initrd.img-")
        module = "zfs.ko.xz" if version in with_zfs else "zlua.ko"
        listing = f"usr\nusr/lib/modules/{version}/updates/dkms/{module}\nusr/sbin\n"
        return ProcessResult(("lsinitramfs",), 0, listing, "")

    monkeypatch.setattr(kernels, "run", fake)


def test_kernel_versions_compare_as_numbers() -> None:
    """A folder lists them in any order."""
    versions = ["6.12.117+deb13-amd64", "6.12.9+deb13-amd64", "6.2.0-amd64"]
    for listed in permutations(versions):
        assert newest_first(listed) == versions


def test_a_candidate_is_older_than_its_release() -> None:
    versions = ["6.13-rc7-amd64", "6.13-amd64", "6.12.9-amd64"]
    assert newest_first(versions) == [versions[1], versions[0], versions[2]]


def test_a_kernel_without_its_initrd_is_not_offered(tmp_path: Path) -> None:
    make_boot(tmp_path, "vmlinuz-1", "vmlinuz-2", "initrd.img-2")
    assert installed_kernels(tmp_path) == ["2"]


def test_the_last_kernel_stays_on_the_esp(tmp_path: Path) -> None:
    """Nothing to start is a damaged /boot, not a wish."""
    make_boot(tmp_path, "vmlinuz-1", "initrd.img-1", "vmlinuz-2")
    (tmp_path / "boot/initrd.img-1").write_text("")
    for parameters in (["root=UUID=x"], ZFS_ROOT):
        with pytest.raises(SlipwayError, match="no kernel with an initrd; nothing was changed"):
            list_bootable_kernels(tmp_path, parameters)


def test_a_kernel_that_cannot_mount_the_root_is_left_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    make_boot(tmp_path, "vmlinuz-1", "initrd.img-1", "vmlinuz-2", "initrd.img-2")
    list_initrds(monkeypatch, {"1"})
    assert list_bootable_kernels(tmp_path, ZFS_ROOT) == ["1"]
    assert list_bootable_kernels(tmp_path, ["root=UUID=x"]) == ["2", "1"]
    with_pool = ["root=UUID=x", "spl.spl_hostid=0x1"]
    assert list_bootable_kernels(tmp_path, with_pool) == ["2", "1"]
    (tmp_path / "usr/lib/modules/1/updates").mkdir(parents=True)
    (tmp_path / "usr/lib/modules/1/updates/zfs.ko.xz").touch()
    assert list_bootable_kernels(tmp_path, with_pool) == ["1"]
    list_initrds(monkeypatch, set())
    with pytest.raises(SlipwayError, match="no kernel has an initrd with ZFS"):
        list_bootable_kernels(tmp_path, ZFS_ROOT)
