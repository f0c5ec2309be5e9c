"""The Debian package `slipway-admin`, which installs the workstation's `slipway` command."""

from __future__ import annotations

import argparse
import os
from pathlib import Path

from agent import __version__
from agent.__main__ import make_parser as make_node_parser
from agent.core.process import run
from agent.core.template import render_tree
from image.admin.parser import INSTALLER, USAGE, make_parser
from image.media import inspect_iso, prepare
from image.packaging.deb import MAINTAINER, MANUAL_FILES, build_deb
from image.packaging.manpages import (
    ManPage,
    ManPageSection,
    list_subcommands,
    make_man_sections,
    write_man_page,
)
from image.serve import cli as serve
from installer.__main__ import make_parser as make_installer_parser

SUMMARY = "install servers as a highly available hypervisor cluster"
PYTHON_PACKAGE = "usr/lib/python3/dist-packages/slipway"


def admin_deb_path(folder: Path) -> Path:
    """Return the path of the package in the directory where it is built."""
    return folder / f"slipway-admin_{__version__}_all.deb"


def build_admin_deb(top: Path, wheel: Path, folder: Path) -> None:
    """Repackage the wheel as `folder`/slipway-admin_VERSION_all.deb."""
    tree = folder / "tree"
    # This is PyPI's `installer`: the working directory keeps Slipway's own from shadowing it.
    install = ["python3", "-m", "installer", "--no-compile-bytecode", "--destdir"]
    run([*install, tree, wheel], cwd=folder, env={"DEB_PYTHON_INSTALL_LAYOUT": "deb"})
    # Without RECORD, pip cannot uninstall files that belong to dpkg.
    for record in tree.rglob("RECORD"):
        record.unlink()
    render_tree("administrator", tree, version=__version__, maintainer=MAINTAINER)
    _link_manual(tree)
    _write_man_page(tree)
    build_deb(tree, top, admin_deb_path(folder))


def make_command_parsers() -> dict[str, argparse.ArgumentParser]:
    """Return the parser of every workstation command, by command name."""
    media = argparse.ArgumentParser(prog="slipway")
    commands = media.add_subparsers()
    for module in (prepare, inspect_iso, serve):
        module.add_parser(commands)
    programs = (make_parser(), media, make_node_parser("kit"))
    parsers = {name: parser for x in programs for name, _, parser in list_subcommands(x)}
    installer = list_subcommands(make_installer_parser("slipway"))
    return parsers | {name: parser for name, _, parser in installer if name in INSTALLER}


def _link_manual(tree: Path) -> None:
    """Link to the wheel's copy, which `slipway init` and `slipway build` need in its place."""
    documents = tree / "usr/share/doc/slipway-admin"
    documents.mkdir(parents=True)
    for name in MANUAL_FILES:
        (documents / name).symlink_to(os.path.relpath(tree / PYTHON_PACKAGE / name, documents))


def list_workstation_sections() -> tuple[ManPageSection, ...]:
    """Return the reference of the workstation's commands."""
    overview = ManPageSection("slipway", USAGE.removeprefix("usage: ").rstrip(), "", ())
    parsers = sorted(make_command_parsers().items())
    entries = (entry for _, parser in parsers for entry in make_man_sections(parser))
    return overview, *entries


def _write_man_page(tree: Path) -> None:
    write_man_page(ManPage("slipway", SUMMARY, list_workstation_sections()), (), tree, __version__)
