"""Three members with guests that write, for tests in which nodes stop as planned."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from tests.cluster import nas
from tests.cluster.guests import Shell, blank_host, start_bridge
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import (
    ENABLE_SECONDS,
    Members,
    three_hosts,
    wait_for_ha,
    wait_for_owner,
    wait_running,
)
from tests.lab import writers

# What nodes start by themselves, but in namespaces.
UNITS = ("slipway-shutdown.service", "slipway-leave.service")
MOVING, STAYING = ("db", "web"), ("card", "mail")


@contextmanager
def busy_members(lab: Laboratory) -> Iterator[Members]:
    """On the first one `web` is under HA with a shared disk, `db` and `card` have disks there, and
    `mail` is a container.
    """
    blank_host(lab, 1).boot()
    members = first, second, _ = three_hosts(lab)
    for node in members:
        start_bridge(node)
    first.run(["systemctl", "enable", "--now", "lxc.service"])
    first.run(["slipway", "ha", "enable"], timeout=ENABLE_SECONDS)
    with nas.shared(writers.make_disk(lab.folder / "web.img"), members):
        for name in ("web", "db", "card"):
            shared = writers.served(nas.SOCKET) if name == "web" else ""
            writers.define_machine(Shell(first), name, shared)
            first.run(["virsh", "start", name])
        writers.create_container(Shell(first), "mail")
        first.run(["slipway", "container", "start", "mail"])
        for name in (*MOVING, *STAYING):
            wait_for_owner(second, name, first.name)
        first.run(["slipway", "ha", "add", "web"])
        wait_for_ha(first, "web", first.name)
        yield members


def all_are_home(members: Members, *, stops: int) -> None:
    """No write is lost. What can move was never down, and the others so many times."""
    wait_running(members[0], *MOVING, *STAYING)
    found = writers.starts([Shell(node) for node in members], *MOVING, *STAYING)
    assert found == [1, 1, 1 + stops, 1 + stops]
