"""Generate man pages from the argument parser: one for `slipway`, and one per command."""

from __future__ import annotations

import argparse
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.__main__ import make_parser
from agent.core.template import render

MAN_DIR = Path("usr/share/man/man8")
# The width of usage lines, independent of the terminal that the build runs in.
WIDTH = 78


@dataclass(frozen=True)
class ManPageSection:
    """The section for one command. `arguments` holds pairs of argument and help text."""

    name: str
    usage: str
    description: str
    arguments: tuple[tuple[str, str], ...]
    examples: str = ""


@dataclass(frozen=True)
class ManPage:
    """One man page. The first entry is the command itself, and the others are its subcommands."""

    title: str
    summary: str
    entries: tuple[ManPageSection, ...]


def write_man_pages(tree: Path, version: str) -> None:
    """Write the man pages of the node's commands into a package tree."""
    pages = list(make_man_pages(make_parser()))
    for page in pages:
        others = sorted(other.title for other in pages if other != page)
        write_man_page(page, others, tree, version)


def write_man_page(page: ManPage, others: Sequence[str], tree: Path, version: str) -> None:
    """Write one man page into a package tree. `others` are the titles under SEE ALSO."""
    (tree / MAN_DIR).mkdir(parents=True, exist_ok=True)
    text = render("manual/slipway.8", page=page, others=others, version=version)
    (tree / MAN_DIR / f"{page.title}.8").write_text(text)


def make_man_pages(parser: argparse.ArgumentParser) -> Iterator[ManPage]:
    """Yield the page of the program, then one page per command."""
    yield ManPage(parser.prog, parser.description or "", (_make_entry(parser),))
    for name, summary, command in list_subcommands(parser):
        yield ManPage(f"{parser.prog}-{name}", summary, tuple(make_man_sections(command)))


def list_subcommands(
    parser: argparse.ArgumentParser,
) -> Iterator[tuple[str, str, argparse.ArgumentParser]]:
    """Yield the name, summary and parser of each subcommand that `--help` lists."""
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            summaries = {choice.dest: choice.help or "" for choice in action._choices_actions}
            for name, summary in summaries.items():
                yield name, summary, action.choices[name]


def make_man_sections(parser: argparse.ArgumentParser) -> Iterator[ManPageSection]:
    """Yield the entry of a command, then those of its subcommands."""
    yield _make_entry(parser)
    for _, _, action in list_subcommands(parser):
        yield from make_man_sections(action)


def _make_entry(parser: argparse.ArgumentParser) -> ManPageSection:
    formatter = argparse.HelpFormatter(parser.prog, width=WIDTH)
    formatter.add_usage(parser.usage, parser._actions, parser._mutually_exclusive_groups)
    usage = formatter.format_help().removeprefix("usage: ").rstrip()
    arguments = tuple(
        (_format_invocation(action), _format_help(action))
        for action in parser._actions
        if not isinstance(action, argparse._SubParsersAction | argparse._HelpAction)
        and action.help != argparse.SUPPRESS
    )
    commands = tuple((name, summary) for name, summary, _ in list_subcommands(parser))
    description, examples = parser.description or "", parser.epilog or ""
    return ManPageSection(parser.prog, usage, description, (*arguments, *commands), examples)


def _format_invocation(action: argparse.Action) -> str:
    value = action.metavar if isinstance(action.metavar, str) else action.dest.upper()
    if not action.option_strings:
        return value
    return ", ".join(action.option_strings) + ("" if action.nargs == 0 else f" {value}")


def _format_help(action: argparse.Action) -> str:
    choices = ", ".join(map(str, action.choices or ()))
    return (action.help or "") % {"default": action.default, "choices": choices, "prog": ""}
