"""The manual: commands that it shows are understood, links and files that it names are there."""

from __future__ import annotations

import argparse
import re
import shlex
from importlib.util import find_spec

import pytest

from agent.__main__ import make_parser as slipway
from image import administrator
from image.__main__ import make_parser as image
from image.packaging.manpages import list_subcommands
from installer.__main__ import make_parser as installer
from tests.places import TOP

MANUAL = (TOP / "README.md", *sorted((TOP / "docs").rglob("*.md")))
PAGES = (
    *MANUAL,
    *sorted(x for name in ("agent", "image") for x in (TOP / name).rglob("README.md")),
)
SOURCES = ("agent", "installer", "image", "config-templates", "tests")
PARSERS = {"agent": slipway(), "image": image(), "installer": installer()}
# What follows a command of build.sh is for another program; `run` and `test` take any.
BUILD = {"build": ("image", "build"), "serve": ("image", "serve"), "try": ("image", "try")}
# On nodes `slipway` has other commands than on the computers of administrators.
ON_ADMINISTRATORS = (("installer", administrator.INSTALLER), ("image", administrator.IMAGE))
COMMAND = re.compile(r"(?<![\w/.=-])(?:slipway|\./build\.sh|python3 -m [\w.]+)(?= |$)[^|;>]*")
# A word of explanation stands behind two spaces or more.
EXPLANATION = re.compile(r"\s{2,}\S.*")
FILE = re.compile(rf"(?<![\w/.-])(?:{'|'.join(SOURCES)}|docs)/[\w./*-]*[\w/*]")
LINK = re.compile(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)")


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


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_a_program_understands_each_command(page):
    for command, whole in commands(page):
        print(command)
        understand(shlex.split(command, comments=True), whole)


@pytest.mark.parametrize("command", ["slipway guest begin", "./build.sh serf", "python3 -m imag"])
def test_a_command_that_there_is_not(command):
    with pytest.raises((SystemExit, AssertionError)):
        understand(shlex.split(command), True)


def names(parser, name="slipway"):
    """The commands of people, and their actions."""
    yield name
    for word, _, command in list_subcommands(parser) if name.count(" ") < 2 else ():
        yield from names(command, f"{name} {word}")


def test_every_command_is_in_the_manual():
    text = "\n".join(page.read_text() for page in MANUAL)
    assert [name for name in names(slipway()) if name not in text] == []


def anchors(page):
    """What links can name, as web pages of repositories make it from headings."""
    titles = re.findall(r"^#+ (.*)", prose(page), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_links_lead_somewhere(page):
    for name, anchor in LINK.findall(prose(page)):
        target = page.parent / name if name else page
        assert target.exists(), name
        assert not anchor or anchor in anchors(target), f"{name}#{anchor}"


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_files_that_a_page_names_exist(page):
    assert [name for name in FILE.findall(page.read_text()) if not any(TOP.glob(name))] == []


def test_pages_that_the_source_names_exist():
    files = (file for folder in SOURCES for file in (TOP / folder).rglob("*") if file.is_file())
    texts = {file: file.read_bytes().decode(errors="replace") for file in files}
    named = {(x, file) for file in texts for x in re.findall(r"docs/[a-z-]+\.md", texts[file])}
    assert [(name, file) for name, file in named if not (TOP / name).exists()] == []
