"""The command lines of the builder's tools, as data."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from agent import __version__
from agent.core.errors import SlipwayError
from agent.node import stack
from image.core.changelog import read_newest_release
from image.core.chroot import make_mksquashfs_command
from image.core.debian_archive import list_stack_packages
from image.core.reproducible import fix_environment
from image.media.iso import IsoContents, esp_size_kib, make_xorriso_command
from image.pipeline.build import read_release_epoch
from image.rootfs.base import clamp_file_times, make_bootstrap_command
from tests.places import TOP


def kvm_ha() -> stack.SoftwareStack:
    return stack.load(TOP / "image/stacks/kvm-ha.toml")


def test_the_stack_has_what_the_node_needs() -> None:
    names = list_stack_packages(kvm_ha())
    assert {"linux-image-amd64", "lvm2", "libvirt-daemon-system", "pacemaker", "cockpit-ws"} <= set(
        names
    )
    assert names == sorted(set(names))


def test_mmdebstrap_makes_no_initramfs_and_starts_nothing() -> None:
    arguments = make_bootstrap_command(kvm_ha(), Path("/apt"), Path("/root-tree"))
    assert arguments[-3:] == ["trixie", "/root-tree", "/apt/sources.list"]
    assert "--aptopt=/apt/apt.conf" in arguments
    assert any("policy-rc.d" in argument for argument in arguments)


def test_squashfs_exclusions_come_last() -> None:
    arguments = make_mksquashfs_command(Path("/tree"), Path("/out"), ("boot/*", "proc/*"))
    assert arguments[:3] == ["mksquashfs", "/tree", "/out"]
    assert arguments[-3:] == ["-e", "boot/*", "proc/*"]
    assert "-e" not in make_mksquashfs_command(Path("/tree"), Path("/out"))


def test_xorriso_appends_the_esp_and_grafts_big_files_in() -> None:
    contents = IsoContents({"live/vmlinuz": Path("/k"), "live/initrd.img": Path("/i")}, 1)
    arguments = make_xorriso_command(contents, Path("/tree"), Path("/esp"), Path("/out.iso"))
    at = arguments.index("-append_partition")
    assert arguments[at : at + 4] == ["-append_partition", "2", "0xef", "/esp"]
    assert "--interval:appended_partition_2:all::" in arguments
    assert arguments[-3:] == ["/tree", "live/initrd.img=/i", "live/vmlinuz=/k"]


def test_the_marker_differs_between_releases() -> None:
    assert IsoContents({}, 1).marker != IsoContents({}, 2).marker
    assert IsoContents({}, 1).marker == IsoContents({}, 1).marker


def test_the_esp_has_room_in_whole_64_kib(tmp_path: Path) -> None:
    file = tmp_path / "grub"
    file.write_bytes(b"x" * 1_000_000)
    size = esp_size_kib([file, file])
    assert size % 64 == 0
    assert size * 1024 > 2_000_000


def test_the_epoch_is_the_newest_release(tmp_path: Path) -> None:
    changelog = tmp_path / "CHANGELOG.md"
    changelog.write_text("# Changes\n\n## 0.2.0 (1970-01-02)\n\n## 0.1.0 (1970-01-01)\n")
    assert read_release_epoch(changelog) == 86400
    changelog.write_text("# Changes\n")
    with pytest.raises(SlipwayError, match="no release"):
        read_release_epoch(changelog)


def test_the_changelog_dates_this_version():
    """Otherwise the packages would ship the changes of the previous release."""
    assert read_newest_release(TOP / "CHANGELOG.md").version == __version__


def test_the_base_tree_does_not_show_when_it_was_built(tmp_path):
    (tmp_path / "shipped").touch()
    os.utime(tmp_path / "shipped", (5, 5))
    (tmp_path / "generated").symlink_to("shipped")
    with fix_environment(9):
        clamp_file_times(tmp_path)
    assert [(tmp_path / x).lstat().st_mtime for x in ("shipped", "generated", ".")] == [5, 9, 9]
