"""Metapackages, whose dependencies make apt install everything that a release needs."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from agent.core.template import render_tree
from image.packaging.deb import MAINTAINER, build_deb


@dataclass(frozen=True)
class Metapackage:
    """The name, version and one-line summary of a metapackage."""

    name: str
    version: str
    summary: str

    @property
    def file(self) -> str:
        return f"{self.name}_{self.version}_all.deb"


def build_metapackage(
    about: Metapackage, depends: Iterable[str], top: Path, folder: Path, templates: str = ""
) -> Path:
    """Build a metapackage into `folder`, and return the path of its .deb file.

    Args:
        top: The checkout.
        templates: A directory of config-templates with files to include.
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
    build_deb(tree, top, folder / about.file)
    return folder / about.file
