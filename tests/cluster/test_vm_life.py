"""A VM from a cloud image, from its creation to its deletion, on three members with a share."""

from __future__ import annotations

import pytest

from tests.cluster.guests import Shell, start_bridge
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import NAS, boot_with_share, read_json, running, start_hosts, wait_for_ha
from tests.cluster.node import Node
from tests.lab.vm_life import VmLife

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


@pytest.fixture(scope="module")
def members(lab: Laboratory) -> list[Node]:
    share = lab.folder / "nas"
    share.mkdir()
    members = [boot_with_share(lab, number, share, guests=True) for number in (1, 2, 3)]
    lab.form(members, lab.kit([1, 2, 3], ha=True))
    start_hosts(members)
    for node in members:
        start_bridge(node)
        node.run(["virsh", "pool-define-as", "nas", "dir", "--target", NAS])
        node.run(["virsh", "pool-start", "nas"])
    return members


def test_the_life_of_a_vm(members: list[Node]) -> None:
    VmLife({node.name: Shell(node) for node in members}, "nas", ["--no-kvm"]).live()
    assert read_json(members[0], "ha", "list")["guests"] == []
    assert read_json(members[1], "guest", "list", "--cluster")["guests"] == []


def test_a_local_disk_moves_to_shared_storage_under_ha(members: list[Node]) -> None:
    first, second, third = members

    def slipway(words: str) -> None:
        third.run(["slipway", *words.split()], timeout=900)

    slipway("ha group create first node1=1 --restricted")
    slipway("vm create db --node node1 --disk 4M --memory 64M --no-kvm --start")
    slipway("ha add db --group first")
    wait_for_ha(third, "db", first.name)
    process = first.run(["cat", "/run/libvirt/qemu/db.pid"]).stdout
    slipway("vm disk move db vda nas")
    wait_for_ha(third, "db", first.name)
    assert first.run(["cat", "/run/libvirt/qemu/db.pid"]).stdout == process
    assert [each["group"] for each in read_json(third, "ha", "list")["guests"]] == ["first"]
    assert "--copy-storage-all" not in first.run(["cibadmin", "--query"]).stdout
    slipway("ha group create first node1=1 node2=1 --restricted")
    slipway("vm migrate db node2")
    assert running(second) == ["db"]
