"""What a program or person could use in released versions is there, and takes what it took."""

from __future__ import annotations

import importlib
import inspect
import sys
from pathlib import Path

import pytest

from agent import released_names
from agent.core.operation import Operation
from agent.core.process import run
from agent.released.aliases import MODULES, NAMES
from image.core.cache import BuildStep
from image.core.site_keys import SiteKeys
from image.pipeline import locking
from image.pipeline.steps import BuildSteps
from tests.places import TOP
from tests.released_table import RELEASES, generate, read_release

each_release = pytest.mark.parametrize("release", RELEASES)
# Their adapters tell the releases' arguments apart by their values.
ADAPTED = ("Steps.live", "Steps.zfs", "Steps.iso")
PROGRAMS = ("agent", "image", "installer")


@each_release
def test_names(release):
    wrong = [
        f"{module}.{name}: {problem}"
        for module, names in read_release(release).items()
        for there in [importlib.import_module(module)]
        for name, parameters in names.items()
        if (problem := find_problem(there, name, parameters))
    ]
    assert not wrong


def find_problem(module, name, parameters):
    """Say why a program cannot use a name, or a class's member, as it did."""
    outer, _, member = name.partition(".")
    if not hasattr(module, outer):
        return "is gone"
    found, bound = getattr(module, outer), ()
    if member and not hasattr(found, member):
        return "" if any(member in inspect.get_annotations(x) for x in found.__mro__) else "is gone"
    if member:
        is_static = isinstance(inspect.getattr_static(found, member), staticmethod | classmethod)
        found, bound = getattr(found, member), () if is_static else (None,)
    if parameters is None:
        return ""
    # An operation is an object that calls its function.
    function = found.function if isinstance(found, Operation) else found
    problem = find_call_problem(inspect.signature(function), bound, parameters)
    return "" if name in ADAPTED and "other places" in problem else problem


def find_call_problem(signature, bound, parameters):
    """Call with all arguments, and with the required ones. `_name` is passed only by position."""
    before, _, after = parameters.partition("*")
    positional, named = before.split(), after.split(" ")[1:]
    try:
        given = signature.bind(
            *bound, *(x.strip("=") for x in positional), **{x.strip("="): None for x in named}
        )
        required = [x for x in positional + named if not x.endswith("=")]
        if not any(x[0] == "_" for x in positional) and "/" not in str(signature):
            signature.bind(*bound, **dict.fromkeys(required))
    except TypeError as error:
        return str(error)
    moved = [v for k, v in given.arguments.items() if isinstance(v, str) and v not in (k, f"_{k}")]
    return f"takes {moved} in other places" * bool(moved)


@pytest.mark.parametrize(
    ("parameters", "fits"),
    [("a b= * c", True), ("a * c", True), ("b a * c", False), ("a b", False), ("a= * c", False)],
)
def test_a_changed_signature_is_found(parameters, fits):
    signature = inspect.signature(lambda a, b=1, *, c: None)
    assert (not find_call_problem(signature, (), parameters)) == fits


def test_a_module_is_also_found_through_its_package():
    """Importing an old name sets an attribute of its package, which must not hide another."""
    names = sorted({x for release in RELEASES for x in read_release(release) if "." in x})
    script = """
import importlib, sys
for name in sys.stdin.read().split():
    package, _, last = name.rpartition(".")
    if getattr(__import__(package, fromlist=[last]), last) is not importlib.import_module(name):
        print(name)
"""
    assert run([sys.executable, "-c", script], input=" ".join(names), cwd=TOP).stdout == ""


def test_no_alias_hides_a_current_module():
    paths = (x.relative_to(TOP).with_suffix("") for y in PROGRAMS for x in (TOP / y).rglob("*.py"))
    assert [x for x in paths if released_names.successor(".".join(x.parts))] == []


def test_the_table_is_as_generated():
    assert generate(MODULES, NAMES, {}) == (MODULES, NAMES)


@pytest.mark.parametrize("device", [(), (Path("/device"),)])
def test_the_search_takes_the_arguments_of_both_releases(device):
    from installer.answers.sources import Surroundings

    made = Surroundings(Path(), Path(), Path(), *device, dict, list)
    assert (made.identity, made.dhcp) == (dict, list)
    assert made.device == (*device, Surroundings.device)[0]


def test_the_builder_of_0_1_0_packages_its_modules_itself(tmp_path, monkeypatch):
    from image.steps import Made, Steps

    def define(name, text):
        return BuildStep(name, {}, lambda folder, _: (folder / name).write_text(text()))

    def define_live(self, tree, packages):
        return define("live", (packages.folder / "zfs-packages").read_text)

    monkeypatch.setenv("SLIPWAY_KEYS", str(tmp_path / "keys"))
    monkeypatch.setattr(SiteKeys, "make", lambda self: [])
    monkeypatch.setattr(locking, "obtain_cached_lock", lambda *_: (None, None))
    monkeypatch.setattr(locking, "list_requests", lambda _: {})
    monkeypatch.setattr(BuildSteps, "live", define_live)
    monkeypatch.setattr(
        BuildSteps,
        "zfs_packages",
        lambda _, tree, modules: define("zfs-packages", modules.id.upper),
    )
    steps = Steps(TOP, tmp_path / "apt", tmp_path / "stack.toml", None, epoch=7)
    assert (steps.keys, steps.epoch) == (SiteKeys(tmp_path / "keys"), 7)
    tree, modules = Made("packages", "t", tmp_path), Made("zfs-modules", "m", tmp_path)
    (folder := tmp_path / "result").mkdir()
    steps.live(tree, modules=modules).make(folder, print)
    assert {x.name: x.read_text() for x in folder.iterdir()} == {"live": "M"}


def test_old_and_new_name_are_one_module():
    old = importlib.import_module("agent.guests.backup.plan")
    new = importlib.import_module("agent.backup.plan")
    assert old is new and new.__spec__.name == new.__name__ == "agent.backup.plan"


def test_a_name_that_never_was():
    assert not released_names.successor("agent.never")
    with pytest.raises(ImportError, match="never"):
        importlib.import_module("agent.guests.backup.never")
    with pytest.raises(ImportError, match="never"):
        exec("from agent.step import never")
    assert "agent.guests.backup.never" not in sys.modules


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
