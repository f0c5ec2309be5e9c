"""`./build.sh bench build`: a cold build without ZFS, beside the bare tools for the same packages.

With the argument `zfs`, it compiles OpenZFS with and without debug information instead.
"""

from __future__ import annotations

import os
import resource
import shutil
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.process import run
from image.core import chroot
from image.core.cache import StepCache
from image.pipeline import locking
from image.pipeline.commands import Workspace
from image.rootfs import node, zfs_modules

GOAL = 1.1


@dataclass
class Cost:
    """Seconds on the clock, and seconds of CPU time of all child processes."""

    wall: float = 0
    cpu: float = 0


def read_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


@contextmanager
def measure(title: str) -> Iterator[Cost]:
    cost, wall, cpu = Cost(), time.monotonic(), read_cpu_seconds()
    yield cost
    cost.wall, cost.cpu = time.monotonic() - wall, read_cpu_seconds() - cpu
    load = f"load {os.getloadavg()[0]:.1f}"
    print(f"{title:<40} {cost.wall:7.1f} s {cost.cpu:7.1f} CPU s   {load}", flush=True)


def run_bare_tools(space: Workspace, folder: Path) -> Cost:
    """Make the least that is an ISO of the live system's packages: one tree and one initrd.

    It has the build's options for dpkg and mksquashfs, and no container template or repository.
    """
    stack, root, medium = space.source.stack, folder / "root", folder / "medium"
    medium.mkdir(parents=True)
    requests = locking.list_requests(stack)
    names = [*requests[locking.NODE], *requests[locking.LIVE]]
    excluded = [f"--dpkgopt=path-exclude=/{pattern}" for pattern in stack.excluded]
    bootstrap = chroot.make_mmdebstrap_command(stack.suite, space.apt, root, names, excluded)
    with measure("bare tools") as total:
        with measure("  mmdebstrap"):
            run(bootstrap, env={"INITRD": "No"})
        with measure("  mkinitramfs"), chroot.mount_system_filesystems(root):
            kernel = chroot.read_kernel_version(root)
            chroot.run_in_chroot(root, ["mkinitramfs", "-o", "/initrd", kernel])
            (root / "initrd").rename(medium / "initrd")
        with measure("  mksquashfs"):
            run(chroot.make_mksquashfs_command(root, medium / "root", node.EXCLUDED_PATHS))
        with measure("  xorriso"):
            run(["xorriso", "-as", "mkisofs", "-o", folder / "bare.iso", medium])
    shutil.rmtree(folder)
    return total


def compare_with_bare_tools(space: Workspace, folder: Path) -> None:
    bare = run_bare_tools(space, folder / "bare")
    shutil.copytree(space.apt, folder / "cache/apt")
    variables = {"SLIPWAY_CACHE": f"{folder}/cache", "SLIPWAY_OUT": f"{folder}/out"}
    variables["SLIPWAY_KEYS"] = os.environ["SLIPWAY_KEYS"]
    with measure("cold build without ZFS") as cold:
        built = run(["python3", "-m", "image", "build", "--without-zfs"], env=variables)
    print(*(f"  {x}" for x in built.stdout.splitlines() if x.endswith("never built")), sep="\n")
    print(f"ratio: {cold.wall / bare.wall:.2f} (goal: {GOAL}); CPU: {cold.cpu / bare.cpu:.2f}")


def compare_debug_information(space: Workspace, folder: Path) -> None:
    steps, costs = space.define_steps(), []
    for title, variables in (("with", ()), ("without", zfs_modules.NO_DEBUG_INFO)):
        with measure(f"OpenZFS {title} debug information") as cost:
            StepCache(folder).make(steps.compile_modules(variables), lambda _: None)
        costs.append(cost)
    before, after = costs
    print(f"ratio: {after.wall / before.wall:.2f}; CPU: {after.cpu / before.cpu:.2f}")


def main() -> None:
    space = Workspace.open(None)
    with TemporaryDirectory(dir=space.cache, prefix="bench-") as name:
        Path(name).chmod(0o755)
        compare = compare_debug_information if sys.argv[1:] == ["zfs"] else compare_with_bare_tools
        compare(space, Path(name))


if __name__ == "__main__":
    main()
