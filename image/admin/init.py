"""`slipway init`: write a commented answer file or site file, based on those in examples/."""

from __future__ import annotations

import argparse
import os
import secrets
import shlex
from pathlib import Path

from agent.core.cli_help import add_command
from agent.core.errors import SlipwayError

EXAMPLES = Path(__file__).resolve().parents[2] / "examples"
EXAMPLE_PASSWORD = "correct horse battery"
# The command that checks each kind of file.
VALIDATE_COMMANDS = {"answer": "slipway validate", "site": "slipway serve validate --site"}


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `init` to the command line."""
    parser = add_command(
        commands,
        "init",
        "write a commented answer file or site file",
        "Write a commented answer file, which describes one server, or a site file, which "
        "describes the servers that 'slipway serve' installs. The file contains a random root "
        "password, and only you can read it. An existing file is never overwritten.",
        "slipway init answer node1.toml",
        "slipway init site",
    )
    parser.add_argument(
        "kind", nargs="?", choices=VALIDATE_COMMANDS, default="answer", help="default: %(default)s"
    )
    parser.add_argument(
        "file", nargs="?", type=Path, metavar="FILE", help="default: answer.toml or site.toml"
    )


def run_init(options: argparse.Namespace) -> int:
    """Write the file, and print the next step."""
    path = options.file or Path(f"{options.kind}.toml")
    example = (EXAMPLES / f"{options.kind}.toml").read_text(encoding="utf-8")
    # The password of the examples is public, so it must not reach a server by oversight.
    _create_private_file(path, example.replace(EXAMPLE_PASSWORD, secrets.token_hex(10)))
    print(
        f"Wrote {path}. Edit it, then run: "
        f"{VALIDATE_COMMANDS[options.kind]} {shlex.quote(str(path))}"
    )
    return 0


def _create_private_file(path: Path, text: str) -> None:
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        try:
            with open(descriptor, "w", encoding="utf-8") as file:
                file.write(text)
        except OSError:
            path.unlink()
            raise
    except FileExistsError:
        raise SlipwayError(
            "this file exists and is not overwritten",
            where=str(path),
            hint="Give another name, as in: slipway init answer node2.toml",
        ) from None
    except OSError as error:
        raise SlipwayError(
            f"the file cannot be written: {error.strerror}", where=str(path)
        ) from None
