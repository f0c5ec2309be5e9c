"""The target's part of a migration: it receives the disks, and then claims the container."""

from __future__ import annotations

from collections.abc import Mapping

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.core.command_plan import Command, command, plan_replace_file, run_plan
from agent.core.errors import ContainerError, ErrorCode
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import nics, query
from agent.guest_model.lxc.model import (
    CONFIG_FILE,
    METADATA_FILE,
    ContainerDisk,
    ContainerMetadata,
    container_dir,
)
from agent.guest_model.lxc.record import with_disks
from agent.guest_model.lxc.state import DiskState
from agent.guests import networking
from agent.guests.container import plan
from agent.guests.container.migration import leftovers
from agent.guests.container.migration.leftovers import Leftover
from agent.network.firewall.bridges import check_filterable
from agent.node import config
from agent.ownership.claims import write_claim
from agent.ownership.keys import OwnershipClaim, make_guest_key
from agent.runtime.dispatch.rsync_sessions import offer_rsync_session, render_receiver_config
from agent.runtime.dispatch.ssh_sessions import SessionOffer

# A transfer connects again for each pass. The offer ends with the migration.
TRANSFER_SECONDS = 7 * 86400
RSYNC_MODULE = "disk"
RSYNC_SETTINGS = {"numeric ids": "yes", "munge symlinks": "no"}


def choose_disks(
    name: str, text: str, record: ContainerMetadata, storage: str | None, *, replica: bool
) -> ContainerMetadata:
    """Return the disks that a container would have here. Raises SlipwayError if it cannot come.

    A local disk goes to `storage`, or else to its present storage if this node has one like it, or
    else to this node's own. With `replica`, it is here already.
    """
    for nic in nics.parse_nics(ContainerConfig(text)).values():
        if nic.bridge:
            networking.check_bridge(nic.bridge, nic.vlan)
            check_filterable(name, nic.bridge)
    is_defined = query.read_configuration(name) or name in query.list_containers()
    if is_defined and not replica and not leftovers.marker_path(name).exists():
        query.check_name_unused(name)
    settings, disks = config.load(), []
    for disk in record.disks:
        is_known = query.is_configured(settings, disk.storage)
        if disk.is_shared and not (is_known and query.has_disk(disk.name_for(name), disk.storage)):
            raise ContainerError(
                f"this node does not reach the disk {disk} on the storage {disk.storage}",
                hint="See: slipway storage list",
                code=ErrorCode.NOT_FOUND,
            )
        if not (disk.is_shared or replica) and (storage or not is_known):
            disk = disk.model_copy(update={"storage": query.choose_storage(settings, storage)})
        disks.append(disk)
    return record.with_disks(disks)


def receive_disks(name: str, disks: Mapping[ContainerDisk, str]) -> dict[str, SessionOffer]:
    """Create and open empty disks, and let the holder of each one's key write into it."""
    run_plan(leftovers.plan_discard(name))
    folder = container_dir(name)
    states = [
        DiskState(x, x.name_for(name), query.read_container_volumes(x.storage)) for x in disks
    ]
    free = tuple(plan.require_no_disk(x.volumes, name, x.name) for x in states)
    commands = [
        Command(("install", "--directory", "--mode=0711", str(folder)), preconditions=free),
        leftovers.plan_mark(name, Leftover(disks=tuple(disks))),
        *(step for x in states for step in x.volume.plan_allocate(x.disk.size_bytes)),
    ]
    run_plan(commands)
    return {x.disk.id: _offer_transfer(name, x, disks[x.disk]) for x in states}


def _offer_transfer(name: str, disk: DiskState, key: str) -> SessionOffer:
    session = leftovers.make_session_name(name, disk.disk)
    text = render_receiver_config(RSYNC_MODULE, disk.path, RSYNC_SETTINGS)
    return offer_rsync_session(session, key, text, seconds=TRANSFER_SECONDS, once=False)


def claim_container(name: str, text: str, record: ContainerMetadata, seen: OwnershipClaim) -> None:
    """Define a container whose disks have arrived, and become its owner.

    Raises SlipwayError if its claim is no longer `seen`, because the source has given up.
    """
    folder, marker = container_dir(name), leftovers.marker_path(name)
    commands: list[Command] = []
    for disk in Leftover.model_validate_json(marker.read_text()).disks:
        state = query.read_disk(name, disk)
        commands += state.volume.plan_limit(disk.size_bytes)
        commands.append(command("sync", "--file-system", state.path))
        commands += leftovers.plan_close_arrived(name, state)
    commands.append(plan_replace_file(folder / METADATA_FILE, plan.format_metadata(record)))
    # A claim without a definition would count as a deleted container, so the claim comes last.
    commands.append(plan_replace_file(folder / CONFIG_FILE, with_disks(text, name, record)))
    run_plan(commands, undo=False)
    claim = OwnershipClaim(local_node_name(), seen.digests, seen.generation + 1)
    write_claim(Cib(), make_guest_key("container", name), claim)
    marker.unlink()
