"""The trial before the first disk is cleared: real tools make file systems in small files."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pytest

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import Argument, ProcessResult
from installer.execute.storage import preflight, zfs
from installer.plan.storage import plan_storage, plan_storage_preflight
from installer.plan.storage_actions import MakeFilesystem, StoragePreflight
from tests.unit.installer.plan.storage.machines import disk, machine, setup

TARGET = Path("/nonexistent")


@pytest.fixture
def ran(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Kernel modules and pools are the machine's: what would be run is kept."""
    lines: list[str] = []

    def run(argv: Sequence[Argument]) -> ProcessResult:
        lines.append(" ".join(map(str, argv)))
        if "refused" in lines[-1]:
            raise CommandFailed(tuple(map(str, argv)), 1, "Key was rejected by service")
        return ProcessResult(tuple(map(str, argv)), 0, "", "")

    for module in (preflight, zfs):
        monkeypatch.setattr(module, "run", run)
    return lines


@pytest.mark.parametrize("filesystem", ["ext4", "xfs", "btrfs"])
def test_planned_file_systems_can_be_made(filesystem: str, ran: list[str]) -> None:
    table = {"btrfs": {"raid": "raid1"}} if filesystem == "btrfs" else {"lvm": {"raid": "raid1"}}
    wanted = setup(filesystem=filesystem, disk_list=["sda", "sdb"], **table)
    planned = plan_storage(wanted, "none", machine(disk("sda"), disk("sdb")))
    preflight.run_storage_preflight(plan_storage_preflight(planned.prepare), TARGET)
    assert ran[0] == "modprobe vfat" and f"modprobe {filesystem}" in ran


def test_a_pool_is_made_of_files_and_destroyed(ran: list[str]) -> None:
    wanted = setup(filesystem="zfs", zfs={"raid": "raid1"}, disk_list=["sda", "sdb"])
    planned = plan_storage(wanted, "none", machine(disk("sda"), disk("sdb")))
    preflight.run_storage_preflight(plan_storage_preflight(planned.prepare), TARGET)
    create, destroy = ran[-2:]
    assert create.startswith("zpool create -f -o ashift=12") and "/dev/" not in create
    assert create.split()[-4:-2] == ["slipway-tried", "mirror"]
    assert destroy == "zpool destroy slipway-tried"


@pytest.mark.parametrize(
    "action",
    [
        StoragePreflight(modules=("refused",), tried=()),
        StoragePreflight(
            modules=(),
            tried=(MakeFilesystem(filesystem="ext4", devices=("/dev/a",), options=("-Z",)),),
        ),
    ],
)
def test_what_cannot_be_made_is_refused_in_time(action: StoragePreflight, ran: list[str]) -> None:
    with pytest.raises(SlipwayError, match="no disk was changed") as refusal:
        preflight.run_storage_preflight(action, TARGET)
    assert "rejected by service" in str(refusal.value) or "invalid option" in str(refusal.value)


def test_the_trial_has_another_id_than_what_the_disks_may_still_carry(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    made: list[MakeFilesystem] = []
    monkeypatch.setattr(preflight, "make_filesystem", lambda action, _: made.append(action))
    planned = MakeFilesystem(filesystem="btrfs", devices=("/dev/a",), uuid="1")
    preflight.run_storage_preflight(StoragePreflight(modules=(), tried=(planned,)), TARGET)
    assert [action.uuid for action in made] == [""]
