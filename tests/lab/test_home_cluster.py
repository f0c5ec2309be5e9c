"""A home cluster in daily use: shared and local disks, HA, migration, replication, a failover.

There are three virtual machines, one for each kind of storage. The tests are steps: each begins
where the one before it has ended.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from image.tryout.fleet import EmulatedMember, link_address
from tests.lab.conftest import empty_folder
from tests.lab.home import COMMAND_LIMIT, DISKS, MOVED_LIMIT, NETWORK, Home, open_home
from tests.lab.takeover import shares

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

ADDRESS = link_address(100)
# Each machine's group, the best node first; the shared ones run nowhere else.
GROUPS = {
    "zfs": ("node1=300", "node3=200", "node2=100"),
    "nfs": ("node2=200", "node1=100", "--restricted"),
    "smb": ("node2=200", "node3=100", "--restricted"),
}


@pytest.fixture(scope="module")
def home(members: tuple[EmulatedMember, ...], guest_initrd: Path) -> Iterator[Home]:
    """Step 1: three nodes have installed themselves, form a cluster with HA, and there is a NAS."""
    with open_home(members, guest_initrd, empty_folder("across")) as opened:
        yield opened


def test_2_storages_on_every_node(home: Home) -> None:
    for node in home.members:
        home.add_storages(node)
        home.slipway(node, "storage", "create", "directory", "backup", "--path", "/srv/backup")
        pools = home.guests(node).virsh("pool-list", "--name").split()
        assert {"nas", "share", "backup", "local", "tank"} <= set(pools)


def test_3_a_machine_on_each_kind_of_storage(home: Home) -> None:
    for name, disk in DISKS.items():
        home.guests("node1").create(name, disk, network=NETWORK)
        home.guests("node1").write(name, f"{name}-1")
    home.known("node3", *DISKS)


def test_4_groups_with_priorities(home: Home) -> None:
    """Those with shared disks move to node2 by themselves, and are not interrupted."""
    for name, nodes in GROUPS.items():
        home.slipway("node1", "ha", "group", "create", name, *nodes)
    refused = home.members["node1"].ssh.run(
        ["slipway", "ha", "add", "zfs", "--group", "zfs"], check=False, limit=COMMAND_LIMIT
    )
    assert refused.status == 1 and "no replica on node2, node3" in refused.stderr
    for name in ("nfs", "smb"):
        home.guests("node1").run(name, "mark=alive")
        home.slipway("node1", "ha", "add", name, "--group", name, "--failback")
        home.measured(f"{name} moves to node2", home.wait_for_place("node3", name, "node2"))
        assert home.guests("node2").run(name, "echo $mark") == "alive"
        assert home.guests("node2").read(name) == f"{name}-1"


def test_6_replicas_of_the_disk_on_zfs(home: Home) -> None:
    """Before step 5: a disk of one node comes under HA only with its replicas."""
    home.replicate("node1", "zfs")
    for node in ("node2", "node3"):
        disks = home.members[node].ssh.output("zfs", "list", "-H", "-o", "name", "-t", "volume")
        assert any(line.endswith("/zfs") for line in disks.splitlines())
    home.slipway("node1", "replicate", "run", "zfs")
    home.slipway("node1", "ha", "add", "zfs", "--group", "zfs", "--failback")
    home.wait_for_place("node2", "zfs", "node1")


def test_5_other_priorities_move_it_with_its_disk(home: Home) -> None:
    home.guests("node1").run("zfs", "mark=alive")
    home.guests("node1").write("zfs", "in-no-replica")
    home.slipway("node2", "ha", "group", "create", "zfs", "node3=300", "node1=200", "node2=100")
    home.measured("zfs moves to node3", home.wait_for_place("node2", "zfs", "node3"))
    assert home.guests("node3").run("zfs", "echo $mark") == "alive"
    assert home.guests("node3").read("zfs") == "in-no-replica"


def test_7_node2_is_switched_off(home: Home) -> None:
    """Its guests start elsewhere, and the cluster's address moves."""
    home.slipway("node1", "cluster", "address", "set", f"{ADDRESS}/24")
    prefers = ["pcs", "constraint", "location", "slipway-address", "prefers", "node2"]
    home.members["node1"].ssh.run(prefers, limit=COMMAND_LIMIT)
    _wait_for_address(home, {"node2"})
    begin, moment = home.clock(), home.moment("node1")
    home.members["node2"].pull_power()
    for name, node in (("nfs", "node1"), ("smb", "node3")):
        home.wait_for_place("node1", name, node)
        home.measured(f"{name} again after power loss", home.clock() - begin)
        home.guests(node).wait_for(name)
        assert home.guests(node).read(name) == f"{name}-1"
        home.guests(node).run(name, "mark=alive")
    for what, seconds in shares(home.members["node1"].ssh, "node2", "vm-nfs", moment).items():
        home.measured(f"nfs after power loss: {what}", seconds)
    _wait_for_address(home, {"node1", "node3"})
    look = ["curl", "--silent", "--insecure", "--output", "/dev/null", f"https://{ADDRESS}:9090/"]
    home.members["node3"].ssh.run(look, limit=COMMAND_LIMIT)


def test_7_node2_returns(home: Home) -> None:
    """Its guests go back to it, without an interruption."""
    home.members["node2"].switch_on()
    begin = home.clock()
    home.wait_for_all("node1")
    home.measured("node2 is back", home.clock() - begin)
    for name in ("nfs", "smb"):
        home.wait_for_place("node1", name, "node2")
        assert home.guests("node2").run(name, "echo $mark") == "alive"


def _wait_for_address(home: Home, nodes: set[str]) -> None:
    def there() -> bool | None:
        return home.read_json("node1", "cluster", "address", "show")["node"] in nodes or None

    home.members["node1"].until(there, MOVED_LIMIT, f"the address to be at {nodes}")
