"""What the help and the manual show of the command line.

For a release, save this module's output as tests/data/released/commands.json:

    ./build.sh run -- python3 -m tests.unit.public_commands
"""

from __future__ import annotations

import argparse
import json
import re

from agent.core.process import run
from image import administrator
from tests.places import TOP
from tests.unit import manual
from tests.unit.agent.commands.samples import walk

PROGRAMS = {**manual.PARSERS, "workstation": administrator.make_parser()}


def describe_arguments(parser):
    """Return the form of each argument that a command's help shows.

    An option's form is "!" if it is required, then "=" if it takes a value, then its choices. That
    of a positional argument is argparse's `nargs`, and then "=" with its choices if it has any.
    """
    found = {}
    for action in parser._actions:
        if isinstance(action, (argparse._SubParsersAction, argparse._HelpAction)):
            continue
        choices = "|".join(map(str, action.choices or ()))
        if not action.option_strings:
            found[action.dest] = f"{action.nargs or 1}={choices}".removesuffix("=")
        elif action.help != argparse.SUPPRESS:
            form = "!" * action.required + "=" * (action.nargs != 0) + choices
            found |= dict.fromkeys(action.option_strings, form)
    return found


def list_commands():
    """Return the arguments of each command that a help lists."""
    return {
        " ".join((program, *parser.prog.removeprefix(top.prog).split())): describe_arguments(parser)
        for program, top in PROGRAMS.items()
        for parser, is_listed in walk(top)
        if is_listed
    }


def list_build_options():
    """Return the options in the help of each command of build.sh."""
    usage = run([TOP / "build.sh", "--help"]).stdout
    names = re.search(r"(?m)^ +(build \|.*)\) command=", (TOP / "build.sh").read_text())[1]
    helps = {x: run([TOP / "build.sh", x, "--help"]).stdout for x in names.split(" | ")}
    return {
        name: sorted(set(re.findall(r"(?<![\w-])--[a-z][a-z-]*", text)))
        for name, text in {"": usage, **helps}.items()
    }


def list_examples():
    """Return each command line in the manual or a help, and whether it must be complete."""
    found = {}
    for page in manual.MANUAL:
        for line, is_whole in manual.commands(page):
            found[line.strip()] = is_whole or found.get(line.strip(), False)
    for parser, is_listed in walk(PROGRAMS["agent"]):
        for line in manual.COMMAND.findall((parser.epilog or "").replace("\n", ";")) * is_listed:
            found[line.partition("<")[0].strip()] = "--help" not in line
    return dict(sorted(found.items()))


if __name__ == "__main__":
    parts = {"help": list_commands(), "build.sh": list_build_options(), "examples": list_examples()}
    rows = {
        name: ",\n".join(f"{json.dumps(key)}: {json.dumps(value)}" for key, value in part.items())
        for name, part in parts.items()
    }
    print("{" + ",\n".join(f'"{name}": {{\n{text}\n}}' for name, text in rows.items()) + "}")
