"""The released builder, which installed from the mirror and took a release's files from trees."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path

from agent.node.stack import SoftwareStack
from agent.upgrade.installed import is_older
from image.core import chroot
from image.core.cache import BuildStep
from image.core.lock import parse_paragraphs
from image.core.package_pool import PackagePool
from image.core.progress import OutputListener
from image.core.site_keys import SiteKeys
from image.pipeline import locking
from image.pipeline.steps import BuildSteps, StepResult
from image.rootfs import base, zfs, zfs_modules

ZFS_VERSION, ARCHIVED = "zfs-version", "archives"


class Steps(BuildSteps):
    """The steps for the cache's lock. `apt` holds sources.list and apt.conf."""

    apt: Path

    def __init__(
        self,
        top: Path,
        apt: Path,
        keys: SiteKeys,
        stack_file: Path,
        stack: SoftwareStack,
        epoch: int,
    ) -> None:
        archive = apt.with_name("archive")
        lock, _ = locking.obtain_cached_lock(locking.list_requests(stack), apt, archive / "locks")
        pool = PackagePool(archive / "pool", apt)
        super().__init__(top, keys, stack_file, stack, epoch, lock, pool)
        self.apt = apt

    def zfs_modules(self, tree: StepResult) -> BuildStep:
        """The OpenZFS kernel modules. The lock names the tree's kernel."""
        del tree
        return self.compile_modules()

    def release(
        self, tree: StepResult, zfs_packages: StepResult, zfs_layer: StepResult, deb: StepResult
    ) -> BuildStep:
        """The signed repository. The lock names the packages of the tree and the layer."""
        del tree, zfs_layer
        return self.upgrades(deb, zfs_packages)


def make_packages(stack: SoftwareStack, apt: Path, folder: Path, hear: OutputListener) -> None:
    """Build the base tree with its package lists and files, and record the OpenZFS version."""
    base.build_base_tree(stack, apt, folder, hear)
    with chroot.mount_system_filesystems(folder / "root") as root:
        download = ["--yes", "--download-only", "--reinstall", "install", "?installed"]
        chroot.run_apt(root, apt, download, hear)
        lists = (root / "var/lib/apt/lists").glob("*_Packages")
        found = (x for path in lists for x in parse_paragraphs(path.read_text()))
        versions = [x["Version"] for x in found if x["Package"] == zfs_modules.SOURCE_PACKAGE]
    newest = next(x for x in versions if not any(is_older(x, other) for other in versions))
    (folder / ZFS_VERSION).write_text(newest)


def make_zfs_layer(
    lower: Sequence[Path], modules: Path, apt: Path, folder: Path, hear: OutputListener
) -> None:
    """Build the ZFS layer, and download its Debian packages into `folder`/archives."""
    zfs.build_zfs_layer(lower, modules, apt, folder, hear)
    with chroot.mount_overlay(lower, folder / "overlay") as (root, upper):
        with chroot.mount_system_filesystems(root):
            files = sorted(modules.glob("*.deb"))
            chroot.apt_install_files(root, apt, files, hear, ["--download-only"])
        shutil.copytree(upper / chroot.APT_CACHE_DIR, folder / ARCHIVED)
    shutil.rmtree(folder / "overlay")


def modules_folder(kernel: str) -> str:
    """Return the directory, relative to the root, where DKMS installs modules."""
    return f"usr/lib/modules/{kernel}/updates/dkms"


def add_modules(modules: Path, root: Path, kernel: str) -> None:
    """Copy compiled modules into a tree, and run depmod there."""
    shutil.copytree(modules / "modules", root / modules_folder(kernel), dirs_exist_ok=True)
    chroot.run_in_chroot(root, ["depmod", kernel])
