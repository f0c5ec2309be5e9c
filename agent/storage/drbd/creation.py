"""Creates a mirror from two named disks, or from those that the installer has set aside."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Annotated
from uuid import uuid4

from pydantic import IPvAnyAddress, IPvAnyNetwork

from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.status import ENABLE, ClusterState, read_cluster
from agent.configuration import change_section, read_section
from agent.configuration.store import list_member_names
from agent.core import ports
from agent.core.caller import Role, acting_as
from agent.core.cancellation import uninterruptible
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.files import write_atomically
from agent.core.model import Model
from agent.core.node_entries import select_by_name
from agent.core.operation import ChangeRequest, Plan, operation
from agent.core.progress import report_note, warn
from agent.core.request_fields import Option
from agent.node import drbd as node_drbd
from agent.node import hypervisor
from agent.node.disk.execute import read_device_size
from agent.node.drbd import DiskOffer
from agent.runtime.dispatch import router
from agent.runtime.dispatch.member_calls import THIS_MEMBER
from agent.storage.ceph.operations import NodeDisk
from agent.storage.ceph.query import find_own_address, read_members
from agent.storage.drbd import availability, disks, replacement
from agent.storage.drbd.peers import MirrorRequest, select_mirrors
from agent.storage.drbd.state import STATUS_HINT
from agent.storage.entries import StorageEntries, make_entry
from agent.storage.management.local import lock_files
from agent.storage.management.operations import check_new_name
from agent.storage.management.plan import name_conflict_error
from agent.storage.management.section import SECTION
from agent.storage.model import DEFAULT_RESYNC_MIB, Drbd, ResyncRate
from agent.storage.new_partitions import read_sector_size
from agent.storage.partitions import PARTITIONS
from agent.storage.reachability import check_peers_answer

# A replacement of the same nominal size may be slightly smaller.
USED_PERCENT = 99
RATE = Option("limit of a resynchronisation, in MiB per second", "MIB")


class CreateRequest(ChangeRequest):
    """A new mirror, and one disk of each of its hosts."""

    name: str
    disks: tuple[NodeDisk, ...]
    network: Annotated[
        IPvAnyNetwork | None,
        Option("network for the replication; default: that of the first cluster link", "CIDR"),
    ] = None
    resync_mib: Annotated[ResyncRate, RATE] = DEFAULT_RESYNC_MIB
    wipe: Annotated[bool, Option("erase disks that contain data")] = False


class SideRequest(ChangeRequest):
    """A disk of this node. It must still have `diskseq`, and the node must reach `peers`."""

    name: str
    disk: str
    network: IPvAnyNetwork | None = None
    wipe: bool = False
    peers: tuple[IPvAnyAddress, ...] = ()
    diskseq: str = ""


class Side(Model):
    """A host's part of a new mirror."""

    host: str
    address: str
    capacity_mib: int
    sector_bytes: int
    partition: str
    diskseq: str = ""


def plan_mirror(
    entries: StorageEntries, name: str, sides: Collection[Side], resync_mib: int
) -> StorageEntries:
    """Return the storages with a new mirror. Raises SlipwayError. Pure."""
    if select_by_name(entries, name):
        raise name_conflict_error(name)
    if len({each.sector_bytes for each in sides}) > 1:
        raise _refuse("the disks' sectors have different sizes", "disks")
    free = set(range(len(ports.DRBD))) - {x.number for x in select_mirrors(entries).values()}
    if not free:
        raise _refuse(f"a cluster can have at most {len(ports.DRBD)} mirrors", "name")
    hosts, addresses, partitions = zip(
        *sorted((x.host, x.address, x.partition) for x in sides), strict=True
    )
    mirror = Drbd(
        volume_group=f"drbd-{name}",
        number=min(free),
        hosts=hosts,
        addresses=addresses,
        partitions=partitions,
        size_mib=min(each.capacity_mib for each in sides) * USED_PERCENT // 100,
        resync_mib=resync_mib,
    )
    return entries | {name: make_entry(mirror, "").model_copy(update={"nodes": hosts})}


def _refuse(reason: str, field: str, hint: str | None = None) -> SlipwayError:
    return SlipwayError(reason, hint=hint, code=ErrorCode.INVALID, field=field)


def _add_mirror(name: str, sides: Sequence[Side], rate: int, *, dry_run: bool = False) -> None:
    edit = partial(plan_mirror, name=name, sides=sides, resync_mib=rate)
    change_section(SECTION, edit, summary=f"add the mirror {name}", dry_run=dry_run)


def _require_fencing() -> ClusterState:
    state, _ = read_cluster(local_node_name(), ClusterSnapshot())
    if not state.ha:
        why = state.obstacle
        message = f"a mirror needs fencing, but {why.what if why else state.why_off}"
        raise SlipwayError(message, hint=why.todo if why else ENABLE, code=ErrorCode.CONFLICT)
    return state


def _find_address(network: IPvAnyNetwork | None) -> str:
    return find_own_address(read_members(), str(network or ""))


@operation("drbd.member.prepare", role=Role.ADMINISTRATOR, changes=True)
def prepare_side(request: SideRequest) -> Side:
    """Check a disk of this node and erase it. A dry run makes up the partition's UUID."""
    if request.name in hypervisor.read_pool_states():
        raise name_conflict_error(request.name)
    address = _find_address(request.network)
    check_peers_answer(map(str, request.peers))
    with lock_files(), uninterruptible():
        checked = disks.check_disk(request.disk, wipe=request.wipe)
        planned = replace(checked, diskseq=request.diskseq)
        partition = str(uuid4()) if request.dry_run else disks.erase_disk(planned)
    return Side(
        host=local_node_name(),
        address=address,
        capacity_mib=checked.capacity_mib,
        sector_bytes=checked.disk.sector_bytes,
        partition=partition,
        diskseq=checked.diskseq,
    )


@operation("drbd.create", role=Role.ADMINISTRATOR, changes=True, task=True)
def create_mirror(request: CreateRequest) -> Plan:
    """Erase one disk of each of two members, and mirror them. Both are checked first."""
    name, named = request.name, {each.node: each.disk for each in request.disks}

    def prepare(host: str, **more: object) -> Side:
        shared = {"name": name, "network": request.network, "wipe": request.wipe}
        return router.call(prepare_side, SideRequest(disk=named[host], **shared, **more), host)

    check_new_name(name)
    if not len(named) == len(request.disks) == 2:
        raise _refuse("name one disk of each of two members", "disks")
    cluster = _require_fencing()
    first = prepare(min(named), dry_run=True)
    sides = [first, prepare(max(named), dry_run=True, peers=(first.address,))]
    _add_mirror(name, sides, request.resync_mib, dry_run=True)
    for text in _list_warnings(cluster, request):
        warn(text)
    if request.dry_run:
        steps = (f"# erase {x.host}:{named[x.host]}, and mirror it at {x.address}" for x in sides)
        return Plan(commands=tuple(steps))
    _add_mirror(name, [prepare(x.host, diskseq=x.diskseq) for x in sides], request.resync_mib)
    mirror = select_mirrors(read_section(SECTION))[name]
    if not availability.wait_until_served(name, mirror, first.host):
        raise TransientError(f"the mirror {name} exists, but has not started", hint=STATUS_HINT)
    report_note(f"{max(named)} can run its guests once it has a full copy. {STATUS_HINT}")
    return Plan()


def _list_warnings(cluster: ClusterState, request: CreateRequest) -> Iterator[str]:
    if len(cluster.members) == 2 and not cluster.quorum.server:
        lower, higher = (x.name for x in sorted(cluster.members, key=lambda x: x.id))
        yield (
            f"without a quorum device, guests fail over only from {higher} to {lower}. If {lower} "
            f"fails, {higher} stops too. See: slipway cluster qdevice add --help"
        )
    if not request.network:
        yield "the replication is not encrypted, and shares the first cluster link; see --network"


@operation("drbd.member.offer", role=Role.VIEWER, changes=False)
def read_offered_side(request: MirrorRequest) -> Side:
    """Return the disk that this node's answer file has given to a mirror."""
    offer = node_drbd.read_offers().get(request.name)
    if not (offer and offer.is_formatted):
        raise SlipwayError(f"no disk is ready for {request.name}", code=ErrorCode.NOT_FOUND)
    partition = PARTITIONS / str(offer.partition)
    return Side(
        host=local_node_name(),
        address=_find_address(offer.network),
        capacity_mib=disks.compute_capacity(read_device_size(str(partition))),
        sector_bytes=read_sector_size(partition.name),
        partition=partition.name,
    )


def use_offer(name: str, offer: DiskOffer) -> None:
    """Create the mirror with the other node, or take a reinstalled node's place in it.

    Raises SlipwayError or OSError, also while the other node is not ready.
    """
    path, mirror = node_drbd.locate_offer(name), select_mirrors(read_section(SECTION)).get(name)
    if not (mirror and str(offer.partition) in mirror.partitions):
        if not offer.is_formatted:
            disks.erase_partition(str(offer.partition))
            write_atomically(
                path, offer.model_copy(update={"is_formatted": True}).model_dump_json()
            )
        own = read_offered_side(MirrorRequest(name=name))
        if mirror:
            replacement.check_replacement(name, own.capacity_mib, own.sector_bytes)
            replacement.record_partition(name, own.partition)
        else:
            _require_fencing()
            _add_mirror(name, (own, _find_other_side(name)), DEFAULT_RESYNC_MIB)
    path.unlink()


def _find_other_side(name: str) -> Side:
    for node in sorted(set(list_member_names()) - {local_node_name()}):
        with suppress(SlipwayError), acting_as(THIS_MEMBER):
            return router.call(read_offered_side, MirrorRequest(name=name), node)
    raise TransientError("no other member has a disk for it yet")
