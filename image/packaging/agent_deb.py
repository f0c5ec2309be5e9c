"""The Debian package `slipway`: the agent, as any other software of the node."""

from __future__ import annotations

import shutil
from pathlib import Path

from agent import __version__
from agent.core import ports
from agent.core.command import run
from agent.core.template import TEMPLATES, render_tree
from agent.node.secure_boot import CERTIFICATE
from agent.node.stack import load
from agent.upgrade.releases import ADDRESS, SITE_KEY
from image.core.chroot import PUBLIC_ARCHIVE
from image.core.debian_archive import package_names
from image.core.site_keys import SiteKeys
from image.packaging.deb import MAINTAINER, MANUAL, make_deb
from image.packaging.manpages import write_pages
from image.packaging.metapackage import Metapackage, make_metapackage

LIBRARY = Path("usr/lib/slipway")
DOCUMENTS = Path("usr/share/doc/slipway")
# The page, where Cockpit looks for pages, and where it is in the checkout.
PAGE, PAGE_SOURCES = Path("usr/share/cockpit/slipway"), Path("agent/page")
# What of config-templates the node itself renders.
NODE_TEMPLATES = ("agent", "boot")
# The folders of config-templates that are the package's own files.
PACKAGE_TEMPLATES = ("package", "initramfs")


def copy_sources(names: tuple[str, ...], top: Path, target: Path) -> None:
    """Copy packages of the checkout, without what Python leaves beside them."""
    for name in names:
        ignore = shutil.ignore_patterns("__pycache__", "*.pyc")
        shutil.copytree(top / name, target / name, ignore=ignore, dirs_exist_ok=True)


def copy_agent(top: Path, tree: Path) -> None:
    """Copy the agent of the checkout to its place in a tree, and its page to Cockpit's."""
    copy_sources(("agent",), top, tree / LIBRARY)
    shutil.rmtree(tree / LIBRARY / PAGE_SOURCES)
    shutil.copytree(top / PAGE_SOURCES, tree / PAGE, dirs_exist_ok=True)


def render_package(tree: Path, version: str = __version__) -> None:
    """Write the package's own files into a tree."""
    for name in PACKAGE_TEMPLATES:
        render_tree(name, tree, version=version, ports=ports, maintainer=MAINTAINER)
    # sudo wants its files so, and git does not keep it.
    (tree / "etc/sudoers.d/slipway-roles").chmod(0o440)


def package_file(folder: Path) -> Path:
    """The package's path in the folder it was made in."""
    return folder / f"slipway_{__version__}_all.deb"


def make_packages(
    top: Path,
    stack: Path,
    keys: SiteKeys,
    folder: Path,
    version: str = __version__,
    debian: Path | None = None,
) -> None:
    """Write `slipway`, and `slipway-node`, which needs it and all other packages of a node.

    stack: the stack file that the agent reads; version: of both packages, see image.core.version;
    debian: a tree of Debian's packages, whose apt knows the address of the public archive.
    """
    make_package(top, stack, folder, keys, version, debian)
    about = Metapackage("slipway-node", version, "all that a Slipway node has")
    needed = (f"slipway (= {version})", *package_names(load(stack)))
    make_metapackage(about, needed, top, folder)


def make_package(
    top: Path,
    stack: Path,
    folder: Path,
    keys: SiteKeys | None = None,
    version: str = __version__,
    debian: Path | None = None,
) -> None:
    """Write folder/slipway_VERSION_all.deb. keys: of the site whose releases nodes take."""
    tree = folder / "tree"
    copy_agent(top, tree)
    shutil.copy(stack, tree / LIBRARY / "stack.toml")
    if keys:
        _add_keys(keys, tree)
    for name in NODE_TEMPLATES:
        shutil.copytree(TEMPLATES / name, tree / LIBRARY / "config-templates" / name)
    render_package(tree, version)
    if debian:
        archive, security = ADDRESS.findall((debian / PUBLIC_ARCHIVE).read_text())
        render_tree("sources", tree, suite=load(stack).suite, archive=archive, security=security)
    _list_conffiles(tree)
    write_pages(tree, __version__)
    _copy_manual(top, tree / DOCUMENTS)
    make_deb(tree, top, package_file(folder))


def _copy_manual(top: Path, target: Path) -> None:
    target.mkdir(parents=True)
    for name in MANUAL:
        if (top / name).is_dir():
            shutil.copytree(top / name, target / name)
        else:
            shutil.copy(top / name, target)


def _list_conffiles(tree: Path) -> None:
    """Have dpkg keep the administrator's changes to any of the package's files in /etc."""
    files = (x for x in sorted((tree / "etc").rglob("*")) if x.is_file() and not x.is_symlink())
    (tree / "DEBIAN/conffiles").write_text("".join(f"/{x.relative_to(tree)}\n" for x in files))


def _add_keys(keys: SiteKeys, tree: Path) -> None:
    key, certificate = (tree / path.relative_to("/") for path in (SITE_KEY, CERTIFICATE))
    for path in (key, certificate):
        path.parent.mkdir(parents=True)
    shutil.copy(keys.packages, key)
    run(["openssl", "x509", "-in", keys.certificate, "-outform", "DER", "-out", certificate])
