"""Run the build: obtain the result of every step in order, then publish the output."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from agent import __version__
from agent.core.command import run
from agent.core.errors import SlipwayError
from agent.upgrade.releases import REPOSITORY
from image.admin import admin_deb, wheel
from image.core.cache import Cache, Step, file_sha256
from image.core.changelog import newest_release
from image.core.hard_links import link_or_copy, link_tree
from image.core.progress import Progress
from image.media import netboot
from image.packaging import agent_deb
from image.packaging.repository import publish_release
from image.pipeline.steps import ISO_NAME, Made, Steps, medium_files

MANIFEST = "manifest.json"
SUMS = "SHA256SUMS"
NETBOOT = "netboot"


@dataclass(frozen=True)
class Build:
    """One run of the builder. `out` is the output directory."""

    steps: Steps
    cache: Cache
    progress: Progress
    out: Path

    def run(self) -> None:
        """Run the steps that are not cached, and publish the result unless `out` is up to date."""
        check_place(self.out)
        results = self._obtain_all()
        steps = {name: result.id for name, result in results.items()}
        files = [
            results["iso"].folder / ISO_NAME,
            agent_deb.package_file(results["package"].folder),
            wheel.wheel_file(results["wheel"].folder),
            admin_deb.administrator_package_file(results["administrator"].folder),
        ]
        tree, repository = self.out / NETBOOT, self.out / REPOSITORY
        if is_published(steps, [*files, tree, repository], self.out):
            print(f"nothing has changed: {self.out / ISO_NAME}")
            return
        publish(files, self.out)
        publish_release(results["release"].folder, repository)
        link_tree(results["netboot"].folder / netboot.TREE, tree)
        manifest = {
            "version": __version__,
            "epoch": self.steps.epoch,
            "steps": steps,
            "sizes_bytes": {file.name: file.stat().st_size for file in files},
            "seconds": {name: result.seconds for name, result in results.items()},
            "packages": installed_packages(results["packages"].folder / "root"),
        }
        (self.out / MANIFEST).write_text(json.dumps(manifest, indent=2) + "\n")
        size = files[0].stat().st_size / 1e6
        seconds = self.progress.total()
        print(f"{self.out / ISO_NAME}: {size:.0f} MB, and {NETBOOT}/, built in {seconds:.0f} s")

    def _obtain_all(self) -> dict[str, Made]:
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
        files = medium_files(*parts)
        iso = self._obtain(self.steps.iso(files, upgrades, parts))
        netboot_tree = self._obtain(self.steps.netboot(files, parts))
        python_package = self._obtain(self.steps.wheel())
        admin_package = self._obtain(self.steps.administrator(python_package))
        packages = (deb, python_package, admin_package)
        results = (tree, modules, zfs_packages, *packages, *parts, upgrades, iso, netboot_tree)
        return {result.name: result for result in results}

    def _obtain(self, step: Step) -> Made:
        folder = self.cache.find(step)
        if folder:
            self.progress.taken(step.name)
        else:
            with self.progress.stage(step.name, self.cache.why(step)) as on_line:
                folder = self.cache.make(step, on_line)
        return Made(step.name, step.id, folder)


def check_place(out: Path) -> None:
    """Raise SlipwayError if publishing would replace a netboot directory that no build created."""
    if (out / NETBOOT).exists() and not (out / SUMS).exists():
        raise SlipwayError(
            "the build would replace this directory, which it did not create",
            where=str(out / NETBOOT),
            hint="Move it, or choose another output directory with --out.",
        )


def is_published(steps: dict[str, str], files: Sequence[Path], out: Path) -> bool:
    """Return whether `out` already holds the results of these steps."""
    manifest = out / MANIFEST
    wanted = [manifest, out / SUMS, *(out / file.name for file in files)]
    if not all(path.exists() for path in wanted):
        return False
    return bool(json.loads(manifest.read_text())["steps"] == steps)


def publish(files: Sequence[Path], out: Path) -> None:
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
    sums = (f"{file_sha256(out / file.name)}  {file.name}\n" for file in files)
    (out / SUMS).write_text("".join(sums))


def installed_packages(root: Path) -> dict[str, str]:
    """Return the version of every package that is installed in the tree."""
    query = ["dpkg-query", f"--admindir={root / 'var/lib/dpkg'}", "--show"]
    lines = run([*query, "--showformat=${Package} ${Version}\n"]).stdout.splitlines()
    return dict(sorted(line.split(" ", 1) for line in lines))


def release_epoch(changelog: Path) -> int:
    """Return the newest release's date in seconds since 1970, the timestamp of all built files."""
    return int(newest_release(changelog).date.timestamp())
