"""The pytest plugin of `./build.sh test`: builds the ISO if a test needs it, and orders them."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterable
from typing import TYPE_CHECKING

import pytest
from xdist.scheduler import LoadGroupScheduling

from tests.places import INTEGRATION_FOLDERS

if TYPE_CHECKING:
    from xdist.remote import Producer
    from xdist.workermanage import WorkerController

pytest_plugins = ["tests.results.recording"]
# Quick tests spend much of their time waiting. An emulated server keeps one core busy.
WORKERS, INTEGRATION_WORKERS = 4, 2
# In each of the two phases, long groups come first, so that none is left to run alone at the end.
ORDER = (
    *("tests/test_", "tests/unit/image/", "tests/root/", "tests/serve/", "tests/unit/"),
    *("tests/kernel/", "tests/cluster/test_upgrade.py", "tests/lab/"),
    *("tests/cluster/test_one_node.py", "tests/cluster/test_fencing.py", ""),
    # These boot nothing, and use the core on which the last cluster waits.
    *(
        "tests/lab/test_build_",
        "tests/cluster/test_upgraded_files.py",
        "tests/cluster/test_time.py",
    ),
)


class PhasedScheduling(LoadGroupScheduling):
    """All workers run the tests that need no ISO. Then only some of them run the others."""

    def _assign_work_unit(self, node: WorkerController) -> None:
        scope = min(self.workqueue, key=lambda each: _rank(next(iter(self.workqueue[each]))))
        others = (work.values() for each, work in self.assigned_work.items() if each is not node)
        is_heavy = _needs_iso(self.workqueue[scope])
        if is_heavy and sum(any(map(_needs_iso, x)) for x in others) >= INTEGRATION_WORKERS:
            node.shutdown()
        else:
            self.workqueue.move_to_end(scope, last=False)
            super()._assign_work_unit(node)


def _rank(test: str) -> int:
    return ORDER.index(max(filter(test.startswith, ORDER), key=len))


def _needs_iso(ids: Iterable[str]) -> bool:
    return any(each.startswith(INTEGRATION_FOLDERS) for each in ids)


# Runs before xdist's own hook, which counts CPUs.
@pytest.hookimpl(tryfirst=True)
def pytest_xdist_auto_num_workers() -> int:
    return WORKERS


def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> PhasedScheduling:
    return PhasedScheduling(config, log)


def pytest_xdist_node_collection_finished(node: WorkerController, ids: list[str]) -> None:
    """No test starts before this returns for every worker; all workers select the same tests."""
    if node.gateway.id == "gw0":
        _build_if_needed(ids)


def pytest_collection_finish(session: pytest.Session) -> None:
    """Covers runs without workers (`--numprocesses 0`)."""
    if not hasattr(session.config, "workerinput") and not session.config.option.collectonly:
        _build_if_needed(item.nodeid for item in session.items)


def _build_if_needed(ids: Iterable[str]) -> None:
    if not _needs_iso(ids):
        return
    sys.stdout.flush()
    if subprocess.run([sys.executable, "-m", "image", "build"], check=False).returncode:
        pytest.exit("the ISO could not be built", returncode=1)
