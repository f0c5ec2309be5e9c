"""Metapackages, whose dependencies make apt install everything that a release needs."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from agent.core.template import render_tree
from agent.lifecycle.upgrade.releases import NODE
from image.packaging.deb import MAINTAINER, build_deb

# The empty package that keeps apt from upgrading a release older than OLDEST_UPGRADABLE.
OLDEST_UPGRADABLE = "0.4.0"
UPGRADE_GUARD = f"slipway-upgrade-to-{OLDEST_UPGRADABLE}-first"


@dataclass(frozen=True)
class Metapackage:
    """What describes a metapackage. `relations` are further lines for its control file."""

    name: str
    version: str
    summary: str
    description: str = "An upgrade of this package installs everything that a newer release needs."
    relations: tuple[str, ...] = ()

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
        description=about.description,
        relations=about.relations,
        depends=sorted(depends),
        maintainer=MAINTAINER,
    )
    if templates:
        render_tree(templates, tree)
    build_deb(tree, top, folder / about.file)
    return folder / about.file


def build_node_metapackages(version: str, depends: Iterable[str], top: Path, folder: Path) -> None:
    """Build `slipway-node` and UPGRADE_GUARD into `folder`.

    apt must configure the guard while the node's previous `slipway-node` is still installed. If the
    guard breaks that version, the simulation in `slipway upgrade check` fails with the guard's
    name, which is the only text of ours that such a node shows before it is drained.
    """
    guard = Metapackage(
        UPGRADE_GUARD,
        version,
        f"prevents a direct upgrade from Slipway before {OLDEST_UPGRADABLE}",
        "This package is empty. It needs no action once it is installed.",
        (f"Breaks: {NODE} (<< {OLDEST_UPGRADABLE})",),
    )
    build_metapackage(guard, (), top, folder)
    relations = (f"Pre-Depends: {UPGRADE_GUARD}",)
    node = Metapackage(NODE, version, "all packages of a Slipway node", relations=relations)
    build_metapackage(node, depends, top, folder)
