"""`python3 -m image`: the builder's command line, run by build.sh inside the tools tree.

`prepare`, `inspect` and `serve` do not need that tree. Third-party libraries are imported inside
functions, so that a missing one is reported by name.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence

from agent import __version__
from agent.core.cli_options import CommandParser
from agent.core.entry_point import run_program
from agent.core.errors import SlipwayError
from agent.core.process import use_sh
from image.admin.parser import add_build_parser, add_report_parsers
from image.tryout import cli as tryout

PROG = "python3 -m image"


def build(options: argparse.Namespace) -> int:
    """Build the ISO images, the netboot files and the packages into the output directory."""
    from image.pipeline import commands

    # Callers that were written for a release set only the options that it had.
    commands.build(argparse.Namespace(**vars(make_parser().parse_args(["build"])) | vars(options)))
    return 0


def _report(options: argparse.Namespace) -> int:
    from image.pipeline import commands

    commands.REPORTS[options.report](options)
    return 0


def _try(options: argparse.Namespace) -> int:
    from image.pipeline.commands import Workspace

    tryout.check_options(options)
    build(argparse.Namespace(without_zfs=options.without_zfs, stack=options.stack))
    tryout.run_tryout(options, Workspace.open(options.stack).out)
    return 0


def make_parser(prog: str = PROG) -> argparse.ArgumentParser:
    """Return the parser for all commands of the builder."""
    from image.media import inspect_iso, prepare
    from image.serve import cli as serve

    parser: argparse.ArgumentParser = CommandParser(
        prog=prog, description="Build, test and serve the installation image."
    )
    parser.add_argument("--version", action="version", version=f"slipway {__version__}")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    add_build_parser(commands).set_defaults(function=build)
    for name, report in add_report_parsers(commands).items():
        report.set_defaults(function=_report, report=name)
    tryout.add_parser(commands).set_defaults(function=_try)
    prepare.add_parser(commands)
    inspect_iso.add_parser(commands)
    serve.add_parser(commands)
    return parser


def main(argv: Sequence[str] | None = None, prog: str = PROG) -> int:
    """Run one command and return its exit status. `prog` is the program's name in help texts."""
    options = make_parser(prog).parse_args(argv)
    use_sh()
    try:
        return int(options.function(options))
    except SlipwayError as error:
        print(f"\nfailed: {error}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(run_program(PROG, main))
