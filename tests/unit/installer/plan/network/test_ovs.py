"""Bridges of the kind `openvswitch`, with their bonds and VLANs."""

from __future__ import annotations

import pytest

from agent.network.node.planning.model import NetworkPlanError
from agent.node.ovs import model
from installer.plan.network.files import plan_network_files
from tests.unit.installer.plan.network.machines import (
    lease,
    machine,
    network,
    nic,
    plan,
    profile,
    static,
)

SERVER = machine(nic(1), nic(2), nic(3), leases=(lease(),))
BRIDGE = {"name": "vmbr0", "kind": "openvswitch", "ports": ["bond0"]}
BOND = {"name": "bond0", "mode": "802.3ad", "interfaces": ["eno1", "eno2"], "lacp-rate": "fast"}
VLAN = {"name": "storage", "id": 30, "interface": "vmbr0"}


def test_open_vswitch_gets_the_links_and_network_manager_the_addresses():
    bridges = [BRIDGE, {"name": "vmbr1", "ports": ["eno3"]}]
    vlan = VLAN | {"cidr": "203.0.113.5/24"}
    made = plan(network(source="from-dhcp", bridges=bridges, bonds=[BOND], vlans=[vlan]), SERVER)
    types = {each.id: each.type for each in made.profiles}
    assert types == {
        "vmbr0": "generic",
        "storage": "generic",
        "vmbr1": "bridge",
        "eno3": "ethernet",
    }
    assert profile(made, "vmbr0").ipv4.addresses == ("198.51.100.1/24",)
    assert profile(made, "storage").ipv4.addresses == ("203.0.113.5/24",)
    files = {file.path: file for file in plan_network_files(made)}
    assert files[f"/etc/systemd/system/multi-user.target.wants/{model.UNIT}"].link_target
    stored = model.parse_config(files[str(model.PATH)].content)
    assert stored.model_dump(by_alias=True, exclude_defaults=True, mode="json") == {
        "bridges": [{"name": "vmbr0", "ports": ["bond0"]}],
        "bonds": [BOND],
        "vlans": [VLAN],
        "macs": {"eno1": "52:54:00:00:00:01", "eno2": "52:54:00:00:00:02"},
    }


def test_the_nodes_address_can_be_in_a_vlan():
    table = static(management_interface="storage", bridges=[BRIDGE], bonds=[BOND], vlans=[VLAN])
    made = plan(table, SERVER)
    assert profile(made, "storage").ipv4.addresses == ("192.0.2.10/24",)
    assert profile(made, "vmbr0").ipv6.method == "disabled"
    assert made.management_nics == ("eno1", "eno2")


def test_other_nodes_do_not_start_open_vswitch():
    assert not [file for file in plan_network_files(plan(static())) if "ovs" in file.path]


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ({"bonds": [{"name": "bond0", "mode": "broadcast", "interfaces": ["eno1"]}]}, "no mode"),
        ({"bonds": [BOND | {"min-links": 1}]}, "no option min-links"),
        ({"vlans": [VLAN | {"interface": "bond0"}]}, "storage cannot be on bond0"),
        ({"vlans": [VLAN | {"interface": "eno1"}]}, "storage cannot be on eno1"),
        ({"vlans": [VLAN], "bridges": [BRIDGE, {"name": "b", "ports": ["storage"]}]}, "b cannot"),
        ({"vlans": [VLAN | {"name": "bond0", "interface": "eno1"}], "bonds": []}, "NICs and bonds"),
    ],
)
def test_what_open_vswitch_cannot_do_is_rejected(keys, words):
    with pytest.raises(NetworkPlanError, match=words):
        plan(static(**{"bridges": [BRIDGE], "bonds": [BOND], **keys}), SERVER)
