"""Formatting, lint, types and spelling of the whole project, as tests."""

from __future__ import annotations

import os
import shutil
from contextlib import suppress
from glob import glob
from hashlib import sha256
from pathlib import Path

import pytest

from agent.core.process import run

TOP = Path(__file__).resolve().parents[1]
# What has been seen outlives the checkout.
CACHE = Path(os.environ.get("SLIPWAY_CACHE", TOP / "out/cache"))
SOURCES = ("agent", "installer", "image", "tests")
PYTHON = [f"{folder}/**/*.py" for folder in SOURCES]
SHELL = ["build.sh", ".ci/run"]
CHECKS = {
    "black --check": PYTHON,
    "codespell": [
        "*",
        *(f"{folder}/**/*" for folder in (*SOURCES, "config-templates", "docs", "examples")),
    ],
    "flake8": PYTHON,
    "isort --check --diff": PYTHON,
    "shellcheck": SHELL,
    "shfmt --diff": SHELL,
}
# The checks' settings and versions.
RULES = (
    TOP / "pyproject.toml",
    TOP / ".flake8",
    TOP / ".editorconfig",
    Path("/var/lib/dpkg/status"),
)


@pytest.mark.parametrize("check", CHECKS)
def test_style(check: str) -> None:
    """What has passed once is not looked at again: each file is judged for itself."""
    passed = CACHE / "lint"
    passed.mkdir(parents=True, exist_ok=True)
    rules = sha256(b"".join(path.read_bytes() for path in RULES)).hexdigest()
    names = [x for pattern in CHECKS[check] for x in glob(pattern, root_dir=TOP, recursive=True)]
    assert names
    marks = {
        passed / sha256(f"{rules} {check} {name} ".encode() + path.read_bytes()).hexdigest(): name
        for name in names
        if (path := TOP / name).is_file() and path.suffix != ".pyc"
    }
    new = {mark: name for mark, name in marks.items() if not mark.exists()}
    if new:
        _passes([*check.split(), *new.values()])
    for mark in new:
        mark.touch()


def test_types() -> None:
    """Each checkout has its own memory of them; a new one begins with that of the last at work."""
    own = CACHE / "mypy" / str(TOP).replace("/", "-")
    others = sorted(own.parent.glob("*/*/"), key=lambda path: path.stat().st_mtime)
    if others and not own.exists():
        # What another mypy writes meanwhile may be missing; it replaces files, and changes none.
        with suppress(shutil.Error):
            shutil.copytree(others[-1].parent, own, copy_function=os.link)
    _passes(["mypy", "--cache-dir", str(own)])


def _passes(check: list[str]) -> None:
    result = run(check, cwd=TOP, check=False)
    assert result.status == 0, result.stdout + result.stderr


def test_only_one_module_imports_sh() -> None:
    importing = {
        str(path.relative_to(TOP))
        for folder in SOURCES
        for path in (TOP / folder).rglob("*.py")
        if any(line.split()[:2] in (["import", "sh"], ["from", "sh"]) for line in _lines(path))
    }
    assert importing == {"agent/core/executors.py"}


def _lines(path: Path) -> list[str]:
    return path.read_text().splitlines()
