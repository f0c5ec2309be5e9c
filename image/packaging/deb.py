"""Build a Debian package from a tree, adding the files that Debian policy requires."""

from __future__ import annotations

import shutil
from email.utils import format_datetime
from pathlib import Path

from agent.core.process import run
from agent.core.template import render_tree
from image.core.changelog import read_newest_release
from image.core.reproducible import normalize_files
from image.packaging.manpages import MAN_DIR

MAINTAINER = "The Slipway developers <slipway@example.org>"
# The manual keeps the layout of the checkout, so that its links work. It is not compressed, so
# that grep can search it.
MANUAL_FILES = ("README.md", "CHANGELOG.md", "CONTRIBUTING.md", "docs", "examples")


def build_deb(tree: Path, top: Path, file: Path) -> None:
    """Add the license and the changelog, compress the man pages, build, and delete the tree.

    Args:
        top: The checkout.
        file: The .deb file to write. Its name begins with the package name.
    """
    name = file.name.partition("_")[0]
    documents = tree / "usr/share/doc" / name
    release = read_newest_release(top / "CHANGELOG.md")
    date = format_datetime(release.date)
    render_tree("deb", documents, name=name, release=release, date=date, maintainer=MAINTAINER)
    pages = sorted((tree / MAN_DIR).glob("*"))
    run(["gzip", "--best", "--no-name", documents / "changelog", *pages])
    normalize_files([tree, *tree.rglob("*")])
    # The package is reproducible, so an unchanged build keeps its release name.
    epoch = {"SOURCE_DATE_EPOCH": str(int(release.date.timestamp()))}
    run(["dpkg-deb", "--build", "--root-owner-group", "-Zxz", tree, file], env=epoch)
    shutil.rmtree(tree)
