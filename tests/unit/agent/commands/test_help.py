"""Every command documents itself, and accepts the same spellings as the others."""

import argparse
import shlex

import pytest

from agent.__main__ import make_parser
from agent.commands import adopt, disk
from agent.commands.guest_selection import is_filtered
from tests.unit.agent.commands.samples import walk

TOP = make_parser()


PARSERS = {parser.prog: parser for parser, _ in walk(TOP)}
LISTED = {
    parser.prog.removeprefix("slipway "): parser
    for parser, listed in walk(TOP)
    if listed and parser.get_default("function")
}


def examples(parser):
    return [shlex.split(line.partition(" < ")[0]) for line in parser.epilog.splitlines()[1:]]


@pytest.mark.parametrize("name", PARSERS)
def test_help_has_a_description_examples_and_every_argument(name):
    parser = PARSERS[name]
    assert parser.description.endswith(".")
    assert parser.epilog in parser.format_help()
    arguments = [x for x in parser._actions if not isinstance(x, argparse._SubParsersAction)]
    assert [each.dest for each in arguments if not each.help] == []
    assert examples(parser)


@pytest.mark.parametrize("name", PARSERS)
def test_examples_parse_and_fill_the_messages(name, monkeypatch):
    monkeypatch.setattr(disk, "_read_plan", lambda _: argparse.Namespace(steps=["a step"]))
    monkeypatch.setattr(adopt, "call_change", lambda *_: None)
    for words in examples(PARSERS[name]):
        assert words[: len(name.split())] == name.split()
        if "--help" in words:
            assert " ".join(words[:-1]) in PARSERS
            continue
        options = TOP.parse_args(words[1:])
        if hasattr(options, "more") and is_filtered(options):
            options.name = "each selected guest"
        for template in (options.question, options.report):
            text = template(options) if callable(template) else template
            assert "None" not in text.format_map(vars(options))


def test_internal_commands_are_not_listed():
    assert "guest start" in LISTED
    assert not {"guest sync", "agent run", "api serve"} & set(LISTED)


def test_dry_run_and_explain_are_one_option():
    spellings = {frozenset(x.option_strings) for each in PARSERS.values() for x in each._actions}
    both = frozenset(("--dry-run", "--explain"))
    assert {each for each in spellings if each & both} == {both}


@pytest.mark.parametrize("option", ["--timeout", "--limit"])
def test_timeout_and_limit_are_one_option(option):
    assert TOP.parse_args(["maintenance", "on", "node1", option, "1m"]).limit.seconds == 60
