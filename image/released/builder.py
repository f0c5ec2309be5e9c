"""The released builder, which installed from the mirror and took a release's files from trees."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from agent.lifecycle.upgrade.installed import is_older
from agent.node.stack import SoftwareStack
from image.core import chroot
from image.core.cache import BuildStep
from image.core.lock import parse_paragraphs
from image.core.package_pool import PackagePool
from image.core.progress import OutputListener
from image.core.site_keys import SiteKeys
from image.pipeline import locking
from image.pipeline.steps import INSTALL_ISO_NAME, ISO_NAME, BuildSteps, StepResult
from image.rootfs import base, zfs, zfs_modules

ZFS_VERSION, ARCHIVED = "zfs-version", "archives"


class Steps(BuildSteps):
    """The steps for the cache's lock. `apt` holds sources.list and apt.conf."""

    apt: Path

    def __init__(self, top: Path, apt: Path, *rest: Any, **named: Any) -> None:
        """Take `keys`, `stack_file`, `stack` and `epoch`; 0.1.0 had no `keys`."""
        if len(rest) + len(named) == 3 and "keys" not in named:
            keys = SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))
            keys.make()
            rest = (keys, *rest)
        self._set_up(top, apt, *rest, **named)

    def _set_up(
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

    def live(self, tree: StepResult, zfs_packages: Any = None, *, modules: Any = None) -> BuildStep:
        """The live system. 0.1.0 passed the compiled `modules` instead of their packages."""
        return self._with_packages(tree, modules or zfs_packages, partial(super().live, tree))

    def zfs(
        self,
        tree: StepResult,
        zfs_packages: Any = None,
        node_image: Any = None,
        *,
        modules: Any = None,
    ) -> BuildStep:
        """The layer for nodes with ZFS; see `live`."""
        define = partial(super().zfs, tree, node_image=node_image)
        return self._with_packages(tree, modules or zfs_packages, define)

    def iso(
        self, files: dict[str, Path], upgrades: Any = None, parts: Any = None, loaders: Any = None
    ) -> BuildStep:
        """An ISO image. 0.1.0 passed no `upgrades`, and had only one name for the file."""
        if parts is None:
            upgrades, parts = None, upgrades
        step = super().iso(files, upgrades, parts, loaders)

        def make(folder: Path, hear: OutputListener) -> None:
            step.make(folder, hear)
            (folder / ISO_NAME).hardlink_to(folder / INSTALL_ISO_NAME)

        return step if upgrades else BuildStep("iso", step.inputs, make)

    def _with_packages(
        self, tree: StepResult, given: StepResult, define: Callable[[StepResult], BuildStep]
    ) -> BuildStep:
        if given.name != "zfs-modules":
            return define(given)
        packages = self.zfs_packages(tree, given)

        def make(folder: Path, hear: OutputListener) -> None:
            with TemporaryDirectory(dir=folder) as made:
                packages.make(Path(made), hear)
                define(StepResult(packages.name, packages.id, Path(made))).make(folder, hear)

        return replace(define(StepResult(packages.name, packages.id, given.folder)), make=make)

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
