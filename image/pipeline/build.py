"""One run of the builder: obtain every step in order, then publish what a user gets."""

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
    """The builder at work. out: the folder of what a user gets."""

    steps: Steps
    cache: Cache
    progress: Progress
    out: Path

    def run(self) -> None:
        """Build what is not there yet, and publish it in `out` unless that is there already."""
        check_place(self.out)
        made = self._obtain_all()
        steps = {name: result.id for name, result in made.items()}
        files = [
            made["iso"].folder / ISO_NAME,
            agent_deb.package_file(made["package"].folder),
            wheel.wheel_file(made["wheel"].folder),
            admin_deb.administrator_package_file(made["administrator"].folder),
        ]
        tree, repository = self.out / NETBOOT, self.out / REPOSITORY
        if is_published(steps, [*files, tree, repository], self.out):
            print(f"nothing has changed: {self.out / ISO_NAME}")
            return
        publish(files, self.out)
        publish_release(made["release"].folder, repository)
        link_tree(made["netboot"].folder / netboot.TREE, tree)
        manifest = {
            "version": __version__,
            "epoch": self.steps.epoch,
            "steps": steps,
            "sizes_bytes": {file.name: file.stat().st_size for file in files},
            "seconds": {name: result.seconds for name, result in made.items()},
            "packages": installed_packages(made["packages"].folder / "root"),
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
        tree_of_netboot = self._obtain(self.steps.netboot(files, parts))
        python_package = self._obtain(self.steps.wheel())
        for_administrators = self._obtain(self.steps.administrator(python_package))
        packages = (deb, python_package, for_administrators)
        made = (tree, modules, zfs_packages, *packages, *parts, upgrades, iso, tree_of_netboot)
        return {result.name: result for result in made}

    def _obtain(self, step: Step) -> Made:
        folder = self.cache.find(step)
        if folder:
            self.progress.taken(step.name)
        else:
            with self.progress.stage(step.name, self.cache.why(step)) as hear:
                folder = self.cache.make(step, hear)
        return Made(step.name, step.id, folder)


def check_place(out: Path) -> None:
    """Refuse a folder in which the netboot files would take the place of something else."""
    if (out / NETBOOT).exists() and not (out / SUMS).exists():
        raise SlipwayError(
            "there is something that no build has made",
            where=str(out / NETBOOT),
            hint="Name another folder with --out, or move it away.",
        )


def is_published(steps: dict[str, str], files: Sequence[Path], out: Path) -> bool:
    """Whether `out` holds what these steps make."""
    manifest = out / MANIFEST
    wanted = [manifest, out / SUMS, *(out / file.name for file in files)]
    if not all(path.exists() for path in wanted):
        return False
    return bool(json.loads(manifest.read_text())["steps"] == steps)


def publish(files: Sequence[Path], out: Path) -> None:
    """Put finished files in `out`, as hard links where the file system allows, with digests.

    Those of the last build go, and nothing else: prepared media lie beside them.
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
    """Every package of the tree with its version."""
    query = ["dpkg-query", f"--admindir={root / 'var/lib/dpkg'}", "--show"]
    lines = run([*query, "--showformat=${Package} ${Version}\n"]).stdout.splitlines()
    return dict(sorted(line.split(" ", 1) for line in lines))


def release_epoch(changelog: Path) -> int:
    """Seconds since 1970 of the newest release's date: the time stamp of everything built."""
    return int(newest_release(changelog).date.timestamp())
