"""No option of any program drops a value silently."""

import argparse
import re

import pytest

from agent.__main__ import make_parser
from agent.core.cli_options import ListOption, SingleOption
from image.__main__ import make_parser as make_image_parser
from image.admin.parser import make_parser as make_admin_parser
from installer.__main__ import make_parser as make_installer_parser
from tests.unit.agent.commands.samples import walk

MAKERS = (make_parser, make_installer_parser, make_image_parser, make_admin_parser)
OPTIONS = [
    (parser, action)
    for make in MAKERS
    for parser, _ in walk(make())
    for action in parser._actions
    if action.option_strings and action.nargs != 0
]
# Their values may contain commas, so they can only be repeated.
REPEATED_ONLY = {
    "--ssh-key",
    "--iso",
    "--volume",
    "--nic",
    "--addresses",
    "--bridge",
    "--smbios",
    "--snippet",
    "--notes",
}
EXAMPLES = {"--accept": ("guests", "space"), "--disk-storage": ("vda=a", "vdb=b")}


def parse(parser, action, *texts):
    values = argparse.Namespace(**{action.dest: action.default})
    parser.given = {}
    for text in texts:
        action(parser, values, (action.type or str)(text), action.option_strings[0])
    return getattr(values, action.dest)


def test_every_list_option_accepts_commas_and_repetition():
    lists = [(parser, action) for parser, action in OPTIONS if isinstance(action, ListOption)]
    assert len(lists) > 50
    for parser, action in lists:
        first, second = EXAMPLES.get(action.option_strings[0], ("one", "two"))
        both = parse(parser, action, first, second)
        assert both == parse(parser, action, f"{first},{second}"), (parser.prog, action.dest)
        assert both not in (parse(parser, action, first), parse(parser, action, second))


def test_every_option_that_describes_a_list_is_one():
    for parser, action in OPTIONS:
        where = (parser.prog, action.option_strings)
        if isinstance(action, SingleOption):
            assert "," not in str(action.metavar), where
            assert not re.search("comma-sep|by commas|repeat", action.help or ""), where
        else:
            assert (
                isinstance(action, ListOption) or action.option_strings[0] in REPEATED_ONLY
            ), where


@pytest.mark.parametrize(("second", "is_warned"), [("2G", False), ("4G", True)])
def test_a_second_value_of_another_option_wins_with_a_warning(capsys, second, is_warned):
    words = ["vm", "set", "web", "--memory", "2G", "--memory", second]
    assert make_parser("vm").parse_args(words).memory == second
    assert ("--memory takes one value" in capsys.readouterr().err) == is_warned


def test_a_firewall_rule_for_two_protocols_is_refused(capsys):
    with pytest.raises(SystemExit):
        make_parser().parse_args("firewall rule add drop --protocol tcp --protocol udp".split())
    assert "--protocol: takes one value" in capsys.readouterr().err
