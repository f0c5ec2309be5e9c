"""`python3 -m image`: the builder's command line, run by build.sh inside the tools tree.

Only `build` needs that tree; the others need xorriso. Functions import what needs libraries, so
that one that is missing can be named.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.program import run_program

TOP = Path(__file__).resolve().parents[1]
PROG = "python3 -m image"
NEW_KEY = """Created a new site key, {path}. Back up its directory.
  Nodes that were installed with another key do not trust it; see "Replacing the site's keys" in
  docs/upgrade.md."""


def build(options: argparse.Namespace) -> int:
    """Build the ISO into out/."""
    from agent.node import stack
    from image.core.cache import Cache
    from image.core.progress import Progress
    from image.core.site_keys import SiteKeys
    from image.pipeline import refresh
    from image.pipeline.build import Build, release_epoch
    from image.pipeline.steps import Steps
    from image.serve.out import OUT

    cache = Path(os.environ["SLIPWAY_CACHE"])
    stack_file = TOP / "image/stacks/kvm-ha.toml"
    epoch = release_epoch(TOP / "CHANGELOG.md")
    keys = SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))
    for path in keys.make():
        print(NEW_KEY.format(path=path))
    steps = Steps(TOP, cache / "apt", keys, stack_file, stack.load(stack_file), epoch)
    results = Cache(cache / "steps")
    built = results.find(replace(steps, refreshed=refresh.read_digest(results)).packages())
    # A tree that is not in the cache is built from the newest packages anyway.
    if options.refresh and built:
        names = refresh.list_packages(steps.stack)
        changed = refresh.refresh_packages(results, built / "root", steps.apt, names)
        print(f"Packages that Debian has updated: {', '.join(changed) or 'none'}")
    steps = replace(steps, refreshed=refresh.read_digest(results))
    progress = Progress(OUT / "logs", options.verbose)
    Build(steps, results, progress, OUT).run()
    return 0


def _try(options: argparse.Namespace) -> int:
    from image.tryout.cli import check_options, run_tryout

    check_options(options)
    build(argparse.Namespace(verbose=False, refresh=False))
    run_tryout(options)
    return 0


def make_parser(prog: str = PROG) -> argparse.ArgumentParser:
    """The whole command line."""
    from image.media import inspect_iso, prepare
    from image.serve import cli as serve
    from image.tryout import cli as tryout

    parser = argparse.ArgumentParser(prog=prog)
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    command = commands.add_parser("build", help="build the ISO into out/")
    command.add_argument("--verbose", action="store_true", help="show the tools' own output")
    command.add_argument(
        "--refresh", action="store_true", help="use Debian's newest packages, for a new release"
    )
    command.set_defaults(function=build)
    tryout.add_parser(commands).set_defaults(function=_try)
    prepare.add_parser(commands)
    inspect_iso.add_parser(commands)
    serve.add_parser(commands)
    return parser


def main(argv: Sequence[str] | None = None, prog: str = PROG) -> int:
    """Parse the command line; errors become text and exit status 1. prog: what it is called by."""
    options = make_parser(prog).parse_args(argv)
    try:
        return int(options.function(options))
    except SlipwayError as error:
        print(f"\nfailed: {error}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(run_program(PROG, main))
