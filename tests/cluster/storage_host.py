"""A node with servers for its storages."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cluster.guests import start_host
from tests.cluster.laboratory import Laboratory
from tests.cluster.person import cable
from tests.lab import storage_servers as servers
from tests.lab.conftest import empty_folder
from tests.lab.host import Host


@pytest.fixture(scope="module")
def host(lab: Laboratory, guest_initrd: Path) -> Iterator[Host]:
    """The node, which reaches this host's servers."""
    with cable(lab.switch):
        host = start_host(lab, empty_folder("storages"))
        host.guests.prepare(guest_initrd)
        yield host


@pytest.fixture(scope="module")
def address(lab: Laboratory) -> str:
    """Where the node finds this host."""
    return lab.switch.address(254, 0)


@pytest.fixture(scope="module")
def ceph(host: Host, address: str) -> Iterator[Path]:
    """The node's storage `ceph`. Yields the configuration file for this host's `rbd`."""
    folder = empty_folder("ceph")
    with servers.ceph(folder, address) as secret:
        add = ["slipway", "storage", "create", "rbd", "ceph", "--monitor", address]
        account = ["--username", servers.ACCOUNT, "--secret-file", "-"]
        host.ssh.run([*add, "--pool", servers.SHARE, *account], input=secret)
        yield folder / "ceph.conf"
        host.run("slipway", "storage", "delete", "ceph")
