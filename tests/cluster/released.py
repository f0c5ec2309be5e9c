"""Packages and media of Slipway as they were released, built anew from their commits."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from agent.core.command import run
from tests.cluster.tree import TOP

# The releases from which nodes can be upgraded, as docs/upgrade.md promises.
COMMITS = {"0.1.0": "2f0d4ee"}
MAKE = """
from pathlib import Path
from image.package import make_package
make_package(Path("."), Path("image/stacks/kvm-ha.toml"), Path({out!r}))
"""


def released_package(version: str, folder: Path) -> Path:
    """The file of the package `slipway` of a release, in a folder."""
    with _source(version, folder) as source:
        run(["python3", "-c", MAKE.format(out=str(folder))], cwd=source)
    (made,) = folder.glob("slipway_*.deb")
    return made


def released_iso(version: str) -> Path:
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
        [*git, "archive", commit], cwd=TOP, check=True, capture_output=True
    ).stdout
    source = folder / "source"
    source.mkdir(parents=True, exist_ok=True)
    run(["tar", "--extract", "--directory", source], input=packed)
    yield source
    shutil.rmtree(source)
