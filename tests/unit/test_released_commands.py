"""Every command and option that the help and the manual of the last release show still parses."""

from __future__ import annotations

import json
import math
import shlex

import pytest

from tests.places import DATA
from tests.unit import public_commands
from tests.unit.manual import understand

RELEASED = json.loads((DATA / "released/commands.json").read_text())


def count_words(arguments):
    """Return how many positional words a command needs, and how many it accepts."""
    counts = [form.partition("=")[0] for name, form in arguments.items() if name[0] != "-"]
    least = sum(x not in "?*" for x in counts)
    return least, math.inf if {"*", "+"} & set(counts) else len(counts)


def list_choices(form):
    return set(filter(None, form.partition("=")[2].split("|")))


def list_required(arguments):
    return {name for name, form in arguments.items() if form.startswith("!")}


def test_each_command_accepts_the_arguments_that_its_help_showed():
    current = public_commands.list_commands()
    for command, before in RELEASED["help"].items():
        now = current[command]
        (least, most), (needed, accepted) = count_words(before), count_words(now)
        assert needed <= least and accepted >= most, command
        assert list_required(now) <= list_required(before), command
        for name, form in before.items():
            if name[0] == "-":
                assert name in now and ("=" in now[name]) == ("=" in form), (command, name)
            if choices := list_choices(now.get(name, "")):
                assert list_choices(form) <= choices, (command, name)


def test_build_sh_has_the_options_that_its_help_showed():
    current = public_commands.list_build_options()
    for command, options in RELEASED["build.sh"].items():
        assert set(options) <= set(current[command]), command


def test_each_example_parses():
    for line, is_whole in RELEASED["examples"].items():
        try:
            understand(shlex.split(line, comments=True), is_whole)
        except SystemExit as error:
            if error.code:
                pytest.fail(line)
