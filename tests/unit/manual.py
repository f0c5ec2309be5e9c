"""Reads the command lines in the manual, and parses them as their programs do."""

from __future__ import annotations

import argparse
import re
from importlib.util import find_spec

from agent.__main__ import make_parser as slipway
from image import administrator
from image.__main__ import make_parser as image
from installer.__main__ import make_parser as installer
from tests.places import TOP

MANUAL = (TOP / "README.md", *sorted((TOP / "docs").rglob("*.md")))
PARSERS = {"agent": slipway(), "image": image(), "installer": installer()}
# What follows a command of build.sh is for another program; `run` and `test` take any.
BUILD = {"build": ("image", "build"), "serve": ("image", "serve"), "try": ("image", "try")}
# On nodes `slipway` has other commands than on the computers of administrators.
ON_ADMINISTRATORS = (("installer", administrator.INSTALLER), ("image", administrator.IMAGE))
COMMAND = re.compile(r"(?<![\w/.=-])(?:slipway|\./build\.sh|python3 -m [\w.]+)(?= |$)[^|;>]*")
# A word of explanation stands behind two spaces or more.
EXPLANATION = re.compile(r"\s{2,}\S.*")


def fenced(page):
    """Lines in code blocks, with those that go on in the next one joined."""
    blocks = re.findall(r"^```\w*\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL)
    return "\n".join(blocks).replace("\\\n", " ").splitlines()


def prose(page):
    return re.sub(r"^```.*?^```", "", page.read_text(), flags=re.MULTILINE | re.DOTALL)


def commands(page):
    """Each command of a page; those in code blocks are whole, others may be names alone."""
    inline = re.findall(r"`([^`\n]+)`", prose(page))
    for whole, lines in ((True, fenced(page)), (False, inline)):
        for line in lines:
            for found in COMMAND.findall(EXPLANATION.sub("", line)):
                yield found, whole


def understand(words, whole):
    """Ends with a usage when no program understands the words."""
    program, *rest = (word for word in words if word != "--help")
    if program == "slipway" and rest and rest[0] in administrator.BUILD:
        build(rest, whole)
    elif program == "slipway" and rest[:1] == ["init"]:
        parse(administrator.make_parser(), rest, whole)
    elif program == "slipway":
        where = [x for x, commands in ON_ADMINISTRATORS if rest and rest[0] in commands]
        parse(PARSERS[(*where, "agent")[0]], rest, whole)
    elif program == "python3":
        module, *rest = rest[1:]
        assert find_spec(module), f"there is no program {module}"
        if module in PARSERS:
            parse(PARSERS[module], rest, whole)
    elif program == "./build.sh" and rest:
        build(rest, whole)


def build(words, whole):
    command, *rest = ["build", *words] if words[0].startswith("--") else words
    if rest[:1] == ["--out"]:
        rest = rest[2:]
    usage = (TOP / "build.sh").read_text().partition("<<USAGE\n")[2].partition("\nUSAGE")[0]
    assert re.search(rf"^  {re.escape(command)}\b", usage, re.MULTILINE), f"no command {command}"
    if command in BUILD:
        program, action = BUILD[command]
        parse(PARSERS[program], [action, *rest], whole)
    elif command == "run" and rest:
        understand(rest[1:], whole)


def parse(parser, words, whole):
    """Down to the parser that the first words name, which gets the others."""
    while words and words[0] in (choices := _choices(parser)):
        parser, words = choices[words[0]], words[1:]
    if words or whole:
        parser.parse_args(words)


def _choices(parser):
    groups = [x for x in parser._actions if isinstance(x, argparse._SubParsersAction)]
    return groups[0].choices if groups else {}
