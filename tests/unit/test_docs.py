"""The manual: commands that it shows are understood, links and files that it names are there."""

from __future__ import annotations

import re
import shlex

import pytest

from image.packaging.manpages import list_subcommands
from tests.places import TOP
from tests.unit.manual import MANUAL, PARSERS, commands, prose, understand

PAGES = (
    *MANUAL,
    *sorted(x for name in ("agent", "image") for x in (TOP / name).rglob("README.md")),
)
SOURCES = ("agent", "installer", "image", "config-templates", "tests")
FILE = re.compile(rf"(?<![\w/.-])(?:{'|'.join(SOURCES)}|docs)/[\w./*-]*[\w/*]")
LINK = re.compile(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)")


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
    assert [name for name in names(PARSERS["agent"]) if name not in text] == []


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
