"""Packages by which apt brings what a release of the node needs."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from agent.core.template import render_tree
from image.packaging.deb import MAINTAINER, make_deb


@dataclass(frozen=True)
class Metapackage:
    """summary: one line."""

    name: str
    version: str
    summary: str

    @property
    def file(self) -> str:
        return f"{self.name}_{self.version}_all.deb"


def make_metapackage(
    about: Metapackage, depends: Iterable[str], top: Path, folder: Path, templates: str = ""
) -> Path:
    """Write the package into a folder; gives its file.

    top: the checkout; templates: a folder of config-templates with settings that belong to it.
    """
    tree = folder / f"{about.name}-tree"
    render_tree(
        "metapackage",
        tree,
        name=about.name,
        version=about.version,
        summary=about.summary,
        depends=sorted(depends),
        maintainer=MAINTAINER,
    )
    if templates:
        render_tree(templates, tree)
    make_deb(tree, top, folder / about.file)
    return folder / about.file
