"""`python3 -m image`: the builder's command line, run by build.sh inside the tools tree.

Only `build` and `try` need that tree. Third-party libraries are imported inside functions, so that
a missing one is reported by name.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from agent import __version__
from agent.core.entry_point import run_program
from agent.core.errors import SlipwayError
from image.admin.parser import add_build_parser
from image.tryout import cli as tryout

TOP = Path(__file__).resolve().parents[1]
PROG = "python3 -m image"
NEW_KEY = """Created a new site key, {path}. Back up its directory.
  Nodes that were installed with another key do not trust it; see "Replacing the site's keys" in
  docs/upgrade.md."""


def build(options: argparse.Namespace) -> int:
    """Build the ISO image, the netboot files and the packages into the output directory."""
    from image.core.cache import StepCache
    from image.core.progress import BuildProgress
    from image.core.site_keys import SiteKeys
    from image.core.stack_source import DEFAULT_STACK, find_stack_file, read_stack_source
    from image.pipeline import refresh
    from image.pipeline.build import Build, read_release_epoch
    from image.pipeline.steps import BuildSteps
    from image.serve.paths import OUT

    cache = Path(os.environ["SLIPWAY_CACHE"])
    source = read_stack_source(find_stack_file(getattr(options, "stack", "") or DEFAULT_STACK))
    name = source.stack.name
    out = OUT if source.is_default else OUT / f"stack-{name}"
    epoch = read_release_epoch(TOP / "CHANGELOG.md")
    keys = SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))
    for path in keys.make():
        print(NEW_KEY.format(path=path))
    steps = BuildSteps(TOP, cache / "apt", keys, source.path, source.stack, epoch)
    results = StepCache(cache / "steps", None if source.is_default else cache / "stacks" / name)
    built = results.find(
        replace(steps, refreshed=refresh.read_package_change_digest(results)).packages()
    )
    # A tree that is not in the cache is built from the newest packages anyway.
    if options.refresh and built:
        names = refresh.list_packages(steps.stack)
        changed = refresh.record_changed_packages(results, built / "root", steps.apt, names)
        print(f"Packages that Debian has updated: {', '.join(changed) or 'none'}")
    steps = replace(steps, refreshed=refresh.read_package_change_digest(results))
    progress = BuildProgress(out / "logs", options.verbose)
    Build(steps, results, progress, out).run()
    return 0


def _try(options: argparse.Namespace) -> int:
    tryout.check_options(options)
    build(argparse.Namespace(verbose=False, refresh=False))
    tryout.run_tryout(options)
    return 0


def make_parser(prog: str = PROG) -> argparse.ArgumentParser:
    """Return the parser for all commands of the builder."""
    from image.media import inspect_iso, prepare
    from image.serve import cli as serve

    parser = argparse.ArgumentParser(
        prog=prog, description="Build, test and serve the installation image."
    )
    parser.add_argument("--version", action="version", version=f"slipway {__version__}")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    add_build_parser(commands).set_defaults(function=build)
    tryout.add_parser(commands).set_defaults(function=_try)
    prepare.add_parser(commands)
    inspect_iso.add_parser(commands)
    serve.add_parser(commands)
    return parser


def main(argv: Sequence[str] | None = None, prog: str = PROG) -> int:
    """Run one command and return its exit status. `prog` is the program's name in help texts."""
    options = make_parser(prog).parse_args(argv)
    try:
        return int(options.function(options))
    except SlipwayError as error:
        print(f"\nfailed: {error}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(run_program(PROG, main))
