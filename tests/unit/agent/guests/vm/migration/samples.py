"""Inputs and helpers that several modules share."""

from __future__ import annotations

from dataclasses import replace

from agent.cluster.pacemaker.crm_mon import NodeState
from agent.guest_model.disk_locations import VmDisk
from agent.guests.vm.migration.plan import MigratingGuest, MigrationMembers, MigrationTarget
from agent.node.hypervisor import Volume
from agent.ownership.keys import OwnershipClaim


def node(
    name: str,
    *,
    online: bool = True,
    unclean: bool = False,
    standby: bool = False,
    pending: bool = False,
) -> NodeState:
    return NodeState(name, online, unclean, standby, pending)


HERE = MigrationMembers(
    "node1",
    frozenset({"node1", "node2", "node3", "node4", "node5"}),
    {
        "node1": node("node1"),
        "node2": node("node2"),
        "node3": node("node3", standby=True),
        "node4": node("node4", online=False),
    },
)
SHARED = VmDisk("vda", "/var/lib/slipway/storages/nas/web.qcow2", shared=True)
LOCAL = VmDisk("vdb", "/var/lib/libvirt/images/data.qcow2", shared=False)
WEB = MigratingGuest("vm-web", OwnershipClaim("node1", ("1" * 64,)), disks=(SHARED,))
BOTH = replace(
    WEB, disks=(SHARED, LOCAL), volumes={"vdb": Volume("local", "data.qcow2", 1 << 30, "qcow2")}
)
READY = MigrationTarget(pools=frozenset({"local"}))
