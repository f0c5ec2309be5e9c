"""A VM from a cloud image, from its creation to its deletion, on three members with a share."""

from __future__ import annotations

import pytest

from tests.cluster.guests import Shell, start_bridge
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import NAS, boot_with_share, said, start_hosts
from tests.lab.vm_life import VmLife

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


def test_the_life_of_a_vm(lab: Laboratory) -> None:
    share = lab.folder / "nas"
    share.mkdir()
    members = [boot_with_share(lab, number, share, guests=True) for number in (1, 2, 3)]
    lab.form(members, lab.kit([1, 2, 3], ha=True))
    start_hosts(members)
    for node in members:
        start_bridge(node)
        node.run(["virsh", "pool-define-as", "nas", "dir", "--target", NAS])
        node.run(["virsh", "pool-start", "nas"])
    VmLife({node.name: Shell(node) for node in members}, "nas", ["--no-kvm"]).live()
    assert said(members[0], "ha", "list")["guests"] == []
    assert said(members[1], "guest", "list", "--cluster")["guests"] == []
