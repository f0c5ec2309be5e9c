"""Creates a migrating VM's volumes on the target."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from agent.cluster.network.libvirt import member_uri
from agent.core.command_plan import Command, plan_described_call
from agent.guests.vm.migration.channel import acting_as_administrator
from agent.guests.vm.migration.target import VolumeRequest, allocate_volume
from agent.node.hypervisor import Volume
from agent.runtime.dispatch import router


def plan_allocation(volume: Volume, node: str) -> Command:
    """Plan to create a volume like this one on a member."""
    description = f"create {volume.pool}/{volume.name} with {volume.size} bytes on {node}"
    create = plan_described_call(partial(_allocate, volume, node), description)
    undo = ("virsh", "--connect", member_uri(node), "vol-delete", *_name(volume))
    return replace(create, undo=undo, makes=True)


def _allocate(volume: Volume, node: str) -> None:
    request = VolumeRequest(
        storage=volume.pool,
        name=volume.name,
        format="qcow2" if volume.format == "qcow2" else "raw",
        size=volume.size,
    )
    with acting_as_administrator():
        router.call(allocate_volume, request, node)


def _name(volume: Volume) -> tuple[str, ...]:
    return "--pool", volume.pool, volume.name
