"""Run the build: obtain the result of every step in order, then publish the output."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from agent import __version__
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.upgrade.releases import REPOSITORY
from image.admin import admin_deb, wheel
from image.core.cache import BuildStep, StepCache, hash_file
from image.core.changelog import read_newest_release
from image.core.hard_links import link_or_copy, link_tree
from image.core.progress import BuildProgress
from image.media import netboot
from image.packaging import agent_deb
from image.packaging.repository import publish_release
from image.pipeline.steps import ISO_NAME, BuildSteps, StepResult, collect_medium_files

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

    def run(self) -> None:
        """Run the steps that are not cached, and publish the result unless `out` is up to date."""
        check_output_dir(self.out)
        results = self._obtain_all()
        steps = {name: result.id for name, result in results.items()}
        files = [
            results["iso"].folder / ISO_NAME,
            agent_deb.agent_deb_path(results["package"].folder),
            wheel.wheel_path(results["wheel"].folder),
            admin_deb.admin_deb_path(results["administrator"].folder),
        ]
        tree, repository = self.out / NETBOOT_DIR, self.out / REPOSITORY
        if is_published(steps, [*files, tree, repository], self.out):
            print(f"nothing has changed: {self.out / ISO_NAME}")
            return
        publish_files(files, self.out)
        publish_release(results["release"].folder, repository)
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
        size = files[0].stat().st_size / 1e6
        seconds = self.progress.total()
        print(f"{self.out / ISO_NAME}: {size:.0f} MB, and {NETBOOT_DIR}/, built in {seconds:.0f} s")

    def _obtain_all(self) -> dict[str, StepResult]:
        tree = self._obtain(self.steps.packages())
        modules = self._obtain(self.steps.zfs_modules(tree))
        zfs_packages = self._obtain(self.steps.zfs_packages(tree, modules))
        live_system = self._obtain(self.steps.live(tree, zfs_packages))
        deb = self._obtain(self.steps.package(tree))
        node_image = self._obtain(self.steps.node(tree, deb))
        zfs = self._obtain(self.steps.zfs(tree, zfs_packages, node_image))
        upgrades = self._obtain(self.steps.release(tree, zfs_packages, zfs, deb))
        template = self._obtain(self.steps.debian_template())
        installer = self._obtain(self.steps.installer(live_system, node_image, zfs, template))
        parts = (live_system, node_image, zfs, template, installer)
        files = collect_medium_files(*parts)
        iso = self._obtain(self.steps.iso(files, upgrades, parts))
        netboot_tree = self._obtain(self.steps.netboot(files, parts))
        python_package = self._obtain(self.steps.wheel())
        admin_package = self._obtain(self.steps.administrator(python_package))
        packages = (deb, python_package, admin_package)
        results = (tree, modules, zfs_packages, *packages, *parts, upgrades, iso, netboot_tree)
        return {result.name: result for result in results}

    def _obtain(self, step: BuildStep) -> StepResult:
        folder = self.cache.find(step)
        if folder:
            self.progress.taken(step.name)
        else:
            with self.progress.stage(step.name, self.cache.why(step)) as on_line:
                folder = self.cache.make(step, on_line)
        return StepResult(step.name, step.id, folder)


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
    sums = (f"{hash_file(out / file.name)}  {file.name}\n" for file in files)
    (out / CHECKSUMS_FILE).write_text("".join(sums))


def list_installed_packages(root: Path) -> dict[str, str]:
    """Return the version of every package that is installed in the tree."""
    query = ["dpkg-query", f"--admindir={root / 'var/lib/dpkg'}", "--show"]
    lines = run([*query, "--showformat=${Package} ${Version}\n"]).stdout.splitlines()
    return dict(sorted(line.split(" ", 1) for line in lines))


def read_release_epoch(changelog: Path) -> int:
    """Return the newest release's date in seconds since 1970, the timestamp of all built files."""
    return int(read_newest_release(changelog).date.timestamp())
