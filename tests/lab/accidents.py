"""tests.accidents on a node."""

from __future__ import annotations

from tests.lab.login import Login
from tests.places import TOP

FOLDER = "/root/tests/accidents"
PYTHON = ("env", "PYTHONPATH=/usr/lib/slipway:/root", "python3", "-m")


def copy_to(node: Login) -> None:
    node.run(["mkdir", "-p", FOLDER])
    for file in (TOP / "tests/accidents").glob("*.py"):
        node.copy(file, f"{FOLDER}/{file.name}")
    node.copy(TOP / "tests/foreign_guests.py", "/root/tests/foreign_guests.py")
