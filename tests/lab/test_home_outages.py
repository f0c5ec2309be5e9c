"""Outages of a home cluster that could lose data. Each test can run alone."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from image.tryout.fleet import EmulatedMember
from tests.cluster.cockpit import PHONE
from tests.lab.conftest import empty_folder
from tests.lab.home import DISKS, KNOWN_LIMIT, MOVED_LIMIT, NETWORK, Home, open_home
from tests.lab.lease import watched
from tests.lab.tiny_guest import COMMAND_LINE, LEASE

pytestmark = [pytest.mark.lab, pytest.mark.matrix(minutes=150)]

# The guest with a ZFS disk. Another module may have left replicas of its own guests on the nodes.
COPIED = "copied"


@pytest.fixture(scope="module")
def home(members: tuple[EmulatedMember, ...], guest_initrd: Path) -> Iterator[Home]:
    """A cluster with shared storages, and a replicated guest under HA that prefers node3."""
    with open_home(members, guest_initrd, empty_folder("outages")) as opened:
        for node in opened.members:
            opened.add_storages(node)
        opened.guests("node3").create(COPIED, DISKS["zfs"], network=NETWORK)
        opened.known("node3", COPIED)
        opened.replicate("node3", COPIED)
        _protect(opened, COPIED, "node3", "node1=200", "node2=100")
        yield opened


def test_failover_to_a_replica_and_failback(home: Home) -> None:
    """What was written before the last replication is there, and the rest returns with the node."""
    home.guests("node3").write(COPIED, "before")
    home.slipway("node3", "replicate", "run", COPIED)
    home.guests("node3").write(COPIED, "after")
    limit = KNOWN_LIMIT * home.slowness
    with home.page("node1") as page:
        page.shows("node-node3", "online", limit)
        page.go("guests")
        page.shows(f"vm-{COPIED}", "node3", limit)
        page.go("")
        home.members["node3"].pull_power()
        begin = home.clock()
        page.shows("node-node3", "offline", limit)
        home.measured("page: a dead node is offline", home.clock() - begin)
        page.wait(lambda: "node3 is offline" in page.expand("problems"), "the alert", limit)
        page.screenshot("node-died")
        home.wait_for_place("node1", COPIED, "node1")
        home.measured("zfs again from its replica", home.clock() - begin)
        page.go("guests")
        page.shows(f"vm-{COPIED}", "node1", limit)
        page.dark(on=True)
        page.size(*PHONE)
        page.screenshot("guest-moved")
        assert page.complaints() == []
    home.guests("node1").wait_for(COPIED)
    assert home.guests("node1").read(COPIED) == "before"
    home.guests("node1").run(COPIED, "mark=failed-over")
    home.members["node3"].switch_on()
    home.wait_for_all("node1")
    home.wait_for_place("node1", COPIED, "node3")
    assert home.guests("node3").run(COPIED, "echo $mark") == "failed-over"
    assert home.guests("node3").read(COPIED) == "before"
    (newer,) = home.read_json("node1", "replicate", "list")["newer"]
    (kept,) = newer["kept"]
    assert home.members["node3"].ssh.output("head", "--lines=1", f"/dev/zvol/{kept}") == "after"

    def timer() -> bool | None:
        argv = ["systemctl", "is-active", f"slipway-replicate-vm-{COPIED}.timer"]
        return home.members["node3"].ssh.run(argv, check=False).status == 0 or None

    # The job follows the guest.
    home.members["node3"].until(timer, KNOWN_LIMIT, "the timer of replication")
    home.slipway("node3", "replicate", "run", COPIED)


def test_never_two_writers(home: Home) -> None:
    """A node that is cut off resets itself before its guest starts on another one."""
    disk = "pool=nas,size=0.0078125,format=raw,cache=none"
    home.guests("node2").create("lease", disk, network=NETWORK, arguments=COMMAND_LINE + LEASE)
    home.slipway("node1", "ha", "group", "create", "lease", "node2=300", "node1=200", "node3=100")
    home.known("node2", COPIED, "lease")
    home.slipway("node2", "ha", "add", "lease", "--group", "lease")
    home.wait_for_place("node2", "lease", "node2")
    alone = home.members["node2"]
    with watched(home.nas / "lease.img") as lease:
        alone.until(lambda: len(lease.writers) == 1 or None, MOVED_LIMIT, "a lease")
        alone.plug_links(plugged=False)
        alone.wait_for_reset()
        reset = time.monotonic()
        home.wait_for_place("node1", "lease", "node1")
        home.members["node1"].until(
            lambda: len(lease.writers) == 2 or None, MOVED_LIMIT, "a second writer"
        )
        alone.plug_links(plugged=True)
        home.wait_for_all("node1")
    before, after = lease.writers.values()
    home.measured("lease: one write each", home.inside(reset - before.first) / before.number)
    silent = home.inside(reset - before.last)
    home.measured("lease: last write of the node cut off, before its reset", silent)
    home.measured("lease: without a writer", home.inside(after.first - before.last))
    # The last write is noticed only at the next poll of the image.
    assert before.last - 1 <= reset < after.first
    home.remove("node1", "lease")


def test_cold_start_of_all(home: Home) -> None:
    """After a power cut of the whole cluster every guest under HA runs where it should."""
    places = (("nfs", "node2"), ("smb", "node2"), (COPIED, "node3"))
    for name in ("nfs", "smb"):
        home.guests("node2").create(name, DISKS[name], network=NETWORK)
    home.known("node2", *(name for name, _ in places))
    _protect(home, "nfs", "node2", "node1=100", "--restricted")
    _protect(home, "smb", "node2", "node3=100", "--restricted")
    written = "in-a-replica"
    home.guests("node3").write(COPIED, written)
    home.slipway("node3", "replicate", "run", COPIED)
    for node, member in home.members.items():
        for name, _ in places:
            home.guests(node).forget_console(name)
        member.ssh.run(["sync"])
    for member in home.members.values():
        member.pull_power()
    begin = home.clock()
    for member in home.members.values():
        member.switch_on()
    home.wait_for_all("node1")
    home.measured("cold start: all members", home.clock() - begin)
    for name, node in places:
        home.wait_for_place("node1", name, node)
        home.wait_for_shell(name)
    home.measured("cold start: all guests", home.clock() - begin)
    assert home.guests("node3").read(COPIED) == written


def _protect(home: Home, name: str, node: str, *others: str) -> None:
    """Put a guest under HA with failback. It runs on `node`, and prefers it."""
    home.slipway(node, "ha", "group", "create", name, f"{node}=300", *others)
    home.slipway(node, "ha", "add", name, "--group", name, "--failback")
    home.wait_for_place(node, name, node)
