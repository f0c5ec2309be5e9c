"""A plugin of pytest: how many tests run at once, and that those which need the ISO have it built.

No test begins before that.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from xdist.workermanage import WorkerController

NEED_IT = ("tests/lab/", "tests/cluster/")
# Emulated machines take a whole processor each; without them, tests wait for much of their time.
PROCESSES = 2


# Before xdist's own, which counts processors.
@pytest.hookimpl(tryfirst=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """For `--numprocesses auto`, which build.sh says."""
    return PROCESSES * (2 if only_quick(config) else 1)


def pytest_configure(config: pytest.Config) -> None:
    """A file's quick tests share their fixtures; and where they wait, one process does, not all."""
    if only_quick(config) and config.option.dist == "loadgroup":
        config.option.dist = "loadfile"


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Each process would read the laboratory, to find no quick test in it."""
    folder = f"{os.path.relpath(collection_path, config.rootpath)}/"
    return only_quick(config) and folder in NEED_IT or None


def only_quick(config: pytest.Config) -> bool:
    """Whether the laboratory is left out."""
    return config.option.markexpr in ("not lab", "not lab and not matrix")


def pytest_xdist_node_collection_finished(node: WorkerController, ids: list[str]) -> None:
    """No test begins before this returns, for each process; all of them chose the same tests."""
    if node.gateway.id == "gw0":
        _build_for(ids)


def pytest_collection_finish(session: pytest.Session) -> None:
    """The same where the tests have no processes of their own (`--numprocesses 0`)."""
    if not hasattr(session.config, "workerinput") and not session.config.option.collectonly:
        _build_for(item.nodeid for item in session.items)


def _build_for(ids: Iterable[str]) -> None:
    if not any(each.startswith(NEED_IT) for each in ids):
        return
    sys.stdout.flush()
    if subprocess.run([sys.executable, "-m", "image", "build"], check=False).returncode:
        pytest.exit("the ISO could not be built", returncode=1)
