"""The Debian package `slipway`, which installs the agent on a node."""

from __future__ import annotations

import shutil
from pathlib import Path

from agent import __version__
from agent.core import ports
from agent.core.process import run
from agent.core.template import TEMPLATES, render_tree
from agent.lifecycle.upgrade.releases import ADDRESS, SITE_KEY
from agent.node.secure_boot import CERTIFICATE
from image.core.chroot import PUBLIC_SOURCES_FILE
from image.core.debian_archive import list_stack_packages
from image.core.site_keys import SiteKeys
from image.core.stack_source import read_stack_source
from image.packaging.console_page import CONSOLE_SOURCES, copy_console_page
from image.packaging.deb import MAINTAINER, MANUAL_FILES, build_deb
from image.packaging.manpages import write_man_pages
from image.packaging.metapackage import build_node_metapackages
from image.packaging.plain_debian import format_dependency, write_presets
from image.packaging.site_additions import copy_site_debs, copy_site_files

LIBRARY_DIR = Path("usr/lib/slipway")
DOC_DIR = Path("usr/share/doc/slipway")
MANUAL_DIR = Path("usr/share/cockpit/slipway-manual")
# The dashboard's location on a node, where Cockpit finds it, and in the checkout.
DASHBOARD_DIR, DASHBOARD_SOURCES = Path("usr/share/cockpit/slipway"), Path("agent/page")
# The directories of config-templates that the agent renders on the node.
NODE_TEMPLATES = ("agent", "boot")
# The directories of config-templates that are rendered into the package.
PACKAGE_TEMPLATES = ("package", "initramfs")


def copy_sources(names: tuple[str, ...], top: Path, target: Path) -> None:
    """Copy Python packages from the checkout, without their bytecode and design notes."""
    for name in names:
        ignore = shutil.ignore_patterns("__pycache__", "*.pyc", "README.md")
        shutil.copytree(top / name, target / name, ignore=ignore, dirs_exist_ok=True)


def copy_agent(top: Path, tree: Path) -> None:
    """Copy the agent and its Cockpit dashboard from the checkout into a tree."""
    copy_sources(("agent",), top, tree / LIBRARY_DIR)
    for sources in (DASHBOARD_SOURCES, CONSOLE_SOURCES):
        shutil.rmtree(tree / LIBRARY_DIR / sources)
    copy_console_page(top, tree)
    shutil.copytree(top / DASHBOARD_SOURCES, tree / DASHBOARD_DIR, dirs_exist_ok=True)


def render_package_files(tree: Path, version: str = __version__) -> None:
    """Render the package's configuration files, units and scripts into a tree."""
    for name in PACKAGE_TEMPLATES:
        render_tree(
            name,
            tree,
            version=version,
            ports=ports,
            maintainer=MAINTAINER,
            dependency=format_dependency,
        )
    # sudo expects this mode, which git does not store.
    (tree / "etc/sudoers.d/slipway-roles").chmod(0o440)


def agent_deb_path(folder: Path) -> Path:
    """Return the path of the package in the directory where it is built."""
    return folder / f"slipway_{__version__}_all.deb"


def build_node_debs(
    top: Path,
    stack: Path,
    keys: SiteKeys,
    folder: Path,
    version: str = __version__,
    debian: Path | None = None,
    manual: Path | None = None,
) -> None:
    """Build `slipway` and the metapackage `slipway-node`, which depends on all node packages.

    Args:
        stack: The stack file. The site's own packages that it lists are copied into `folder`.
        version: The version of the packages; see image.core.version.
        debian: A Debian tree, from which the URLs of the public archive are read.
        manual: The manual as a site, which the web UI serves.
    """
    build_agent_deb(top, stack, folder, keys, version, debian, manual)
    source = read_stack_source(stack)
    own = copy_site_debs(source.debs, folder)
    needed = (
        f"slipway (= {version})",
        *map(format_dependency, list_stack_packages(source.stack)),
        *own,
    )
    build_node_metapackages(version, needed, top, folder)


def build_agent_deb(
    top: Path,
    stack: Path,
    folder: Path,
    keys: SiteKeys | None = None,
    version: str = __version__,
    debian: Path | None = None,
    manual: Path | None = None,
) -> None:
    """Build `folder`/slipway_VERSION_all.deb. Nodes will trust releases signed with `keys`."""
    tree = folder / "tree"
    copy_agent(top, tree)
    source = read_stack_source(stack)
    (tree / LIBRARY_DIR / "stack.toml").write_text(source.format_toml())
    if keys:
        _add_keys(keys, tree)
    for name in NODE_TEMPLATES:
        shutil.copytree(TEMPLATES / name, tree / LIBRARY_DIR / "config-templates" / name)
    render_package_files(tree, version)
    write_presets(source.stack, tree)
    if debian:
        archive, security = ADDRESS.findall((debian / PUBLIC_SOURCES_FILE).read_text())
        render_tree("sources", tree, suite=source.stack.suite, archive=archive, security=security)
    if source.files:
        copy_site_files(source.files, tree, debian)
    _list_conffiles(tree)
    write_man_pages(tree, __version__)
    _copy_manual(top, tree / DOC_DIR)
    if manual:
        shutil.copytree(manual, tree / MANUAL_DIR)
    build_deb(tree, top, agent_deb_path(folder))


def _copy_manual(top: Path, target: Path) -> None:
    target.mkdir(parents=True)
    for name in MANUAL_FILES:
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
