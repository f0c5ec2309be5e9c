"""The Debian package `slipway-admin`: the command `slipway` of an administrator's computer."""

from __future__ import annotations

from pathlib import Path

from agent import __version__
from agent.core.command import run
from agent.core.template import render_tree
from image.admin.parser import USAGE
from image.packaging.deb import MAINTAINER, make_deb
from image.packaging.manpages import Entry, Page, write_page

SUMMARY = "makes hypervisor clusters of blank computers"


def administrator_package_file(folder: Path) -> Path:
    """The package's path in the folder that it was made in."""
    return folder / f"slipway-admin_{__version__}_all.deb"


def make_administrator_package(top: Path, wheel: Path, folder: Path) -> None:
    """Write folder/slipway-admin_VERSION_all.deb, with what is in the Python package."""
    tree = folder / "tree"
    # PyPI's package `installer`, which is not in this folder. The layout is that of Debian.
    install = ["python3", "-m", "installer", "--no-compile-bytecode", "--destdir"]
    run([*install, tree, wheel], cwd=folder, env={"DEB_PYTHON_INSTALL_LAYOUT": "deb"})
    # By it pip would know which files to remove, and they are dpkg's.
    for record in tree.rglob("RECORD"):
        record.unlink()
    render_tree("administrator", tree, version=__version__, maintainer=MAINTAINER)
    usage = USAGE.removeprefix("usage: ").rstrip()
    write_page(Page("slipway", SUMMARY, (Entry("slipway", usage, "", ()),)), (), tree, __version__)
    make_deb(tree, top, administrator_package_file(folder))
