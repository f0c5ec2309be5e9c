"""The operations of `slipway ceph`."""

from __future__ import annotations

import logging
import socket
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Annotated

from pydantic import Field, IPvAnyAddress, IPvAnyNetwork

from agent.cluster.view import read_members as read_membership
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.files import write_atomically
from agent.core.model import Model
from agent.core.operation import ChangeRequest, Plan, Request, Secret, operation
from agent.core.progress import report_note, report_output, warn
from agent.core.request_fields import Option
from agent.core.wait import Backoff, poll_until, retry_with_backoff
from agent.node.ceph import STORAGE
from agent.node.encryption.keyring import is_encrypted
from agent.runtime.dispatch import router
from agent.storage.ceph import (
    admission,
    availability,
    coordination,
    databases,
    disks,
    monitors,
    osds,
    plan,
    query,
)
from agent.storage.ceph.model import (
    DEFAULT_NETWORK,
    EXTERNAL_MONITOR,
    STATUS_HINT,
    CephStatus,
    Members,
)

MAX_DISK_NAME = 255
FORMING_SECONDS = 900.0
# After a power cut, the monitors may need this long. Pacemaker allows a start two minutes.
ADMISSION_RETRIES = Backoff(first=1, longest=5, total=75)
log = logging.getLogger(__name__)


_WIPE = Option("erase disks that contain data")


class AddDiskRequest(ChangeRequest):
    """A disk of the node that runs the operation. `wipe` permits erasing data on it.

    `network` and `monitor` are for a cluster that is not set up yet; see InitRequest.
    """

    disk: str = Field(min_length=1, max_length=MAX_DISK_NAME)
    wipe: Annotated[bool, _WIPE] = False
    network: IPvAnyNetwork | None = None
    monitor: IPvAnyAddress | None = None
    database: Annotated[
        str | None,
        Field(min_length=1, max_length=MAX_DISK_NAME),
        Option("a faster disk for the OSD's database; several OSDs can share it", "DISK"),
    ] = None
    database_bytes: Annotated[
        Annotated[int, Field(ge=databases.MIN_BYTES)] | None,
        Option("size of the database; default: 2 percent of DISK", "SIZE", name="database-size"),
    ] = None
    recovery_key: Annotated[
        Secret | None,
        Option(
            "file with the recovery key of the installation that encrypted DISK",
            "FILE",
            name="recovery-key-file",
            read="secret",
        ),
    ] = None


class NodeDisk(Model):
    """A disk of a member."""

    node: str
    disk: str = Field(min_length=1, max_length=MAX_DISK_NAME)


class InitRequest(ChangeRequest):
    """The first disks."""

    disks: tuple[NodeDisk, ...] = Field(max_length=1024)
    wipe: Annotated[bool, _WIPE] = False
    network: Annotated[
        IPvAnyNetwork | None,
        Option(f"network for Ceph's traffic; default: {DEFAULT_NETWORK}", "CIDR"),
    ] = None
    monitor: Annotated[
        IPvAnyAddress | None,
        Option("the third monitor of two nodes; default: the quorum device's address", "ADDRESS"),
    ] = None


class RemoveDiskRequest(ChangeRequest):
    """`osd.NUMBER`, or a device of the node that runs the operation."""

    disk: str = Field(min_length=1, max_length=MAX_DISK_NAME)


class ScriptRequest(Request):
    """The file to write."""

    file: Path


@operation("ceph.status", role=Role.VIEWER, changes=False)
def read_status(_request: Request) -> CephStatus:
    """Return Ceph's health, capacity, monitors and disks."""
    return availability.read_status()


@operation("ceph.init", role=Role.ADMINISTRATOR, changes=True, task=True)
def initialize(request: InitRequest) -> Plan:
    """Check all disks, give them to Ceph, and wait for the storage."""
    members = query.read_members()
    if members.cluster:
        raise SlipwayError(
            "Ceph is set up already",
            hint="See: slipway ceph add-disk --help",
            code=ErrorCode.CONFLICT,
        )
    coordination.check_storage_name()
    nodes = {x.node for x in request.disks} | {k for k, x in members.nodes.items() if x.disks}
    if unknown := sorted(nodes - members.links.keys()):
        hint = f"The members are {', '.join(sorted(members.links))}."
        raise SlipwayError(f"{unknown[0]} is not a member", hint=hint, code=ErrorCode.NOT_FOUND)
    monitor = str(request.monitor or (_find_quorum_device(members) if len(nodes) == 2 else ""))
    if len(nodes) == 2:
        warn(
            "on two nodes, Ceph runs with min_size 1, so it acknowledges writes with one copy. "
            "A mirror is recommended instead; see: slipway storage create drbd --help"
        )
    plan.check_initial_nodes(nodes, monitor)
    settings = {"wipe": request.wipe, "network": request.network, "monitor": monitor or None}
    steps: list[str] = []
    for each in request.disks:
        planned = _call_on_node(each, {**settings, "dry_run": True}).commands
        if set(planned).intersection(steps):
            raise SlipwayError(f"{each.node}:{each.disk} is named twice", code=ErrorCode.INVALID)
        steps += planned
    if request.dry_run:
        network = request.network or DEFAULT_NETWORK
        copies = min(len(nodes), plan.FULL_COPIES)
        return Plan(
            commands=(*steps, f"# add the storage {STORAGE}: {copies} copies, on {network}")
        )
    for each in request.disks:
        report_note(f"adding {each.node}:{each.disk}")
        _call_on_node(each, settings)
    _wait_for_storage()
    return Plan()


def _find_quorum_device(members: Members) -> str:
    host = read_membership(members.own).device
    family = socket.AF_INET6 if ":" in members.links[members.own][0] else socket.AF_INET
    try:
        return str(socket.getaddrinfo(host, None, family)[0][4][0]) if host else ""
    except socket.gaierror as error:
        raise SlipwayError(
            f"the quorum device {host} has no address: {error.strerror}", hint="Add --monitor."
        ) from None


def _call_on_node(disk: NodeDisk, settings: Mapping[str, object]) -> Plan:
    try:
        return router.call(add_disk, AddDiskRequest(disk=disk.disk, **settings), disk.node)
    except SlipwayError as error:
        error.where = f"{disk.node}:{disk.disk}"
        raise


def _wait_for_storage() -> None:
    def is_settled(status: CephStatus) -> bool:
        absent = [each.name for each in status.monitors if not each.in_quorum]
        has_failed = any(each.name.startswith("NODE/") for each in status.problems)
        return status.state == "ready" or absent == [EXTERNAL_MONITOR] or has_failed

    report_note("waiting for the monitors, the disks and the pool")
    status = poll_until(is_settled, availability.read_status, FORMING_SECONDS, disks.POLL_SECONDS)
    if status.state == "ready":
        report_output(f"the storage {STORAGE} is ready")
    elif is_settled(status) and not any(x.name.startswith("NODE/") for x in status.problems):
        report_output("the storage waits for the third monitor: slipway ceph monitor-script --help")
    else:
        reasons = "; ".join(each.what for each in status.problems)
        raise TransientError(f"the storage does not exist yet: {reasons}", hint=STATUS_HINT)


@operation("ceph.add-disk", role=Role.ADMINISTRATOR, changes=True, task=True)
def add_disk(request: AddDiskRequest) -> Plan:
    """Give a disk of this node to Ceph. One that has an OSD of this cluster keeps its data."""
    members = query.read_members()
    network = members.cluster.network if members.cluster else str(request.network or "")
    address = query.find_own_address(members, network)
    if request.monitor and (":" in address) != (request.monitor.version == 6):
        raise SlipwayError(
            f"the monitor {request.monitor} and {address} are of different IP versions",
            code=ErrorCode.INVALID,
        )
    disks.wait_for_monitors()
    new = _plan_disk(request)
    if request.dry_run:
        return Plan(commands=(f"# {members.own}: {new.describe()}",))
    if request.recovery_key:
        osds.take_over_containers(new.kept, request.recovery_key.get_secret_value())
    settings = request.model_dump(include={"network", "monitor"}, exclude_none=True)
    disks.start_disk(disks.add_disk(new, settings))
    return Plan()


def _plan_disk(request: AddDiskRequest) -> disks.NewDisk:
    def refuse(reason: str, field: str) -> SlipwayError:
        return SlipwayError(reason, code=ErrorCode.INVALID, field=field)

    new = disks.check_new_disk(request.disk, wipe=request.wipe)
    if request.recovery_key and not (new.kept and is_encrypted()):
        raise refuse("a recovery key is for an existing OSD on an encrypted node", "recovery_key")
    if not request.database:
        if request.database_bytes:
            raise refuse("a size needs a disk for the database", "database_bytes")
        return new
    if new.kept:
        raise refuse("an existing OSD keeps its database where it is", "database")
    size = new.disk.sectors * new.disk.sector_bytes
    database = databases.check_new_database(request.database, request.database_bytes, size)
    if database.disk == new.disk.path:
        raise refuse("the database needs another disk than the data", "database")
    return replace(new, database=database)


@operation("ceph.remove-disk", role=Role.ADMINISTRATOR, changes=True, task=True)
def remove_disk(request: RemoveDiskRequest) -> Plan:
    """Copy a disk's data to the others, and then remove it from Ceph."""
    osd = disks.remove_disk(request.disk, dry_run=request.dry_run)
    step = f"# {osd.node}: drain {osd.name}, and remove it from Ceph"
    return Plan(commands=(step,) if request.dry_run else ())


@operation("ceph.monitor-script", role=Role.ROOT, changes=True)
def write_monitor_script(request: ScriptRequest) -> None:
    """Write the script for the quorum device's host. Only root can read it."""
    script = monitors.render_external_script(query.read_members().require_cluster())
    write_atomically(request.file, script, mode=0o700)


@operation("ceph.admit", role=Role.ROOT, changes=True)
def admit_node(_request: Request) -> None:
    """Before a guest's start, ensure that fenced members are blocked and this one is not."""

    def log_retry(error: TransientError, _wait: float) -> None:
        log.info("%s", error.message)

    retry_with_backoff(admission.admit_this_node, TransientError, log_retry, ADMISSION_RETRIES)
