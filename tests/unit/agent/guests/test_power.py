"""Guests of a node: which there are, what starts and stops them."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.guests import query
from agent.guests.driver import load_driver
from agent.guests.model import Guest
from agent.node import hypervisor
from agent.node.hypervisor import Pool, VmStatus
from agent.ownership import start_guard
from agent.storage.usage import read_pool_sizes

libvirt = pytest.importorskip("libvirt")
URI = "test:///default"


@pytest.fixture
def libvirtd() -> Iterator[Any]:
    """The test driver forgets everything with its last connection."""
    connection = libvirt.open(URI)
    yield connection
    connection.close()


def test_machines_as_libvirt_has_them(libvirtd: Any) -> None:
    (machine,) = hypervisor.list_vms(URI)
    assert (machine.name, machine.state, machine.cores) == ("test", "running", 2)
    assert query.describe_vm(machine).memory_bytes == 8 << 30
    domain = libvirtd.lookupByName("test")
    domain.suspend()
    assert hypervisor.list_vms(URI)[0].state == "paused"
    domain.destroy()
    assert hypervisor.list_vms(URI)[0].state == "stopped"


def test_pools_and_how_full_they_are(libvirtd: Any, tmp_path: Path) -> None:
    (pool,) = hypervisor.list_pools(URI)
    assert (pool.name, pool.kind, pool.active) == ("default-pool", "dir", True)
    here = Pool("local", "dir", True, str(tmp_path), 0, 0)
    capacity, used = read_pool_sizes(here)
    assert 0 < used < capacity
    assert read_pool_sizes(Pool("san", "logical", True, "", 100, 40)) == (100, 60)


def test_a_container() -> None:
    values = {
        "lxc.cgroup2.memory.max": ("536870912",),
        "lxc.cgroup2.cpu.max": ("150000 100000",),
        "lxc.start.auto": ("1",),
    }
    assert query.describe_container("db", "running", values, ("192.0.2.7",)) == Guest(
        kind="container",
        name="db",
        state="running",
        cores=1.5,
        memory_bytes=512 << 20,
        start_at_boot=True,
        addresses=("192.0.2.7",),
    )
    unlimited = query.describe_container(
        "db", "stopped", {"lxc.cgroup2.cpu.max": ("max 100000",)}, ()
    )
    assert (unlimited.cores, unlimited.memory_bytes, unlimited.start_at_boot) == (0, 0, False)


def test_a_container_that_must_not_start_here_says_why_before_lxc_is_asked(monkeypatch) -> None:
    def refuse(*_):
        raise SlipwayError("web belongs to node2")

    monkeypatch.setattr(start_guard, "authorize_start", refuse)
    steps = load_driver("container").plan_start("web", ClusterSnapshot())
    with pytest.raises(SlipwayError, match="belongs to node2"):
        run_plan(steps, lambda argv, **_: pytest.fail(f"{argv} has run"))


def test_a_state_that_libvirt_does_not_name() -> None:
    machine = VmStatus("web", "other", 1, 1024, autostart=True)
    assert query.describe_vm(machine).state == "other"
