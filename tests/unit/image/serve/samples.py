"""Inputs and helpers that several modules share."""

from __future__ import annotations

from pathlib import Path

from image.serve.site_check import find_site_problems
from tests.serve.process import ANSWER
from tests.unit.image.serve.site import site

CLUSTER = """
[[groups]]
name = "rack"
match.mac = "*"
cluster = "lab"
nodes = {node1 = "10.0.0.10", node2 = ""}
"""


def found(folder: Path, more: str = "", answer: str = ANSWER) -> list[str]:
    """Each problem, with the line of the site file that it names."""
    loaded = site(folder, more, answer=answer)
    lines = loaded.path.read_text().splitlines()
    told = [line.split(":", 3) for line in loaded.document.lines(find_site_problems(loaded))]
    return [f"{lines[int(number) - 1]} ->{message}" for _, number, _, message in told]
