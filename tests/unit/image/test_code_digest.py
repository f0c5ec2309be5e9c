"""A step is made anew when the code that it runs has changed, and for no other change."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from agent.node import stack
from image.core.code_digest import hash_reachable_code
from image.core.lock import PackageLock
from image.core.package_pool import PackagePool
from image.core.site_keys import SiteKeys
from image.pipeline.steps import BuildSteps
from tests.places import TOP

STACK = TOP / "image/stacks/kvm-ha.toml"


def id_of_packages(top: Path, apt: Path) -> str:
    lock, pool = PackageLock(0, {}, {}, ()), PackagePool(apt, apt)
    return BuildSteps(top, SiteKeys(apt), STACK, stack.load(STACK), 0, lock, pool).packages().id


@pytest.mark.parametrize(
    ("file", "old", "new", "matters"),
    [
        ("image/core/chroot.py", "DPKG_OPTIONS = (", 'DPKG_OPTIONS = ("force-all",', True),
        ("image/core/reproducible.py", 'HOST_NAME = "localhost"', 'HOST_NAME = "node"', True),
        ("agent/core/process.py", '"LC_ALL": "C.UTF-8"', '"LC_ALL": "POSIX"', True),
        (
            "image/core/debian_archive.py",
            '"""Return the sorted names of the packages that the stack file lists for a node."""',
            '"""Sorted."""',
            False,
        ),
        ("image/rootfs/base.py", "# Services must not start", "# Nothing may start", False),
        ("agent/core/template.py", "the template cannot be", "no template can be", False),
        ("image/core/chroot.py", '"256K"', '"1M"', False),
        ("image/media/iso.py", "def build_iso(", "def build_image(", False),
    ],
)
def test_packages(tmp_path: Path, file: str, old: str, new: str, *, matters: bool) -> None:
    for folder in ("agent", "image"):
        shutil.copytree(TOP / folder, tmp_path / folder, ignore=shutil.ignore_patterns("*.pyc"))
    text = (tmp_path / file).read_text()
    assert text.count(old) == 1
    (tmp_path / file).write_text(text.replace(old, new))
    assert (id_of_packages(tmp_path, tmp_path) != id_of_packages(TOP, tmp_path)) == matters


STEP = """
from image import words
def make(folder):
    from image.tools import pack as write
    write(folder, words.FIRST)
"""
TOOLS = """
def pack(folder, word):
    (folder / word).write_text(END)
END = "."
"""


def make(_folder: Path) -> None:
    """Stands for the function of the same name in the text above."""


def digest(folder: Path, **modules: str) -> str:
    for name, text in modules.items():
        path = folder / "image" / f"{name}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    make.__module__ = "image.step"
    return hash_reachable_code(make, folder)


def test_imports_inside_of_functions_count(tmp_path: Path) -> None:
    before = digest(tmp_path / "1", step=STEP, tools=TOOLS, words='FIRST = "a"')
    assert digest(tmp_path / "2", step=STEP, tools=TOOLS, words='FIRST = "b"') != before
    longer = TOOLS.replace('"."', '"!"')
    assert digest(tmp_path / "3", step=STEP, tools=longer, words='FIRST = "a"') != before


def test_a_move_changes_nothing(tmp_path: Path) -> None:
    before = digest(tmp_path / "1", step=STEP, tools=TOOLS, words='FIRST = "a"')
    step = STEP.replace("image.tools", "image.files")
    assert digest(tmp_path / "2", step=step, files=TOOLS, words='FIRST = "a"') == before


def test_a_package_may_import_its_own_submodule(tmp_path: Path) -> None:
    step = "from image.kit import TABLE\ndef make(): return TABLE"
    modules = {"step": step, "kit/__init__": "from image.kit import part\nTABLE = part.VALUE"}
    before = digest(tmp_path / "1", **modules, **{"kit/part": "VALUE = 1"})
    assert digest(tmp_path / "2", **modules, **{"kit/part": "VALUE = 2"}) != before
