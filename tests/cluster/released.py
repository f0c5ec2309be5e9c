"""Nodes and media of Slipway as they were released, built anew from their commits."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from agent.core.process import run
from image.core.cache import BuildStep, StepCache
from image.core.site_keys import SiteKeys
from tests.cluster.tree import CACHE, TOP, layers

COMMITS = {"0.2.0": "c12190a", "0.3.0": "60020f3", "0.4.0": "a421a880"}
# The release from which nodes can be upgraded.
PREVIOUS = "0.4.0"
# Runs in the source of any release. Only the layer of the node is needed, not its image.
MAKE = """
import sys
from pathlib import Path
packages, keys, folder = map(Path, sys.argv[1:])
top, stack = Path.cwd(), Path("image/stacks/kvm-ha.toml")
if Path("image/rootfs").exists():
    from image.core.site_keys import SiteKeys
    from image.core.stack_source import read_stack_source
    from image.packaging import agent_deb
    from image.rootfs import node
    agent_deb.build_node_debs(top, stack, SiteKeys(keys), folder, debian=packages)
    node.write_squashfs = lambda *_: None
    deb = agent_deb.agent_deb_path(folder)
    sys.exit(node.build_node_image(read_stack_source(stack).stack, packages, deb, folder, print))
from agent.node.stack import load
from image import node, package
from image.site_keys import SiteKeys
package.make_packages(top, stack, SiteKeys(keys), folder)
node.write_image = lambda *_: None
node.squashfs_arguments = lambda *_: ["true"]
node.make_node(load(stack), packages, next(folder.glob("slipway_*.deb")), folder, print)
"""
PUBLISH = """
import sys
from pathlib import Path
from tests.cluster.upgrades import publish_build
publish_build(Path(sys.argv[1]), 0)
"""


def released_layer(version: str = PREVIOUS) -> Path:
    """Return the node of a release as a layer over today's Debian packages; it is cached."""
    return _build_node(version) / "layer"


def released_scripts(version: str) -> Path:
    """Return the folder of the programs that the laboratory of a release ran on its nodes."""
    return _build_node(version) / "scripts"


def _build_node(version: str) -> Path:
    packages, keys = layers()[1], SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))

    def make(folder: Path, _hear: object) -> None:
        with _source(version, folder) as source:
            run(["python3", "-c", MAKE, packages, keys.folder, folder], cwd=source)
            (source / "tests/cluster").rename(folder / "scripts")

    inputs = {"packages": str(packages), "key": keys.packages.read_text(), "code": MAKE}
    step, cache = BuildStep(f"node-{version}", inputs, make), StepCache(CACHE)
    return cache.find(step) or cache.make(step, print)


def publish_previous_release(folder: Path) -> None:
    """Add the previous release to a repository, as its own `publish_build` does."""
    with _source(PREVIOUS, folder) as source:
        places = {name: os.environ[name] for name in ("SLIPWAY_CACHE", "SLIPWAY_KEYS")}
        run(["python3", "-c", PUBLISH, folder], cwd=source, env=places)


def released_iso(version: str = PREVIOUS) -> Path:
    """The ISO of a release, made once and kept in the build's cache.

    It has Debian's last point release without the updates since, so that there is something to
    upgrade: most of the time a kernel too.
    """
    home = Path(os.environ["SLIPWAY_CACHE"])
    own = home / "steps" / f"release-{version}"
    iso = own / "slipway.iso"
    if not iso.exists():
        sources = shutil.copytree(home / "apt", own / "apt", dirs_exist_ok=True) / "sources.list"
        sources.write_text(sources.read_text().splitlines(keepends=True)[0])
        with _source(version, own) as source:
            run(["python3", "-m", "image", "build"], cwd=source, env={"SLIPWAY_CACHE": str(own)})
            (source / f"out/slipway-{version}-amd64.iso").rename(iso)
    return iso


@contextmanager
def _source(version: str, folder: Path) -> Iterator[Path]:
    """The release's files, below the folder. Skips the test in a checkout without history."""
    git, commit = ["git", "-c", "safe.directory=*"], COMMITS[version]
    if run([*git, "cat-file", "-e", commit], cwd=TOP, check=False).status != 0:
        pytest.skip(f"the checkout has no commit {commit}")
    packed = subprocess.run(
        [*git, "-c", "tar.umask=022", "archive", commit], cwd=TOP, check=True, capture_output=True
    ).stdout
    source = folder / "source"
    source.mkdir(parents=True, exist_ok=True)
    run(["tar", "--extract", "--directory", source], input=packed)
    yield source
    shutil.rmtree(source)
