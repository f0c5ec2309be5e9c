"""Every command line of a release, however it was abbreviated, still has its meaning."""

import argparse
import math
from collections import defaultdict

import pytest

from agent.__main__ import make_parser as agent
from agent.core.cli_abbreviations import expand_abbreviation, read_released_commands
from image.__main__ import make_parser as image
from installer.__main__ import make_parser as installer

PROGRAMS = {"agent": agent(), "image": image(), "installer": installer()}
RELEASED = list(read_released_commands())


def find_parser(command):
    program, *words = command.split()
    parser = PROGRAMS[program]
    for word in words:
        (group,) = (x for x in parser._actions if isinstance(x, argparse._SubParsersAction))
        parser = group.choices[word]
    return parser


def count_words(counts):
    least = sum(x not in "?*" for x in counts)
    return least, math.inf if {"*", "+"} & set(counts) else len(counts)


def test_the_table_has_all_releases():
    assert sum(command == "agent" for command, _ in RELEASED) >= 3


def test_commands_take_the_same_arguments():
    for command, arguments in RELEASED:
        parser = find_parser(command)
        assert parser.format_help(), command
        own = [x for x in parser._actions if not isinstance(x, argparse._SubParsersAction)]
        now = count_words([str(x.nargs or 1) for x in own if not x.option_strings])
        then = count_words([x for name, x in arguments.items() if name[0] != "-"])
        assert now[0] <= then[0] and now[1] >= then[1], command
        for action in (x for x in own if x.option_strings and x.required):
            assert arguments[action.option_strings[0]].startswith("!"), command
        for name, form in (x for x in arguments.items() if x[0][0] == "-"):
            action, (_, takes_value, choices) = parser._option_string_actions[name], form.partition(
                "="
            )
            assert (action.nargs != 0) == bool(takes_value), (command, name)
            if choices and action.choices:
                assert set(choices.split("|")) <= set(map(str, action.choices)), (command, name)


def test_abbreviations_keep_the_meaning_of_their_newest_release():
    meanings = defaultdict(dict)
    for command, arguments in RELEASED:
        for short in {x[:end] for x in arguments if x[:2] == "--" for end in range(3, len(x) + 1)}:
            if option := expand_abbreviation(short, arguments):
                meanings[command].setdefault(short, option)
    for command, options in meanings.items():
        parser = find_parser(command)
        known = parser._option_string_actions
        for short, option in options.items():
            found = (
                [known[short]]
                if short in known
                else [x[0] for x in parser._get_option_tuples(short)]
            )
            assert found == [known[option]], (command, short)


def test_an_abbreviation_that_never_had_a_meaning_is_ambiguous(capsys):
    assert PROGRAMS["agent"].parse_args("vm stop web --t=5".split()).timeout == 5
    with pytest.raises(SystemExit):
        PROGRAMS["agent"].parse_args("vm set web --m 1G".split())
    assert "ambiguous" in capsys.readouterr().err
