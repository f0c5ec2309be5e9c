"""The workstation's command line: help, examples, `init`, and pointers to the right command."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import tomllib

import pytest

from agent import __version__
from agent.core.errors import PROGRAMS, ToolMissing
from agent.core.process import run
from image import administrator
from image.admin.admin_deb import make_command_parsers
from image.admin.init import EXAMPLE_PASSWORD, EXAMPLES
from image.admin.parser import BUILD, USAGE
from image.packaging.manpages import list_subcommands
from image.tryout.layouts import LAYOUTS
from installer.__main__ import make_parser as make_installer_parser
from tests.places import TOP

PARSERS = make_command_parsers()
SCRIPT_COMMANDS = ("build", "test", "try", "serve", "bench", "run", "clean")


def walk(parser):
    yield parser
    for _, _, child in list_subcommands(parser):
        yield from walk(child)


@pytest.fixture
def slipway(tmp_path, monkeypatch, capsys):
    """Run the command in an empty directory; returns the exit status, stdout and stderr."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SLIPWAY_OUT", str(tmp_path / "out"))
    monkeypatch.setattr("os.execv", lambda *argv: pytest.fail(f"ran {argv}"))

    def command(line):
        try:
            status = administrator.main(shlex.split(line))
        except SystemExit as ended:
            status = ended.code
        return (status, *capsys.readouterr())

    return command


@pytest.fixture
def script(tmp_path):
    """Run build.sh without sudo and apt-get on its PATH, so that real work fails."""
    for name in ("bash", "cat", "dirname", "sed"):
        (tmp_path / name).symlink_to(shutil.which(name))
    return lambda *words: run(["env", f"PATH={tmp_path}", TOP / "build.sh", *words]).stdout


def test_the_overview_lists_exactly_the_commands():
    assert set(re.findall(r"^  ([a-z-]+) ", USAGE, re.MULTILINE)) == set(PARSERS)


@pytest.mark.parametrize("name", PARSERS)
def test_every_command_has_a_description_and_examples_that_parse(name, slipway):
    for parser in walk(PARSERS[name]):
        status, shown, _ = slipway(f"{parser.prog.removeprefix('slipway ')} --help")
        assert status == 0 and parser.description.split()[0] in shown
        assert [x.dest for x in parser._actions if not x.help and x.nargs != "A..."] == []
        examples = re.findall(r"slipway (.*?)(?: > .*)?$", parser.epilog, re.MULTILINE)
        assert examples
        for example in examples:
            assert f"slipway {example}".startswith(parser.prog)
            PARSERS[name].parse_args(shlex.split(example)[1:])


def test_the_commands_of_the_live_system_have_examples_that_parse():
    installer = make_installer_parser()
    for name, _, parser in list_subcommands(installer):
        if name not in PARSERS:
            assert parser.description
            installer.parse_args(parser.epilog.partition(installer.prog)[2].split())


@pytest.mark.parametrize("line", ["--version", "try --version", "validate --version"])
def test_version(line, slipway, script):
    assert slipway(line) == (0, f"slipway {__version__}\n", "")
    assert script("--version") == script("try", "--version") == f"slipway {__version__}\n"


@pytest.mark.parametrize("name", SCRIPT_COMMANDS)
def test_the_help_of_the_script_needs_no_root_and_matches_the_parser(name, script):
    assert f"\n  {name} " in script("--help")
    shown = script(name, "--help")
    assert shown == script("help", name)
    program, command, *words = shlex.split(shown.partition("example:\n")[2])
    assert (program, command) == ("./build.sh", name)
    if name in PARSERS:
        PARSERS[name].parse_args(words)
        options = {x for action in PARSERS[name]._actions for x in action.option_strings}
        assert set(re.findall(r"--[a-z][a-z-]*", shown)) == options - {"-h", "--help"}


def test_the_script_lists_every_layout(script):
    assert set(LAYOUTS) <= set(re.findall(r"[\w-]+", script("try", "--help")))


@pytest.mark.parametrize("line", [*(f"{x} --fast" for x in BUILD), "try --netboot", "serve"])
def test_usage_errors_come_before_sudo(line, slipway):
    assert slipway(line)[0] == 2


def test_a_node_command_says_where_it_runs(slipway):
    status, _, error = slipway("status")
    assert status == 2 and "node command" in error and "ssh root@NODE slipway status" in error


@pytest.mark.parametrize("command", ["validate", "plan"])
def test_a_site_file_is_not_taken_for_an_answer_file(command, slipway):
    shutil.copy(EXAMPLES / "site.toml", "my site.toml")
    status, _, error = slipway(f"{command} 'my site.toml'")
    assert status == 1 and "not a known key" not in error
    assert slipway(error.partition("with: slipway ")[2])[0] == 0


@pytest.mark.parametrize("line", ["validate --site {}", "--site {} validate"])
def test_the_site_file_comes_before_or_after_the_action(line, slipway):
    status, shown, _ = slipway(f"serve {line.format(shlex.quote(str(EXAMPLES / 'site.toml')))}")
    assert status == 0 and "is valid" in shown


@pytest.mark.parametrize("answer", sorted(x.name for x in EXAMPLES.glob("answer*.toml")))
def test_each_example_answer_plans_without_a_warning(answer, slipway):
    shutil.copytree(EXAMPLES, ".", dirs_exist_ok=True)
    assert slipway(f"validate {answer}")[::2] == (0, "")
    planned = slipway(f"plan {answer} --inventory inventory.json")
    assert planned[::2] == (0, "") and "/dev/sda" in planned[1] and "warning" not in planned[1]
    assert slipway(f"plan --answer {answer} --inventory inventory.json") == planned


def test_the_examples_of_render_and_match_find_something(slipway):
    shutil.copytree(EXAMPLES, ".", dirs_exist_ok=True)
    assert "db1.example.org" in slipway("serve render db1 --site site.toml")[1]
    matched = slipway(PARSERS["match"].epilog.partition("slipway ")[2])[1]
    assert json.loads(matched) == ["sda", "sdb"]


@pytest.mark.parametrize("kind", ["answer", "site"])
def test_init_writes_a_valid_private_file_with_its_own_password(kind, slipway, tmp_path):
    status, shown, _ = slipway(f"init {kind}")
    path = tmp_path / f"{kind}.toml"
    assert status == 0 and path.stat().st_mode & 0o777 == 0o600
    assert slipway(shown.partition("run: slipway ")[2])[0] == 0
    tables = tomllib.loads(path.read_text())
    password = tables.get("answer", tables)["global"]["root-password"]
    assert password != EXAMPLE_PASSWORD and password not in shown
    example = (EXAMPLES / path.name).read_text()
    assert path.read_text().replace(password, EXAMPLE_PASSWORD) == example


def test_init_overwrites_nothing(slipway, tmp_path):
    (tmp_path / "answer.toml").write_text("mine")
    (tmp_path / "site.toml").symlink_to("missing")
    for line in ("init", "init site"):
        status, _, error = slipway(line)
        assert status == 1 and "not overwritten" in error
    assert (tmp_path / "answer.toml").read_text() == "mine" and not (tmp_path / "missing").exists()
    assert "No such file or directory" in slipway("init answer missing/a.toml")[2]


def test_a_missing_program_names_its_debian_package():
    assert ToolMissing("udevadm").hint == "Install it with: apt install udev"
    installed = {path: x for x in PROGRAMS for name in PROGRAMS[x] if (path := shutil.which(name))}
    owners = run(["dpkg-query", "--search", *installed]).stdout.splitlines()
    assert dict(reversed(line.split(": ")) for line in owners) == installed
