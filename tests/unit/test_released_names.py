"""What a program or person could use in released versions is there, and takes what it took."""

from __future__ import annotations

import importlib
import inspect
import json
import sys

import pytest

from agent import released_names
from agent.__main__ import main as slipway
from image.__main__ import main as image
from installer.__main__ import main as installer
from tests.places import DATA

each_release = pytest.mark.parametrize("release", ["0.1.0", "0.2.0", "0.3.0"])
PROGRAMS = {"agent": slipway, "image": image, "installer": installer}


@each_release
def test_names(release):
    names = json.loads((DATA / f"released/names-{release}.json").read_text())
    wrong = [
        f"{module}.{name}: {problem}"
        for module, there in zip(names, map(importlib.import_module, names), strict=True)
        for name, words in names[module].items()
        if (problem := _problem(there, name, words))
    ]
    assert not wrong


def _problem(module, name, words):
    """What an old program would stumble over. words: parameters, or fields and methods."""
    try:
        found = getattr(module, name)
    except AttributeError:
        return "is gone"
    if inspect.isclass(found):
        taken = {*dir(found), *inspect.get_annotations(found), *_fields(found)}
        return f"has no {sorted(set(words) - taken)}" if set(words) - taken else ""
    # An operation is an object that calls its function.
    parameters = inspect.signature(getattr(found, "function", found)).parameters.values()
    needed = {each.name for each in parameters if each.default is each.empty and each.kind < 2}
    missing = set(words) - {each.name for each in parameters}
    return f"does not take {missing}, needs {needed - set(words)}" * bool(
        missing or needed - set(words)
    )


def _fields(found):
    return [field for base in found.__mro__ for field in inspect.get_annotations(base)]


def test_old_and_new_name_are_one_module():
    old = importlib.import_module("agent.backup.plan")
    new = importlib.import_module("agent.guests.backup.plan")
    assert old is new and new.__spec__.name == new.__name__ == "agent.guests.backup.plan"


def test_a_name_that_never_was():
    assert not released_names.successor("agent.never")
    with pytest.raises(ImportError, match="never"):
        importlib.import_module("agent.backup.never")
    with pytest.raises(ImportError, match="never"):
        exec("from agent.step import never")
    assert "agent.backup.never" not in sys.modules


def test_a_module_that_was_renamed_twice_has_the_names_of_both_versions(tmp_path, monkeypatch):
    (tmp_path / "third.py").write_text("def read():\n    return 3\n")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setitem(released_names.MODULES, "first", "second")
    monkeypatch.setitem(released_names.MODULES, "second", "third")
    aliases = {"see": "third.look", "look": "read"}
    monkeypatch.setitem(released_names.NAMES, "third", aliases)
    try:
        first, second = map(importlib.import_module, ("first", "second"))
        assert first is second and first.__name__ == "third"
        assert first.see() == second.look() == 3
    finally:
        for name in ("first", "second", "third"):
            sys.modules.pop(name, None)


@each_release
def test_commands(release, capsys):
    commands = json.loads((DATA / f"released/commands-{release}.json").read_text())
    for command, options in commands.items():
        program, *words = command.split()
        with pytest.raises(SystemExit) as ended:
            PROGRAMS[program]([*words, "--help"])
        said = capsys.readouterr().out
        assert ended.value.code == 0, command
        assert [option for option in options if option not in said] == [], command
