"""The commands `build`, `lock`, `outdated`, `why-big` and `docs`."""

from __future__ import annotations

import argparse
import os
import sys
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from image.core.cache import BuildStep, StepCache
from image.core.lock import PackageLock, read_lock
from image.core.package_pool import PackagePool
from image.core.progress import BuildProgress
from image.core.site_keys import SiteKeys
from image.core.stack_source import DEFAULT_STACK, StackSource, find_stack_file, read_stack_source
from image.packaging.site_additions import check_site_additions
from image.pipeline import locking, outdated, why_big
from image.pipeline.build import Build, read_release_epoch
from image.pipeline.manual_site import build_manual_site
from image.pipeline.steps import ISO_NAME, USED_LOCK_NAME, BuildSteps
from image.rootfs import zfs_modules
from image.serve.paths import OUT

TOP = Path(__file__).resolve().parents[2]
NEW_KEY = """Created a new site key, {path}. Back up its directory.
  Nodes that were installed with another key do not trust it; see "Replacing the site's keys" in
  docs/upgrade.md."""


@dataclass(frozen=True)
class Workspace:
    """A stack, and the directories of its build."""

    source: StackSource
    cache: Path
    out: Path

    @classmethod
    def open(cls, stack: str | None) -> Workspace:
        """Return the workspace of the named stack or stack file. Raises SlipwayError."""
        source = read_stack_source(find_stack_file(stack or DEFAULT_STACK))
        out = OUT if source.is_default else OUT / f"stack-{source.stack.name}"
        return cls(source, Path(os.environ["SLIPWAY_CACHE"]), out)

    @property
    def apt(self) -> Path:
        return self.cache / "apt"

    @property
    def results(self) -> StepCache:
        own = None if self.source.is_default else self.cache / "stacks" / self.source.stack.name
        return StepCache(self.cache / "steps", own)

    def define_steps(self, locked: Path | None = None, *, refresh: bool = False) -> BuildSteps:
        """Return the steps for a lock file or a kept release, or else for the cache's lock."""
        requests = locking.list_requests(self.source.stack)
        if locked:
            lock = locking.read_matching_lock(locking.find_lock_file(locked), requests)
            _warn_about_tools(lock)
        else:
            folder = self.cache / "archive/locks"
            lock, changed = locking.obtain_cached_lock(requests, self.apt, folder, refresh=refresh)
            lock = replace(lock, tools=locking.read_tool_versions())
            if refresh:
                print(f"Packages that Debian has updated: {', '.join(changed) or 'none'}")
        keys = SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))
        for path in keys.make():
            print(NEW_KEY.format(path=path))
        kept = locked if locked and locked.is_dir() else None
        pool = PackagePool(self.cache / "archive/pool", self.apt, kept, lock.date)
        epoch = read_release_epoch(TOP / "CHANGELOG.md")
        return BuildSteps(TOP, keys, self.source.path, self.source.stack, epoch, lock, pool)


def build(options: argparse.Namespace) -> None:
    """Build the ISO images, the netboot files and the packages."""
    space = Workspace.open(options.stack)
    check_site_additions(space.source.files, space.source.debs)
    progress = BuildProgress(space.out / "logs", options.verbose)
    default = space.out / locking.LOCK_NAME
    locked = None if options.locked is None else Path(options.locked or default)
    steps = space.define_steps(locked, refresh=options.refresh)
    if options.zfs_modules:
        import_modules(options.zfs_modules, steps.compile_modules(), space.results)
    Build(steps, space.results, progress, space.out, not options.without_zfs).run()
    steps.pool.delete_unused(steps.lock)


def import_modules(file: Path, step: BuildStep, cache: StepCache) -> None:
    """Store exported modules as the step's result, if they were built from the same inputs."""
    inputs, modules = zfs_modules.read_exported_modules(file)
    if inputs != step.inputs:
        print(f"{file} is for another kernel, OpenZFS or compiler, and is not used.")
        return

    def unpack(folder: Path, _hear: object) -> None:
        zfs_modules.write_modules(modules, step.inputs, folder)

    cache.make(replace(step, make=unpack), print)


def write_lock(options: argparse.Namespace) -> None:
    """Write a lock file with Debian's newest packages. One that has them already is kept."""
    space = Workspace.open(options.stack)
    path = options.file or space.out / locking.LOCK_NAME
    if options.file and not path.parent.is_dir():
        raise SlipwayError("the lock file's directory does not exist", where=str(path.parent))
    try:
        before = read_lock(path) if path.exists() else None
    except SlipwayError as error:
        hint = "It was not overwritten. Delete it, or name another file with --file."
        raise SlipwayError(error.message, where=str(path), hint=hint) from error
    lock = locking.resolve_lock(locking.list_requests(space.source.stack), space.apt)
    changed = locking.list_changed_packages(before, lock) if before else []
    if before and not changed:
        # The date is part of the version of Slipway's packages.
        lock = replace(lock, date=before.date)
    write_atomically(path, lock.format(), mode=0o644)
    print(f"{path}: {len(lock.packages)} packages")
    if before:
        print(f"Packages that have changed: {', '.join(changed) or 'none'}")


def show_outdated(options: argparse.Namespace) -> None:
    """Print the locked packages for which Debian has updates."""
    space = Workspace.open(options.stack)
    used = space.out / USED_LOCK_NAME
    path = options.file or (used if used.exists() else space.out / locking.LOCK_NAME)
    lock = read_lock(locking.find_lock_file(path))
    updates = outdated.find_updates(lock, space.apt, partial(print, file=sys.stderr, flush=True))
    print(f"{path}:\n{outdated.format_updates(updates)}")


def show_sizes(options: argparse.Namespace) -> None:
    """Print what takes the space in the built ISO image."""
    out = Workspace.open(options.stack).out
    if not (out / ISO_NAME).exists():
        raise SlipwayError(
            "no ISO image was found", where=str(out), hint="Build one with: slipway build"
        )
    print(why_big.format_report(out / ISO_NAME, out / "netboot"))


def build_manual(_options: argparse.Namespace) -> None:
    """Build the manual as a static site."""
    print("Building the manual; this takes about half a minute.", flush=True)
    build_manual_site(TOP, OUT / "manual")
    print(OUT / "manual/index.html")


def _warn_about_tools(lock: PackageLock) -> None:
    present = locking.read_tool_versions()
    if differing := [name for name in present if present[name] != lock.tools.get(name)]:
        print(
            "warning: the result may differ from other builds of this lock, because the tools tree "
            f"has other versions of: {', '.join(differing)}"
        )


REPORTS = {
    "lock": write_lock,
    "outdated": show_outdated,
    "why-big": show_sizes,
    "docs": build_manual,
}
