"""A kit's cluster forms with HA; a node that is cut off loses its power before its guest starts
elsewhere.

Real sbd, Pacemaker and libvirt on three members; a machine that QEMU emulates writes a number into
a shared disk every 100 ms. The disk has a way to each node of its own, which stays when the others
are cut, so nothing but fencing keeps the first writer from going on.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import pytest

from agent.cluster import kit
from agent.cluster.pacemaker.fencing import choose_timeouts
from agent.cluster.trust.token import JoinToken
from image.tryout.wait import wait_until
from tests.cluster import nas
from tests.cluster.guests import Shell
from tests.cluster.laboratory import (
    Laboratory,
    finish,
    node_ids,
    record,
    wait_online,
    why_not_quorate,
)
from tests.cluster.members import (
    MOVED_SECONDS,
    Members,
    define,
    domain,
    start_hosts,
    wait_for_ha,
    wait_for_owner,
)
from tests.cluster.node import Node
from tests.cluster.watchdog import watchdog
from tests.lab.conftest import built_iso, guest_initrd
from tests.lab.guests import FOLDER, LOGS, Guests
from tests.lab.lease import SECTORS, Lease, watched
from tests.lab.tiny_guest import COMMAND_LINE, LEASE

__all__ = ["built_iso", "guest_initrd"]
pytestmark = pytest.mark.lab

DEVICES = f"""<disk type='network' device='disk'>
  <driver name='qemu' type='raw' cache='none'/>
  <source protocol='nbd'><host transport='unix' socket='{nas.SOCKET}'/></source>
  <target dev='vda' bus='virtio'/>
</disk>
<serial type='pty'><log file='{LOGS}/lease.log'/></serial>"""
BOOT = "<kernel>{0}/kernel</kernel><initrd>{0}/initrd</initrd><cmdline>{1}</cmdline>".format(
    FOLDER, COMMAND_LINE + LEASE
)
MEBIBYTES = 256


@dataclass(frozen=True)
class Cluster:
    """resets: when each node's watchdog took its power away, by its name."""

    members: Members
    resets: dict[str, list[float]]


@dataclass(frozen=True)
class Home:
    """The members, and the disk that the machine `lease` writes to."""

    members: Members
    lease: Lease

    def wait_for_writer(self, number: int) -> None:
        what = f"writer {number} of the lease"

        def enough() -> bool | None:
            return len(self.lease.writers) >= number or None

        wait_until(enough, MOVED_SECONDS, what, where=str(self.lease.image))


@pytest.fixture(scope="module")
def cluster(lab: Laboratory) -> Iterator[Cluster]:
    """Three members by a kit, with HA from the start; two join at once."""
    members = first, second, third = lab.machine(1), lab.machine(2), lab.machine(3)
    names = [node.name for node in members]
    addresses = {node.name: node.addresses[0] for node in members}
    made = kit.create_answer_cluster_sections("lab", names, addresses, datetime.now(UTC))
    with ExitStack() as stack:
        seconds = choose_timeouts(len(members)).watchdog
        resets = {node.name: stack.enter_context(watchdog(node, seconds)) for node in members}
        begin = time.monotonic()
        lab.create(1, f"{made[first.name].table()}ha = true\n")
        created = time.monotonic()
        tokens = [token_of(made[node.name]) for node in (second, third)]
        refused(lab, second, tokens[0])
        # A guess has not burnt the token.
        begin_join = time.monotonic()
        joining = [
            lab.start_join(node, token.encode())
            for node, token in zip((second, third), tokens, strict=True)
        ]
        for process, node in zip(joining, (second, third), strict=True):
            finish(process, node)
        record(test="form", create=created - begin, join=time.monotonic() - begin_join)
        wait_online(first, set(names))
        yield Cluster(members, resets)


def token_of(ticket: kit.FirstNodeClusterSection | kit.JoiningNodeClusterSection) -> JoinToken:
    assert isinstance(ticket, kit.JoiningNodeClusterSection)
    return ticket.token


def refused(lab: Laboratory, node: Node, token: JoinToken) -> None:
    """A node that guesses the token's secret is told so, and stays as it was."""
    done = lab.join(node, token.model_copy(update={"secret": "x" * 43}).encode())
    assert done.status == 1
    assert "refuses: the token is refused" in done.stderr
    assert "slipway token create" in done.stderr
    assert not (node.root / "etc/corosync/corosync.conf").exists()


@pytest.fixture(scope="module")
def home(
    cluster: Cluster, guest_initrd: Path, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Home]:
    """The machine `lease` is under HA on the second member, which its group prefers."""
    image = tmp_path_factory.mktemp("nas") / "lease.img"
    image.write_bytes(bytes(SECTORS * 512))
    first, second, third = cluster.members
    start_hosts(cluster.members)
    with nas.shared(image, cluster.members), ExitStack() as stack:
        for node in cluster.members:
            Guests(Shell(node)).prepare(guest_initrd)
        first.run(["slipway", "ha", "group", "create", "lease", "node2=200", "node1=100"])
        define(second, domain("lease", DEVICES, boot=BOOT, mebibytes=MEBIBYTES))
        wait_for_owner(third, "lease", "node2")
        second.run(["slipway", "ha", "add", "lease", "--group", "lease"])
        yield Home(cluster.members, stack.enter_context(watched(image)))


def test_a_kit_makes_a_cluster_with_ha(cluster: Cluster) -> None:
    for member in cluster.members:
        assert why_not_quorate(member) is None
        assert sorted(node_ids(member)) == [1, 2, 3]
        status = json.loads(member.run(["slipway", "cluster", "status", "--json"]).stdout)
        assert status["ha"] is True, status["why_off"]
        # Nothing of the token is left on the node that used it.
        assert not (member.root / "var/lib/slipway/cluster/join.json").exists()
    # sbd was there before Corosync's first start, which therefore was the only one.
    starts = cluster.members[0].run(["journalctl", "--unit=corosync", "--output=cat"]).stdout
    assert starts.count(" starting up") == 1, starts


def test_a_node_that_is_cut_off_resets_itself_first(
    lab: Laboratory, cluster: Cluster, home: Home
) -> None:
    first, second, _ = home.members
    wait_for_ha(first, "lease", "node2")
    home.wait_for_writer(1)
    begin = time.monotonic()
    lab.switch.cut(second.number, connected=False)
    wait_for_ha(first, "lease", "node1")
    home.wait_for_writer(2)
    before, after = home.lease.writers.values()
    assert before.last < after.first, "two writers"
    (reset,) = cluster.resets["node2"]
    assert before.last <= reset < after.first
    assert not cluster.resets["node1"] and not cluster.resets["node3"]
    record(
        test="a node cut off",
        last_write=before.last - begin,
        reset=reset - begin,
        next_writer=after.first - begin,
        writes_each=(before.last - before.first) / before.number,
    )
    lab.switch.cut(second.number, connected=True)
    second.boot()
    wait_online(first, {node.name for node in home.members}, MOVED_SECONDS)


@pytest.mark.matrix
def test_a_cold_start_of_all(home: Home) -> None:
    """After a power cut of the whole cluster its guest runs again, once."""
    first = home.members[0]
    known = len(home.lease.writers)
    for node in home.members:
        node.power_off()
    begin = time.monotonic()
    for node in home.members:
        node.boot()
    wait_online(first, {node.name for node in home.members}, MOVED_SECONDS)
    home.wait_for_writer(known + 1)
    record(test="cold start until the guest writes", seconds=time.monotonic() - begin)
    assert len(home.lease.writers) == known + 1
