"""tests/mutate.py in a small checkout of its own."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

from agent.core.process import run
from tests.places import TOP

SOURCE = '''"""A docstring."""

import logging

log = logging.getLogger(__name__)


def is_big(number: int) -> bool:
    """Another."""
    log.info("asked about %s", number)
    return number > 100


def never_called() -> int:
    return 7
'''
TEST = """
from agent.numbers.big import is_big


def test_is_big():
    assert is_big(200) is True
    assert is_big(1) is False
"""


def test_what_no_test_notices_is_listed(tmp_path: Path) -> None:
    support = (f"tests/{name}.py" for name in ("conftest", "mutate", "places"))
    for path in ("agent/core", "pyproject.toml", *support):
        copy = shutil.copytree if (TOP / path).is_dir() else shutil.copy
        (tmp_path / path).parent.mkdir(exist_ok=True)
        copy(TOP / path, tmp_path / path)
    for path, text in {
        "agent/numbers/big.py": SOURCE,
        "tests/unit/agent/numbers/test_big.py": TEST,
    }.items():
        (tmp_path / path).parent.mkdir(parents=True)
        (tmp_path / path).write_text(text)
    for folder in ("tests", "tests/unit", "tests/unit/agent", "tests/unit/agent/numbers"):
        (tmp_path / folder / "__init__.py").touch()
    # It would compile all of pytest's plugins anew.
    env = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_PLUGINS": "_hypothesis_pytestplugin"}
    result = run([sys.executable, "-m", "tests.mutate", "agent/numbers"], cwd=tmp_path, env=env)
    *survivors, summary = result.stdout.splitlines()
    assert sorted(survivors) == [
        "agent/numbers/big.py:11: 100  ->  (101)",
        "agent/numbers/big.py:11: number > 100  ->  (number >= 100)",
        "agent/numbers/big.py:15: 7  ->  (8)  (no test gets there)",
        "agent/numbers/big.py:15: 7  ->  (None)  (no test gets there)",
    ]
    assert summary == "2 of 6 changes noticed"
    assert (tmp_path / "agent/numbers/big.py").read_text() == SOURCE
