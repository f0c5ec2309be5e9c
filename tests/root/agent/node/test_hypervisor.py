"""Pools on libvirt's own test driver, where its Python module is installed."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from agent.core.errors import OperatorRequiredError, TransientError
from agent.node import hypervisor
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs
from tests.unit.agent import own_node

libvirt = pytest.importorskip("libvirt")
URI = "test:///default"


@pytest.fixture
def libvirtd() -> Iterator[Any]:
    """The test driver forgets everything with its last connection."""
    connection = libvirt.open(URI)
    yield connection
    connection.close()


def test_the_hypervisor_answers(libvirtd: Any) -> None:
    hypervisor.verify_hypervisor(URI)


def test_a_hypervisor_that_is_not_there() -> None:
    with pytest.raises(TransientError, match="nothing:///at/all"):
        hypervisor.verify_hypervisor("nothing:///at/all")


def test_a_pool_is_registered_once(libvirtd: Any, tmp_path: Path) -> None:
    assert hypervisor.list_pool_problems("local", URI) == ("the pool local is not defined",)
    path = tmp_path / "images & more"
    hypervisor.register_pool("local", Directory(path=path), URI)
    assert hypervisor.list_pool_problems("local", URI) == ()
    assert path.is_dir()
    identity = libvirtd.storagePoolLookupByName("local").UUIDString()
    hypervisor.register_pool("local", Directory(path=path), URI)
    assert libvirtd.storagePoolLookupByName("local").UUIDString() == identity


def test_a_pool_that_was_stopped_is_activated(libvirtd: Any, tmp_path: Path) -> None:
    hypervisor.register_pool("local", Directory(path=tmp_path), URI)
    pool = libvirtd.storagePoolLookupByName("local")
    pool.destroy()
    pool.setAutostart(0)
    assert hypervisor.list_pool_problems("local", URI) == (
        "the pool local is not active",
        "the pool local does not start with the node",
    )
    hypervisor.register_pool("local", Directory(path=tmp_path), URI)
    assert hypervisor.list_pool_problems("local", URI) == ()


def test_a_pool_of_somebody_else_is_not_touched(libvirtd: Any, tmp_path: Path) -> None:
    hypervisor.register_pool("local", Directory(path=tmp_path / "theirs"), URI)
    with pytest.raises(OperatorRequiredError, match="theirs, not at .*ours"):
        hypervisor.register_pool("local", Directory(path=tmp_path / "ours"), URI)


@pytest.mark.parametrize(
    ("storage", "kind", "place"),
    [
        (LvmThin(volume_group="fast", thin_pool="data"), "logical", "fast"),
        (Zfs(dataset="a/b"), "zfs", "a/b"),
    ],
)
def test_pools_of_volume_groups_and_datasets(storage: GuestStorage, kind: str, place: str) -> None:
    pool = ElementTree.fromstring(hypervisor.pool_xml("one", storage))
    assert (pool.get("type"), pool.findtext("name")) == (kind, "one")
    assert pool.findtext("source/name") == place


def test_volumes_that_replication_has_created_are_known(tmp_path: Path) -> None:
    """The real libvirt caches volumes; a folder plays ZFS."""
    folder = Path("/var/lib/replicas")
    with own_node.own_folders(tmp_path), own_node.libvirt():
        hypervisor.register_pool("replicas", Directory(path=folder))
        (folder / "web").touch()
        assert "replicas/web" in hypervisor.list_volumes()
        (folder / "db").touch()
        assert hypervisor.find_volume(("replicas", "db")) is not None
