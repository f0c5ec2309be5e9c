"""What a migration has on the node that does not own the container, and how that is deleted.

Before the owner changes, that is the target's incomplete copy; afterwards, the source's old disks.
A marker names those disks, so they can be deleted after a power cut too.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.core.command_plan import Command, command, plan_described_call, plan_replace_file
from agent.core.errors import ContainerError, ErrorCode
from agent.core.model import Model
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import ContainerDisk, container_dir
from agent.guest_model.lxc.state import DiskState
from agent.guests.container.renaming import plan_delete_own_files
from agent.ownership.keys import make_guest_key, parse_claim
from agent.ownership.query import read_active_guests
from agent.runtime.dispatch.rsync_sessions import rsync_config_path
from agent.runtime.dispatch.ssh_sessions import end_offer

MARKER = "migration.json"


class Leftover(Model):
    """The disks on this node that are obsolete if another member owns the container."""

    disks: tuple[ContainerDisk, ...]


def marker_path(name: str) -> Path:
    """Return the file that holds a container's Leftover."""
    return container_dir(name) / MARKER


def plan_mark(name: str, leftover: Leftover) -> Command:
    """Plan to write the marker."""
    return plan_replace_file(marker_path(name), leftover.model_dump_json() + "\n")


def make_session_name(name: str, disk: ContainerDisk) -> str:
    """Return the name of the SSH session through which a disk arrives."""
    return f"migration-{disk.name_for(name)}"


def plan_discard(name: str) -> list[Command]:
    """Plan to delete a leftover. The plan is empty if there is none, or this node is the owner."""
    if not marker_path(name).exists() or not local_daemons.is_cluster_configured():
        return []
    key = make_guest_key("container", name)
    claim = parse_claim(Cib().texts(), key)
    # Without a claim, a complete container may be the only one that is left.
    if claim.node == local_node_name() if claim else query.read_configuration(name):
        return []
    if key in read_active_guests([key]):
        raise ContainerError(f"the container {name} is in use", code=ErrorCode.CONFLICT)
    commands: list[Command] = []
    for disk in Leftover.model_validate_json(marker_path(name).read_text()).disks:
        state = query.read_disk(name, disk)
        commands += plan_close_arrived(name, state)
        commands += state.plan_delete()
    return [*commands, plan_delete_own_files(container_dir(name), MARKER)]


def plan_close_arrived(name: str, state: DiskState) -> list[Command]:
    """Plan to end the transfer into a disk, and to close the disk if it is open."""
    session = make_session_name(name, state.disk)
    end = plan_described_call(partial(end_offer, session), f"end the transfer {session}")
    forget = command("rm", "--force", rsync_config_path(session))
    return [end, forget, *(state.volume.plan_close() if state.path.is_mount() else ())]
