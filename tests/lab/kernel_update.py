"""A kernel of another flavour as an update for an emulated node."""

from __future__ import annotations

import json
import os
import shutil
from dataclasses import dataclass
from pathlib import Path

from agent.core.files import write_atomically
from agent.core.process import run
from image.core.cache import BuildStep, StepCache
from image.core.chroot import (
    APT_CACHE_DIR,
    apt_install,
    mount_overlay,
    mount_system_filesystems,
    read_kernel_version,
)
from image.core.lock import read_lock
from image.core.site_keys import SiteKeys
from image.pipeline import locking
from image.pipeline.steps import USED_LOCK_NAME
from image.rootfs.zfs import CompiledModules, build_zfs_debs
from image.rootfs.zfs_modules import compile_zfs_modules
from image.serve.paths import OUT
from image.tryout.ssh import SshLogin
from tests.lab.conftest import empty_folder
from tests.lab.web_server import served
from tests.places import TOP

CACHE = Path(os.environ["SLIPWAY_CACHE"])
# Seconds for apt with an initrd made by an emulated processor.
UPDATE_LIMIT = 1800
SOURCE = "/etc/apt/sources.list.d/lab.list"
# No other repository is within a machine's reach.
APT = ("-o", f"Dir::Etc::sourcelist={SOURCE}", "-o", "Dir::Etc::sourceparts=-")


@dataclass(frozen=True)
class Update:
    """A kernel of another flavour. repository: a folder with its package, and OpenZFS for it."""

    kernel: str
    repository: Path

    @property
    def image(self) -> str:
        return f"linux-image-{self.kernel}"


def obtain_update(built_iso: Path, *, zfs: bool) -> Update:
    """Return the update, which the build's cache keeps. With `zfs`, it includes OpenZFS."""
    steps = json.loads((built_iso.parent / "manifest.json").read_text())["steps"]
    tree = CACHE / "steps/packages" / steps["packages"]
    basis = "zfs-packages" if zfs else "packages"
    step = BuildStep(
        "kernel-update", {basis: steps[basis]}, lambda folder, _: make_update(tree, folder, zfs)
    )
    cache = StepCache(CACHE / "steps")
    repository = cache.find(step) or cache.make(step, lambda _: None)
    (image,) = repository.glob("linux-image-*.deb")
    return Update(image.name.partition("_")[0].removeprefix("linux-image-"), repository)


def make_update(tree: Path, repository: Path, zfs: bool) -> None:
    """Fill the repository, as a build does for its own kernel. `tree` is the build's base tree."""
    work = empty_folder("kernel-update")
    keys, apt = SiteKeys(Path(os.environ["SLIPWAY_KEYS"])), CACHE / "apt"
    with mount_overlay([tree / "root"], work / "overlay") as (root, _):
        made = Update(read_kernel_version(root).replace("-amd64", "-cloud-amd64"), repository)
        (root / "boot" / f"vmlinuz-{read_kernel_version(root)}").unlink()
        with mount_system_filesystems(root):
            apt_install(root, apt, [made.image], lambda _: None)
        (package,) = (root / APT_CACHE_DIR).glob(f"{made.image}_*.deb")
        shutil.copy(package, repository)
        if zfs:
            modules = work / "modules"
            compile_zfs_modules(root, apt, modules, lambda _: None)
            (source,) = read_lock(OUT / USED_LOCK_NAME).select(locking.SOURCE)
            compiled = CompiledModules(root, modules, source.version)
            build_zfs_debs(compiled, keys, apt, TOP, repository)
    shutil.rmtree(work)
    listed = run(["dpkg-scanpackages", "--multiversion", "."], cwd=repository).stdout
    write_atomically(repository / "Packages", listed, mode=0o644)


def install_update(ssh: SshLogin, update: Update, packages: list[str]) -> None:
    """Install the packages from the repository, and no others."""
    with served(update.repository) as address:
        ssh.run(["tee", SOURCE], input=f"deb [trusted=yes] {address} ./\n")
        ssh.run(["apt-get", *APT, "update"])
        ssh.run(["apt-get", *APT, "install", "--yes", *packages], limit=UPDATE_LIMIT)
