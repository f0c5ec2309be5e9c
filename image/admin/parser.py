"""The command line of the workstation's `slipway`.

The overview and the commands that build.sh runs need no third-party library, so their help works
on any workstation.
"""

from __future__ import annotations

import argparse
from pathlib import Path

from agent import __version__
from agent.core.cli_help import add_command
from agent.core.cli_options import CommandParser
from image.admin import init
from image.tryout import cli as tryout

INSTALLER = ("validate", "plan", "match", "schema", "inventory")
IMAGE = ("prepare", "inspect", "serve")
# build.sh runs these, because they need root or its Debian 13 tools tree.
BUILD = ("build", "try", "lock", "outdated", "why-big", "docs", "clean")
USAGE = f"""usage: slipway COMMAND [OPTIONS]

Slipway {__version__} installs servers as one highly available hypervisor cluster.
These are the workstation's commands; nodes have their own.

Write and check configuration:
  init answer|site        write a commented answer file or site file
  validate FILE           check an answer file
  plan FILE               show what an installation would do
  match KIND KEY=GLOB     list the disks or NICs that a filter matches
  inventory               print this host's hardware as JSON
  schema                  print the JSON Schema of the answer file
  kit NAME --nodes ...    create the kit from which new nodes form a cluster

Build and install:
  build [--out FOLDER]    build the ISO image and the netboot files into out/
  try [--nodes N]         install the ISO image on emulated servers
  prepare ISO ...         create an ISO image for an unattended installation
  inspect ISO             show the contents of an ISO image
  serve --site FILE       install servers over the network (PXE)
  lock                    record Debian's newest packages, for build --locked
  outdated                list the packages with security updates since the lock
  why-big                 list what takes the space in the ISO image
  docs                    build the manual as a static site into out/manual/
  clean [--all]           delete the build's output, or its cache too

'slipway COMMAND --help' describes a command and shows an example.
"""


def add_build_parser(
    commands: argparse._SubParsersAction[argparse.ArgumentParser],
) -> argparse.ArgumentParser:
    """Add `build` to the command line. The caller decides which function runs it."""
    parser = add_command(
        commands,
        "build",
        "build the ISO image and the netboot files",
        "Build the ISO image, the netboot files and the package repository for upgrades. Unchanged "
        "steps come from the cache. This needs Debian 12 or 13 and root, and calls sudo itself.",
        "slipway build",
        "slipway build --refresh",
    )
    parser.add_argument("--verbose", action="store_true", help="show the output of the build tools")
    packages = parser.add_mutually_exclusive_group()
    packages.add_argument(
        "--refresh", action="store_true", help="use Debian's newest packages, for a new release"
    )
    packages.add_argument(
        "--locked",
        nargs="?",
        const="",
        metavar="PATH",
        help="use the packages of a lock file or a kept release; default: out/slipway.lock",
    )
    zfs = parser.add_mutually_exclusive_group()
    zfs.add_argument(
        "--without-zfs", action="store_true", help="build without OpenZFS, which is much faster"
    )
    zfs.add_argument(
        "--zfs-modules",
        type=Path,
        metavar="FILE",
        help="take the compiled modules from another build's slipway-zfs-modules.tar",
    )
    parser.add_argument(
        "--stack",
        metavar="FILE",
        help="build the stack of this file, or `backports` or `storage`, into out/stack-NAME",
    )
    return parser


def add_report_parsers(
    commands: argparse._SubParsersAction[argparse.ArgumentParser],
) -> dict[str, argparse.ArgumentParser]:
    """Add the commands that describe a build without running it, and return them by name."""
    lock = add_command(
        commands,
        "lock",
        "record Debian's newest packages for --locked",
        "Write a lock file with the version and SHA-256 of every package that a build needs.",
        "slipway lock --file site.lock",
    )
    outdated = add_command(
        commands,
        "outdated",
        "list the packages with security updates since the lock",
        "Compare a lock file with Debian's archive, and list the packages that have updates.",
        "slipway outdated",
    )
    why_big = add_command(
        commands,
        "why-big",
        "list what takes the space in the ISO image",
        "List the largest files of the built ISO image, and the largest packages of a node.",
        "slipway why-big",
    )
    lock.add_argument("--file", type=Path, help="the lock file; default: out/slipway.lock")
    outdated.add_argument(
        "--file", type=Path, help="a lock file or a kept release; default: the last build's lock"
    )
    parsers = {"lock": lock, "outdated": outdated, "why-big": why_big}
    for parser in parsers.values():
        parser.add_argument("--stack", metavar="FILE", help="the stack, as for build")
    description = "Build the manual as a static site with search, into out/manual."
    docs = add_command(commands, "docs", "build the manual", description, "slipway docs")
    return parsers | {"docs": docs}


def make_parser() -> argparse.ArgumentParser:
    """Return the parser for `init` and for the commands that build.sh runs."""
    parser: argparse.ArgumentParser = CommandParser(prog="slipway")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    init.add_parser(commands)
    build, trial = add_build_parser(commands), tryout.add_parser(commands)
    reports = add_report_parsers(commands).values()
    clean = add_command(
        commands,
        "clean",
        "delete the build's output",
        "Delete the ISO image, the packages, the netboot files and the repository of releases from "
        "the output directory. Prepared images and the site's signing keys are kept.",
        "slipway clean --all",
    )
    clean.add_argument("--all", action="store_true", help="also delete the build cache")
    clean.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    for each in (build, trial, *reports):
        each.add_argument(
            "--mirror", metavar="URL", help="Debian mirror; default: the one that this host uses"
        )
    for each in (build, trial, *reports, clean):
        each.add_argument(
            "--out", type=Path, metavar="FOLDER", help="output directory; default: out"
        )
    return parser
