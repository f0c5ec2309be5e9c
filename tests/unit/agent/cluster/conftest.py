"""What holds in all tests of the cluster's code."""

from __future__ import annotations

import sys

import pytest

from agent.core.process import run

# They wait for other members, or for a lock, and these may never come.
WAITING = ("pcs", "cibadmin", "crm_mon", "corosync-", "apt-mark")


def run_with_a_limit(argv, **options):
    assert options.get("timeout") or not str(argv[0]).startswith(WAITING), f"no limit: {argv}"
    return run(argv, **options)


@pytest.fixture(scope="session")
def starters() -> list[object]:
    """The modules that start programs."""
    modules = [x for name, x in sys.modules.items() if name.startswith("agent.cluster.")]
    return [module for module in modules if vars(module).get("run") is run]


@pytest.fixture(autouse=True)
def nobody_waits_for_ever(starters: list[object], monkeypatch: pytest.MonkeyPatch) -> None:
    for module in starters:
        monkeypatch.setattr(module, "run", run_with_a_limit)
