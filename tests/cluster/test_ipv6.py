"""A cluster over IPv6 alone."""

from __future__ import annotations

import pytest

from tests.cluster import members
from tests.cluster.ceph_steps import sh
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, configuration, online
from tests.lab import writers

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


def test_a_cluster_over_ipv6(lab: Laboratory) -> None:
    first = lab.create(1)
    lab.add(2, first)
    third = lab.add(3, first)
    assert online(third) == {"node1", "node2", "node3"}
    assert "fd00:99:0::1" in configuration(third) or "fd00:99::1" in configuration(third)
    offline = [
        line for line in first.run(["pcs", "status", "pcsd"]).stdout.splitlines() if "Off" in line
    ]
    assert not offline


def test_a_vm_migrates_with_its_disk(lab):
    first, second, third = lab.nodes.values()
    members.start_hosts(lab.nodes.values())
    writers.define_machine(Shell(first), "db")
    sh(first, "virsh start db")
    members.wait_for_owner(third, "db", first.name)
    sh(third, "slipway migrate db node2")
    assert members.running(second) == ["db"]
    assert writers.starts([Shell(first), Shell(second)], "db") == [1]
    sh(second, "virsh destroy db")


def test_an_ha_managed_vm_migrates_and_fails_over(lab):
    first, second, third = lab.nodes.values()
    sh(first, "slipway ha enable; slipway ha group create pair node1=1 node3=1 --restricted")
    members.define(first, members.domain("web"))
    members.wait_for_owner(second, "web", first.name)
    sh(first, "virsh start web; slipway ha add web --group pair")
    members.wait_for_ha(second, "web", first.name)
    sh(second, "slipway migrate web node3")
    assert sh(third, "virsh domstate --reason web") == "running (migrated)"
    third.power_off()
    members.wait_for_ha(second, "web", first.name)
    assert members.running(first) == ["web"]
