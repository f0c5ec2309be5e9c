"""The pytest plugin of `./build.sh test`: builds the ISO first if a selected test needs it."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterable
from typing import TYPE_CHECKING

import pytest

from tests.places import INTEGRATION_FOLDERS

if TYPE_CHECKING:
    from xdist.workermanage import WorkerController

# An emulated server keeps one core busy. Quick tests spend much of their time waiting.
WORKERS, QUICK_WORKERS = 2, 4


# Runs before xdist's own hook, which counts CPUs.
@pytest.hookimpl(tryfirst=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    return QUICK_WORKERS if config.getoption("quick") else WORKERS


def pytest_xdist_node_collection_finished(node: WorkerController, ids: list[str]) -> None:
    """No test starts before this returns for every worker; all workers select the same tests."""
    if node.gateway.id == "gw0":
        _build_if_needed(ids)


def pytest_collection_finish(session: pytest.Session) -> None:
    """Covers runs without workers (`--numprocesses 0`)."""
    if not hasattr(session.config, "workerinput") and not session.config.option.collectonly:
        _build_if_needed(item.nodeid for item in session.items)


def _build_if_needed(ids: Iterable[str]) -> None:
    if not any(each.startswith(INTEGRATION_FOLDERS) for each in ids):
        return
    sys.stdout.flush()
    if subprocess.run([sys.executable, "-m", "image", "build"], check=False).returncode:
        pytest.exit("the ISO could not be built", returncode=1)
