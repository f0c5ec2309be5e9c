"""What Debian asks of each package, and dpkg-deb."""

from __future__ import annotations

import shutil
from email.utils import format_datetime
from pathlib import Path

from agent.core.command import run
from agent.core.template import render_tree
from image.core.changelog import newest_release
from image.packaging.manpages import FOLDER

MAINTAINER = "The Slipway developers <slipway@example.org>"
# The manual keeps the layout of the checkout, so that its links work. It is not compressed, so
# that grep can search it.
MANUAL = ("README.md", "CHANGELOG.md", "docs", "examples")


def make_deb(tree: Path, top: Path, file: Path) -> None:
    """Write a package's file from its tree, with licence, changes and compressed manual pages.

    The tree is gone then. top: the checkout; file: it begins with the package's name.
    """
    name = file.name.partition("_")[0]
    documents = tree / "usr/share/doc" / name
    release = newest_release(top / "CHANGELOG.md")
    date = format_datetime(release.date)
    render_tree("deb", documents, name=name, release=release, date=date, maintainer=MAINTAINER)
    pages = sorted((tree / FOLDER).glob("*"))
    run(["gzip", "--best", "--no-name", documents / "changelog", *pages])
    # The same files make the same package, and so a release of the same name.
    epoch = {"SOURCE_DATE_EPOCH": str(int(release.date.timestamp()))}
    run(["dpkg-deb", "--build", "--root-owner-group", "-Zxz", tree, file], env=epoch)
    shutil.rmtree(tree)
