"""What a program says when a Python library is missing or too old, and when nobody reads on."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.process import run
from tests.places import TOP

PROGRAMS = {
    "python3 -m agent": "kit lab --nodes node1,node2",
    "python3 -m image": "inspect slipway.iso",
    "python3 -m installer": "schema",
    "python3 -m image.administrator": "schema",
}


@pytest.mark.parametrize("program", PROGRAMS)
def test_too_old(program: str, tmp_path: Path) -> None:
    """As on Debian 12."""
    (tmp_path / "pydantic-1.10.4.dist-info").mkdir()
    (tmp_path / "pydantic-1.10.4.dist-info/METADATA").write_text("Version: 1.10.4\n")
    words = [*program.split(), *PROGRAMS[program].split()]
    said = run(words, env={"PYTHONPATH": f"{tmp_path}:{TOP}"}, check=False)
    assert (said.status, said.stderr.count("\n")) == (2, 1)
    assert f"library pydantic 1.10.4 is too old: pipx install '{TOP}[serve]'" in said.stderr


def test_a_minor_version_can_be_too_old(tmp_path: Path) -> None:
    (tmp_path / "requests-2.4.0.dist-info").mkdir()
    (tmp_path / "requests-2.4.0.dist-info/METADATA").write_text("Version: 2.4.0\n")
    words = ["python3", "-m", "installer", "schema"]
    done = run(words, env={"PYTHONPATH": f"{tmp_path}:{TOP}"}, check=False)
    assert "library requests 2.4.0 is too old" in done.stderr


@pytest.mark.parametrize("program", PROGRAMS)
def test_missing(program: str) -> None:
    """-S: Python has its own library alone."""
    python, *words = [*program.split(), *PROGRAMS[program].split()]
    said = run([python, "-S", *words], env={"PYTHONPATH": str(TOP)}, check=False)
    assert (said.status, said.stderr.count("\n")) == (2, 1)
    assert f" is missing: pipx install '{TOP}[serve]'" in said.stderr


def test_nobody_reads_on() -> None:
    words = ["sh", "-c", "python3 -m installer schema | head -n 1"]
    said = run(words, env={"PYTHONPATH": str(TOP)})
    assert (said.stdout, said.stderr) == ("{\n", "")
