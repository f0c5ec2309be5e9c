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
from xdist.scheduler import LoadScopeScheduling

if TYPE_CHECKING:
    from xdist.remote import Producer
    from xdist.workermanage import WorkerController

NEED_IT = ("tests/lab/", "tests/cluster/")
# Emulated machines take a whole processor each; without them, tests wait for much of their time.
PROCESSES = 2
# Few tests that take long: at the end they would leave a processor idle.
FIRST = (
    "tests/serve",
    "tests/unit/installer/ui",
    "tests/unit/agent/guests/replication",
    "tests/unit/agent/guests",
)


# Before xdist's own, which counts processors.
@pytest.hookimpl(tryfirst=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """For `--numprocesses auto`, which build.sh says."""
    return PROCESSES * (2 if only_quick(config) else 1)


class ByFolder(LoadScopeScheduling):
    """A folder's tests share their fixtures. After FIRST come the folders with most tests."""

    def _split_scope(self, nodeid: str) -> str:
        return os.path.dirname(nodeid.partition("::")[0])

    def _assign_work_unit(self, node: WorkerController) -> None:
        for folder in reversed(FIRST):
            if folder in self.workqueue:
                self.workqueue.move_to_end(folder, last=False)
        super()._assign_work_unit(node)


def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> ByFolder | None:
    """The laboratory's tests have their groups, see conftest.py."""
    return ByFolder(config, log) if only_quick(config) else None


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
