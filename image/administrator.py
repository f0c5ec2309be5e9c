"""The entry point of the workstation's `slipway` command, which works in any directory."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

from agent import __version__
from agent.commands.catalogue import COMMANDS as NODE_COMMANDS
from agent.core.entry_point import COULD_NOT_RUN, run_program
from agent.core.errors import SlipwayError
from image.admin.init import run_init
from image.admin.parser import BUILD, IMAGE, INSTALLER, USAGE, make_parser
from image.tryout.cli import check_options

TOP = Path(__file__).resolve().parents[1]


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command and return its exit status, which is 2 if it cannot run on this host."""
    words = list(sys.argv[1:] if argv is None else argv)
    if words[:1] == ["help"]:
        words = [*words[1:], "--help"]
    if "--version" in words:
        print(f"slipway {__version__}")
        return 0
    if not words or words[0] in ("--help", "-h"):
        print(f"{USAGE}The manual begins at {TOP / 'README.md'}")
        return 0
    os.environ.setdefault("SLIPWAY_OUT", str(Path("out").absolute()))
    if words[0] in ("init", *BUILD):
        return _run_without_libraries(words)
    return run_program(f"slipway {words[0]}", lambda: _run(words))


def _run_without_libraries(words: list[str]) -> int:
    # Parsing comes first, so that help and usage errors need neither sudo nor a build.
    options = make_parser().parse_args(words)
    try:
        if words[0] == "init":
            return run_init(options)
        if words[0] == "try":
            check_options(options)
    except SlipwayError as error:
        print(f"slipway: {error}", file=sys.stderr)
        return 1 if words[0] == "init" else COULD_NOT_RUN
    os.execv("/bin/bash", ["bash", str(TOP / "build.sh"), *words])


def _run(words: list[str]) -> int:
    # The imports are late because each program needs different libraries.
    command = words[0]
    if command in INSTALLER:
        from installer.__main__ import main as installer

        return installer(words, "slipway")
    if command in IMAGE:
        from image.__main__ import main as image

        return image(words, "slipway")
    if command == "kit":
        from agent.__main__ import main as agent

        return agent(words)
    if command in NODE_COMMANDS:
        example = f"ssh root@NODE slipway {shlex.quote(command)}"
        problem = f"{command} is a node command; run it on a node, as in: {example}"
    else:
        problem = f"there is no command {command}; slipway --help lists the commands"
    print(f"slipway: {problem}", file=sys.stderr)
    return COULD_NOT_RUN


if __name__ == "__main__":
    sys.exit(main())
