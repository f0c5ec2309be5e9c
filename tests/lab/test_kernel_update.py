"""Another kernel, installed by apt on a node, lands on every ESP and starts, ZFS included."""

from __future__ import annotations

import json
import os
import shutil
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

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
from image.rootfs.zfs import (
    CompiledModules,
    build_zfs_debs,
    format_modules_package_name,
)
from image.rootfs.zfs_modules import compile_zfs_modules
from image.serve.paths import OUT
from image.tryout.install import LOGIN_TIMEOUT, InstalledNode, wait_until_ready
from image.tryout.ssh import SshLogin
from tests.lab.cells import install_cell
from tests.lab.conftest import empty_folder
from tests.lab.installer import Installer
from tests.lab.nodes import power_off
from tests.lab.web_server import served
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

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


@pytest.fixture(scope="module")
def update(built_iso: Path) -> Update:
    """Made once for a kernel and an OpenZFS, and kept in the build's cache."""
    manifest = json.loads((built_iso.parent / "manifest.json").read_text())
    tree = CACHE / "steps/packages" / manifest["steps"]["packages"]
    inputs = {"zfs-packages": manifest["steps"]["zfs-packages"]}
    step = BuildStep("kernel-update", inputs, lambda folder, _: make_update(tree, folder))
    cache = StepCache(CACHE / "steps")
    repository = cache.find(step) or cache.make(step, lambda _: None)
    (image,) = repository.glob("linux-image-*.deb")
    return Update(image.name.partition("_")[0].removeprefix("linux-image-"), repository)


def make_update(tree: Path, repository: Path) -> None:
    """Fill the folder, as a build does it for its own kernel. tree: of the build's packages."""
    work = empty_folder("kernel-update")
    keys, apt = SiteKeys(Path(os.environ["SLIPWAY_KEYS"])), CACHE / "apt"
    with mount_overlay([tree / "root"], work / "overlay") as (root, _):
        made = Update(read_kernel_version(root).replace("-amd64", "-cloud-amd64"), repository)
        (root / "boot" / f"vmlinuz-{read_kernel_version(root)}").unlink()
        with mount_system_filesystems(root):
            apt_install(root, apt, [made.image], lambda _: None)
        (package,) = (root / APT_CACHE_DIR).glob(f"{made.image}_*.deb")
        shutil.copy(package, repository)
        modules = work / "modules"
        compile_zfs_modules(root, apt, modules, lambda _: None)
        (source,) = read_lock(OUT / USED_LOCK_NAME).select(locking.SOURCE)
        compiled = CompiledModules(root, modules, source.version)
        build_zfs_debs(compiled, keys, apt, TOP, repository)
    shutil.rmtree(work)
    listed = run(["dpkg-scanpackages", "--multiversion", "."], cwd=repository).stdout
    write_atomically(repository / "Packages", listed)


def install_update(ssh: SshLogin, update: Update, packages: list[str]) -> None:
    """Install the packages from the repository, and no others."""
    with served(update.repository) as address:
        ssh.run(["tee", SOURCE], input=f"deb [trusted=yes] {address} ./\n")
        ssh.run(["apt-get", *APT, "update"])
        ssh.run(["apt-get", *APT, "install", "--yes", *packages], limit=UPDATE_LIMIT)


@pytest.mark.parametrize("layout", ["lvm-ext4", "zfs-raid1"])
def test_a_new_kernel_starts(layout: str, update: Update, installer: Installer) -> None:
    logs = empty_folder(f"kernel-update-{layout}")
    cell = install_cell(layout, "uefi", installer, logs)
    update_and_restart(cell.node, update, logs, zfs=layout.startswith("zfs"))
    shutil.rmtree(cell.node.home)


def update_and_restart(node: InstalledNode, update: Update, logs: Path, *, zfs: bool) -> None:
    """Update the kernel, and restart from the first disk alone."""
    packages = [update.image]
    with node.boot(logs / "update") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        assert node.ssh.output("uname", "-r") != update.kernel
        if zfs:
            packages.append(format_modules_package_name(update.kernel))
        install_update(node.ssh, update, packages)
        status = node.ssh.run(["slipway", "boot", "status"], check=False)
        assert status.status == 0, status.stdout
        assert status.stdout.count("up to date") == len(node.spec.disks)
        assert update.kernel in status.stdout
        power_off(node, machine)
    alone = replace(node, spec=replace(node.spec, disks=node.spec.disks[:1]))
    with alone.boot(logs / "updated") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        assert node.ssh.output("uname", "-r") == update.kernel
        if zfs:
            assert node.ssh.output("findmnt", "-no", "FSTYPE", "/") == "zfs"
            module = node.ssh.output("modinfo", "-F", "vermagic", "zfs")
            assert module.startswith(update.kernel)
