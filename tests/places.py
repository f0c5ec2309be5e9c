"""Folders that tests read from."""

from __future__ import annotations

from pathlib import Path

TOP = Path(__file__).resolve().parents[1]
# Above all what real programs have said, in a folder for each. Its VERSION is the program's.
DATA = TOP / "tests/data"
# The tests in these folders need a built ISO.
INTEGRATION_FOLDERS = ("tests/lab/", "tests/cluster/", "tests/kernel/")
