"""Extra pools are taken into use at the node's first start."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.core.errors import OperatorRequiredError
from agent.node.storage import Directory, LvmThin, Zfs
from agent.storage import data_pools, zvols
from tests.unit.agent.own_node import install, own_folders


@pytest.fixture(autouse=True)
def node(tmp_path: Path) -> Iterator[None]:
    with own_folders(tmp_path):
        install("zfs", "zpool")
        Path("/etc/zfs").mkdir(exist_ok=True)
        yield


def test_a_file_system_is_mounted_where_the_node_expects_it(tmp_path: Path) -> None:
    pool = Directory(path=tmp_path / "pools/fast")
    Path("/etc/fstab").write_text(f"tmpfs {pool.path} tmpfs size=1M 0 0\n")
    assert not data_pools.is_imported_or_mounted(pool)
    data_pools.attach_pool(pool)
    assert pool.path.is_mount() and data_pools.is_imported_or_mounted(pool)


def test_a_pool_of_zfs_is_imported() -> None:
    pool = Zfs(dataset="tank/guests")
    assert not data_pools.is_imported_or_mounted(pool)
    data_pools.attach_pool(pool)
    assert data_pools.is_imported_or_mounted(pool)
    assert not data_pools.is_imported_or_mounted(Zfs(dataset="other"))


def test_a_thin_pool_without_its_disks_needs_an_operator() -> None:
    pool = LvmThin(volume_group="fast", thin_pool="data")
    assert not data_pools.is_imported_or_mounted(pool)
    with pytest.raises(OperatorRequiredError, match='"fast" not found'):
        data_pools.attach_pool(pool)


def test_a_pool_without_its_disks_waits_for_somebody() -> None:
    with pytest.raises(OperatorRequiredError, match="one or more devices is currently unavailable"):
        data_pools.attach_pool(Zfs(dataset="damaged"))
    assert not data_pools.is_imported_or_mounted(Zfs(dataset="damaged"))


def test_volumes_below_a_dataset_are_thin_once_it_is_marked() -> None:
    Path("/etc/zfs/node1/tank").mkdir(parents=True)
    assert not zvols.is_thin_for_new_zvols("tank")
    zvols.enable_thin_for_new_zvols("tank")
    assert zvols.is_thin_for_new_zvols("tank")
