"""Over the years nothing is lost that its user has not given up, and a guest runs once at most.

SLIPWAY_YEARS=5000 plays so many lives of a cluster, SLIPWAY_YEARS_SEED repeats one.
"""

from __future__ import annotations

import os
import secrets
from collections.abc import Callable
from pathlib import Path

import pytest

from agent.backup import executor as backup
from agent.backup.model import TIME_FORMAT
from agent.ha.replication import jobs as replication
from agent.ownership import plan as definitions
from agent.ownership import start_guard
from tests.unit.agent.guests.cluster_histories import Years
from tests.unit.agent.guests.events import EVENTS, virsh_define

LIVES = os.environ.get("SLIPWAY_YEARS")
SEED = os.environ.get("SLIPWAY_YEARS_SEED")
EVENTS_OF_A_LIFE = 150
# In so many lives a fault shows itself.
ENOUGH = 300


def live(seed: str, place: Path) -> None:
    """One life of a cluster. After a failure it tells what happened."""
    place.mkdir()
    world = Years(seed, place)
    with pytest.MonkeyPatch.context() as patch:
        world.patch(patch)
        virsh_define(world, "node1", "")
        try:
            for _ in range(EVENTS_OF_A_LIFE):
                world.age(EVENTS)
        except Exception:
            print(f"SLIPWAY_YEARS_SEED={seed}", *world.log, sep="\n")
            raise


def test_nothing_is_lost_and_nothing_runs_twice(
    tmp_path: Path, pytestconfig: pytest.Config
) -> None:
    lives = int(LIVES or (5 if pytestconfig.getoption("quick") else 15))
    for number in range(1 if SEED else lives):
        live(SEED or secrets.token_hex(4), tmp_path / str(number))


@pytest.mark.lab
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("module", "name", "fault", "what"),
    [
        (backup, "make_backup_name", lambda now, _: now.strftime(TIME_FORMAT), "backups of"),
        (definitions, "_notes", lambda _: (), "no definition of"),
        (replication, "_keep_newer", lambda *_: None, "is gone"),
        (start_guard, "check_takeover", lambda _: None, "runs on"),
    ],
    ids=["by the clock", "deleted with pcs", "a newer disk overwritten", "started by anybody"],
)
def test_a_fault_is_found(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    module: object,
    name: str,
    fault: Callable[..., object],
    what: str,
) -> None:
    """The world can tell: each of these was a fault once."""
    monkeypatch.setattr(module, name, fault)
    with pytest.raises(AssertionError, match=what):
        for number in range(ENOUGH):
            live(str(number), tmp_path / str(number))
