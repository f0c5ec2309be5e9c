"""The commands follow docs/commands.md, and every released command line keeps its meaning."""

import argparse
import json
import math
import re
from collections import defaultdict

import pytest

from agent.__main__ import main
from agent.__main__ import make_parser as agent
from agent.core.cli_abbreviations import OLD_VERBS, expand_abbreviation, read_released_commands
from agent.runtime.dispatch import router
from image.__main__ import make_parser as image
from installer.__main__ import make_parser as installer
from tests.unit.agent.commands.samples import make_example, walk

PROGRAMS = {"agent": agent(), "image": image(), "installer": installer()}
RELEASED = list(read_released_commands())
LISTED = {x.prog.removeprefix("slipway "): x for x, listed in walk(PROGRAMS["agent"]) if listed}
VERBS = {"list", "show", "create", "set", "delete"}
FILTERS = {"--node", "--tag", "--pool", "--state"}
LISTS = [name for name in LISTED if name.endswith(" list")]
# Their options describe what only one kind of guest has.
HARDWARE = ("create", "set", "clone", "console", "disk", "nic")
ONLY_ONE_KIND = {
    "snapshot": {"--memory", "--state-storage"},
    "rollback": {"--disks-only"},
    "exec": {"--dry-run", "--explain"},
    # A container is restarted to move it, and a VM's disks keep their storages.
    "migrate": {"--timeout", "--force-after-timeout", "--storage", "--delete-snapshots"},
    # A VM reboots without stopping, unless it has pending changes.
    "reboot": {"--force-after-timeout"},
}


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


def list_verbs(group):
    return {name.split()[-1] for name in LISTED if name.rpartition(" ")[0] == group}


def list_options(name):
    return {x for action in LISTED[name]._actions for x in action.option_strings}


def test_whatever_can_be_created_has_all_verbs():
    groups = {name.removesuffix(" create") for name in LISTED if name.endswith(" create")}
    lacking = {group: VERBS - list_verbs(group) for group in groups - {"cluster"}}
    # A token cannot change, a volume changes through its VM, and their lists show everything.
    assert {x: verbs for x, verbs in lacking.items() if verbs} == dict.fromkeys(
        ("token", "api token", "volume"), {"show", "set"}
    )


def test_only_parts_and_members_are_added():
    assert {name.removesuffix(" add") for name in LISTED if name.endswith(" add")} == {
        *("vm disk", "vm nic", "container disk", "container nic", "ha", "pool", "firewall rule"),
        *("cluster qdevice", "network forward", "network reservation"),
    }


def test_old_verbs_work_and_are_hidden(capsys):
    for name, old in OLD_VERBS.items():
        group = name.removeprefix("slipway ").rpartition(" ")[0]
        assert find_parser(f"agent {group} {old}").prog == name
        with pytest.raises(SystemExit):
            main([*group.split(), "bogus"])
        offered = re.search(r"choose from (.*)\)", capsys.readouterr().err)[1].split(", ")
        assert old not in offered and set(offered) == list_verbs(group)


def test_vms_and_containers_have_the_same_commands_and_options():
    assert list_verbs("vm") ^ list_verbs("container") == {"cdrom", "send-keys", "hibernate"}
    assert list_verbs("vm disk") ^ list_verbs("container disk") == {"reassign", "trim"}
    assert list_verbs("vm nic") == list_verbs("container nic")
    for verb in (list_verbs("vm") & list_verbs("container")).difference(HARDWARE):
        different = list_options(f"vm {verb}") ^ list_options(f"container {verb}")
        assert different - {"--no-wait"} == ONLY_ONE_KIND.get(verb, set()), verb
    common = {"--memory", "--cores", "--tags", "--start-at-boot", "--nameserver", "--search-domain"}
    for verb in ("create", "set"):
        assert common <= list_options(f"vm {verb}") & list_options(f"container {verb}")


def test_commands_for_several_guests_have_all_filters():
    verbs = ("list", "start", "stop", "reboot", "suspend", "resume", "migrate")
    names = [f"{kind} {verb}" for kind in ("vm", "container") for verb in verbs]
    names += ["guest list", "ha list", "replicate list", "backup list", "backup run"]
    assert [name for name in names if not FILTERS <= list_options(name)] == []


@pytest.fixture
def with_examples(monkeypatch):
    """Every query returns one entry, in which each text is "web"."""
    monkeypatch.setattr(router, "call", lambda operation, *_: make_example(operation))


@pytest.mark.parametrize("name", LISTS)
def test_a_list_has_a_header_and_json(name, capsys, with_examples, monkeypatch):
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    words = name.split() + ["web"] * (name.split()[1] in ("disk", "nic"))
    words += ["nas"] * (name == "volume list")
    words += ["--from", "nas"] * (name == "backup list")
    assert main(words) == 0
    assert re.search(r"(?m)^[A-Z]+  [A-Z ()]+\n.*[a-z]", capsys.readouterr().out)
    assert main([*words, "--json"]) == 0
    assert json.loads(capsys.readouterr().out)


@pytest.mark.parametrize(
    "group",
    [
        "storage",
        "network",
        "pool",
        "ha",
        "ha group",
        "replicate",
        "backup job",
        "backup repository",
    ],
)
def test_show_prints_one_entry_or_fails(group, capsys, with_examples):
    words = [*group.split(), "show"]
    assert main([*words, "web"]) == 0 and capsys.readouterr().out.count("\n") > 1
    assert main([*words, "web", "--json"]) == 0 and json.loads(capsys.readouterr().out)
    assert main([*words, "other"]) == 1 and "there is no" in capsys.readouterr().err
