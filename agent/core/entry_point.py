"""The entry point of programs on a workstation, where Python libraries may be missing.

On nodes, the packages' dependencies guarantee the libraries.
"""

from __future__ import annotations

import os
import re
import signal
import sys
import tomllib
from collections.abc import Callable
from importlib import metadata
from pathlib import Path

# The checkout, or the installed Python package; only the latter contains __init__.py.
TOP = Path(__file__).resolve().parents[2]
COULD_NOT_RUN = 2
# The modules whose name on PyPI belongs to another project.
DISTRIBUTIONS = {"jwt": "pyjwt"}


def run_program(name: str, main: Callable[[], int]) -> int:
    """Run `main` and return its exit status, or report a missing library and return 2.

    `name` is the command that the user typed. `main` must import libraries only when it is called.
    """
    lacking = _too_old()
    if not lacking:
        try:
            status = main()
            sys.stdout.flush()
            return status
        except ModuleNotFoundError as error:
            library = str(error.name).partition(".")[0]
            lacking = f"{library} is missing: {_remedy(library)}"
        except BrokenPipeError:
            # The reader, such as `head`, has exited. Python would flush again on exit.
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
            return 128 + signal.SIGPIPE
        except KeyboardInterrupt:
            return 128 + signal.SIGINT
    print(f"{name}: the Python library {lacking}", file=sys.stderr)
    return COULD_NOT_RUN


def _too_old() -> str:
    """Describe the first library that is older than pyproject.toml requires, if any."""
    project = TOP / "pyproject.toml"
    if not project.exists():
        return ""
    for wanted in tomllib.loads(project.read_text())["project"]["dependencies"]:
        library, _, least = wanted.partition(">=")
        try:
            version = metadata.version(library) if least else ""
        except metadata.PackageNotFoundError:
            continue
        if least and _parse_version(version) < _parse_version(least):
            return f"{library} {version} is too old: {_remedy(library)}"
    return ""


def _parse_version(text: str) -> list[int]:
    return [int(number) for number in re.findall("[0-9]+", text)]


def _remedy(library: str) -> str:
    if (TOP / "__init__.py").exists():
        name = library.replace("_", "-")
        return f"pipx inject slipway {DISTRIBUTIONS.get(name, name)}, or apt install python3-{name}"
    return f"pipx install '{TOP}[serve]' makes a command, slipway, that brings its own"
