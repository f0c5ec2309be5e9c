"""The LVM arithmetic against figures that the Proxmox installer worked out."""

from __future__ import annotations

import json
from typing import Any

import pytest

from installer.answers.disks import LvmOptions
from installer.plan.storage.lvm_sizes import (
    EXTENT_KIB,
    LvmSizes,
    ThinPoolSize,
    calculate_lvm_sizes,
    default_swap_kib,
)
from installer.plan.storage.partitions import calculate_space_after_esp_kib, disk_limit_kib
from tests.places import DATA
from tests.unit.installer.plan.storage.machines import disk

CASES = json.loads((DATA / "lvm-sizes.json").read_text())["cases"]


@pytest.mark.parametrize("case", CASES, ids=range(len(CASES)))
def test_sizes_are_those_of_the_peer(case: dict[str, Any]) -> None:
    options = LvmOptions.model_validate(
        {key: case[key] for key in LvmOptions.model_fields if key in case}
    )
    target = disk("sda", size_bytes=case["disk_sectors_512"] * 512)
    expected = case["expect"]
    pool = (
        ThinPoolSize(expected["data_kib"], expected["thin_meta_kib"])
        if expected["data_created"]
        else None
    )

    space_kib = calculate_space_after_esp_kib(target, disk_limit_kib(options.hdsize, [target]))

    assert space_kib == expected["os_size_kib"]
    assert calculate_lvm_sizes(space_kib, case["memory_mib"], options) == LvmSizes(
        expected["swap_kib"], expected["root_kib"], pool
    )


def test_swap_is_whole_extents() -> None:
    sizes = calculate_lvm_sizes(64 * 2**20, 4096, LvmOptions(swapsize=1.0001))
    assert sizes.swap_kib == 2**20 + EXTENT_KIB


@pytest.mark.parametrize(("disk_gib", "swap_mib"), [(15, 1024), (16, 1024), (17, 2176)])
def test_small_disks_have_little_swap(disk_gib: int, swap_mib: int) -> None:
    assert default_swap_kib(disk_gib * 2**20, 4096) == swap_mib * 1024


@pytest.mark.parametrize(("disk_gib", "swap_mib"), [(31, 1024), (32, 2048), (63, 2048), (64, 4096)])
def test_large_disks_have_more_swap_than_little_memory(disk_gib: int, swap_mib: int) -> None:
    assert default_swap_kib(disk_gib * 2**20, 1024) == swap_mib * 1024


@pytest.mark.parametrize("left_mib", [8 << 10, (8 << 10) + 4, (12 << 10) - 4])
def test_the_root_has_all_of_a_small_disk_but_an_extent(left_mib: int) -> None:
    sizes = calculate_lvm_sizes((left_mib + 1024) * 1024, 4096, LvmOptions(swapsize=1))
    assert sizes == LvmSizes(2**20, left_mib * 1024 - EXTENT_KIB, None)


@pytest.mark.parametrize(("memory_mib", "swap_mib"), [(256, 512), (8188, 8188), (65536, 8192)])
def test_swap_has_limits(memory_mib: int, swap_mib: int) -> None:
    disk_gib = 8 if memory_mib < 512 else 1000
    assert default_swap_kib(disk_gib * 2**20, memory_mib) == swap_mib * 1024
