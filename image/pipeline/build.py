"""Run the build: plan its steps, run those that are not cached, and publish the output."""

from __future__ import annotations

import json
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from agent import __version__
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.process import run
from agent.lifecycle.upgrade.releases import REPOSITORY
from image.admin import admin_deb, wheel
from image.core.cache import BuildStep, StepCache, hash_file
from image.core.changelog import read_newest_release
from image.core.hard_links import link_or_copy, link_tree
from image.core.progress import BuildProgress
from image.core.stack_source import read_stack_source
from image.media import netboot
from image.packaging import agent_deb
from image.packaging.repository import publish_release
from image.pipeline.locking import BUILD_INPUTS_DIR, LOCK_NAME
from image.pipeline.scheduler import run_steps
from image.pipeline.steps import (
    BOM_NAME,
    INSTALL_ISO_NAME,
    ISO_NAME,
    USED_LOCK_NAME,
    BuildSteps,
    StepResult,
    collect_medium_files,
)
from image.rootfs.ceph import list_ceph_packages
from image.rootfs.unit_names import check_unit_names
from image.rootfs.zfs_modules import EXPORT_NAME
from installer.core.medium import NODE_IMAGE, ZFS_IMAGE

MANIFEST = "manifest.json"
CHECKSUMS_FILE = "SHA256SUMS"
NETBOOT_DIR = "netboot"


@dataclass(frozen=True)
class Build:
    """One run of the builder. `out` is the output directory."""

    steps: BuildSteps
    cache: StepCache
    progress: BuildProgress
    out: Path
    with_zfs: bool = True

    def run(self) -> None:
        """Run the steps that are not cached, and publish the result unless `out` is up to date."""
        check_output_dir(self.out)
        planned = self.plan()
        with ExitStack() as reserved:
            for step in planned:
                reserved.enter_context(self.cache.reserve(step))
            run_steps(planned, self.cache, self.progress)
            results = {step.name: self._predict(step) for step in planned}
            self._check_units(results)
            with file_lock(self.progress.logs / "publishing"):
                self._publish(results)

    def plan(self) -> list[BuildStep]:
        """Return the steps of this build. Each comes after those that it needs."""
        steps, planned = self.steps, list[BuildStep]()

        def add(step: BuildStep) -> StepResult:
            planned.append(step)
            return self._predict(step)

        tree = add(steps.packages())
        zfs_packages = None
        if self.with_zfs:
            zfs_packages = add(steps.zfs_packages(tree, add(steps.compile_modules())))
        live_system = add(steps.live(tree, zfs_packages))
        has_files = read_stack_source(steps.stack_file).files is not None
        deb = add(steps.package(tree if has_files else None))
        node_image = add(steps.node(tree, deb))
        zfs = add(steps.zfs(tree, zfs_packages, node_image)) if zfs_packages else None
        ceph_package, ceph = None, list[StepResult]()
        if list_ceph_packages(steps.stack):
            ceph_package = add(steps.ceph_package())
            ceph.append(add(steps.ceph(tree, ceph_package, node_image)))
            if zfs_packages and zfs:
                ceph.append(add(steps.zfs_ceph(tree, zfs_packages, node_image, zfs, ceph[0])))
        upgrades = add(steps.upgrades(deb, zfs_packages, ceph_package))
        template = add(steps.debian_template())
        installer = add(steps.installer(live_system, node_image, zfs, template, ceph))
        files = collect_medium_files(live_system, node_image, zfs, template, installer, ceph)
        # The installer's ID covers the other parts, because it holds their digests.
        parts, loaders = [installer], add(steps.boot_loaders())
        add(steps.iso(files, None, parts, loaders))
        add(steps.iso(files, upgrades, parts, loaders))
        add(steps.netboot(files, parts, loaders))
        add(steps.bill(tree, deb, zfs_packages, ceph_package))
        add(steps.administrator(add(steps.wheel())))
        add(steps.used_lock())
        return planned

    def _predict(self, step: BuildStep) -> StepResult:
        return StepResult(step.name, step.id, self.cache.locate(step))

    def _check_units(self, results: dict[str, StepResult]) -> None:
        images = [results["node"].folder / NODE_IMAGE]
        images += [results["zfs"].folder / ZFS_IMAGE] if self.with_zfs else []
        check_unit_names(self.steps.stack, images, results["packages"].folder / "root")

    def _publish(self, results: dict[str, StepResult]) -> None:
        steps = {name: result.id for name, result in results.items()}
        files = [
            results["iso"].folder / ISO_NAME,
            results["install-iso"].folder / INSTALL_ISO_NAME,
            agent_deb.agent_deb_path(results["package"].folder),
            wheel.wheel_path(results["wheel"].folder),
            admin_deb.admin_deb_path(results["administrator"].folder),
            results["bill"].folder / BOM_NAME,
            results["lock"].folder / USED_LOCK_NAME,
            *([results["zfs-modules"].folder / EXPORT_NAME] if self.with_zfs else []),
        ]
        tree, repository = self.out / NETBOOT_DIR, self.out / REPOSITORY
        if is_published(steps, [*files, tree, repository], self.out):
            print(f"nothing has changed: {self.out / ISO_NAME}")
            return
        publish_files(files, self.out)
        self._keep_build_inputs(publish_release(results["release"].folder, repository))
        link_tree(results["netboot"].folder / netboot.TREE_DIR, tree)
        manifest = {
            "version": __version__,
            "epoch": self.steps.epoch,
            "steps": steps,
            "sizes_bytes": {file.name: file.stat().st_size for file in files},
            "seconds": {name: result.seconds for name, result in results.items()},
            "packages": list_installed_packages(results["packages"].folder / "root"),
        }
        (self.out / MANIFEST).write_text(json.dumps(manifest, indent=2) + "\n")
        full, small = (f"{self.out / x.name}: {x.stat().st_size / 1e6:.0f} MB" for x in files[:2])
        print(f"{small}, for installations")
        print(f"{full}, and {NETBOOT_DIR}/, built in {self.progress.total():.0f} s")

    def _keep_build_inputs(self, release: Path) -> None:
        """Add to a release what --locked needs to build it again without a mirror."""
        lock, folder = self.steps.lock, release / BUILD_INPUTS_DIR
        others = [x for x in lock.packages if not (release / "pool" / x.file_name).exists()]
        self.steps.pool.copy_present(others, folder)
        write_atomically(folder / LOCK_NAME, lock.format(), mode=0o644)


def check_output_dir(out: Path) -> None:
    """Raise SlipwayError if publishing would replace a netboot directory that no build created."""
    if (out / NETBOOT_DIR).exists() and not (out / CHECKSUMS_FILE).exists():
        raise SlipwayError(
            "the build would replace this directory, which it did not create",
            where=str(out / NETBOOT_DIR),
            hint="Move it, or choose another output directory with --out.",
        )


def is_published(steps: dict[str, str], files: Sequence[Path], out: Path) -> bool:
    """Return whether `out` already holds the results of these steps."""
    manifest = out / MANIFEST
    wanted = [manifest, out / CHECKSUMS_FILE, *(out / file.name for file in files)]
    if not all(path.exists() for path in wanted):
        return False
    return bool(json.loads(manifest.read_text())["steps"] == steps)


def publish_files(files: Sequence[Path], out: Path) -> None:
    """Hard-link or copy the finished files into `out`, and write their checksums.

    Only the previous build's files are deleted, because `out` may also hold prepared images.
    """
    manifest = out / MANIFEST
    before = json.loads(manifest.read_text())["sizes_bytes"] if manifest.exists() else {}
    manifest.unlink(missing_ok=True)
    for name in {*before, *(file.name for file in files)}:
        (out / name).unlink(missing_ok=True)
    for file in files:
        link_or_copy(file, out / file.name)
    with ThreadPoolExecutor() as threads:
        digests = threads.map(hash_file, (out / file.name for file in files))
    sums = (f"{digest}  {file.name}\n" for digest, file in zip(digests, files, strict=True))
    (out / CHECKSUMS_FILE).write_text("".join(sums))


def list_installed_packages(root: Path) -> dict[str, str]:
    """Return the version of every package that is installed in the tree."""
    query = ["dpkg-query", f"--admindir={root / 'var/lib/dpkg'}", "--show"]
    lines = run([*query, "--showformat=${Package} ${Version}\n"]).stdout.splitlines()
    return dict(sorted(line.split(" ", 1) for line in lines))


def read_release_epoch(changelog: Path) -> int:
    """Return the newest release's date in seconds since 1970, the timestamp of all built files."""
    return int(read_newest_release(changelog).date.timestamp())
