"""The command `slipway` of an administrator's computer: all that build.sh and the programs of a
checkout do there, from any folder.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from pathlib import Path

from agent.core.program import run_program
from image.admin.parser import USAGE

TOP = Path(__file__).resolve().parents[1]
INSTALLER = ("validate", "plan", "match", "schema", "inventory")
IMAGE = ("prepare", "inspect", "serve")
# What needs Debian and root has them from build.sh, with a system of its own.
BUILD = ("build", "try")


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command and return its exit status; 2 when it cannot run here."""
    words = list(sys.argv[1:] if argv is None else argv)
    command = words[0] if words else "--help"
    if command in ("--help", "-h", "help", "--version"):
        print(USAGE, end="")
        return 0
    os.environ.setdefault("SLIPWAY_OUT", str(Path("out").absolute()))
    if command in BUILD:
        script = str(TOP / "build.sh")
        os.execv("/bin/bash", ["bash", script, *words])
    return run_program(f"slipway {command}", lambda: _run(words))


def _run(words: list[str]) -> int:
    # Each needs its own libraries.
    if words[0] in INSTALLER:
        from installer.__main__ import main as installer

        return installer(words, "slipway")
    if words[0] in IMAGE:
        from image.__main__ import main as image

        return image(words, "slipway")
    if words[0] == "kit":
        from agent.__main__ import main as agent

        return agent(words)
    print(f"slipway: there is no command {words[0]}; slipway --help lists them", file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main())
