"""Plans the migration of a guest. Pure. A migration that cannot work raises SlipwayError."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from agent.cluster.network.libvirt import member_uri
from agent.cluster.pacemaker.crm_mon import NodeState
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.cancellation import uninterruptible
from agent.core.command_plan import Command, command, destructive_command, plan_call
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.preconditions import Precondition
from agent.core.process import run
from agent.core.progress import warn
from agent.guest_model.disk_locations import VmDisk
from agent.guest_model.mappings import check_mapped_on
from agent.guests.vm.migration.allocation import plan_allocation
from agent.guests.vm.migration.channel import Channel, adapt_options
from agent.guests.vm.migration.firmware import send_firmware
from agent.guests.vm.migration.offline import LocalVolume, plan_replication, plan_upload
from agent.ha.migration_history import forget_migrations, has_migration_failed
from agent.ha.model import HaGroup, HaResource
from agent.ha.node_dependencies import HINT as TIES_HINT
from agent.ha.placement.enforcement import update_constraints
from agent.ha.plan import MIGRATION_URI, build_migrate_options, undefine_keeping_firmware
from agent.ha.transfers.model import Route
from agent.ha.transfers.room import Room
from agent.network.guest_networks.needs import NetworkNeed, NodeNetworks, check_network_needs
from agent.node.hypervisor import Volume, choose_vm_identifier
from agent.ownership.keys import OwnershipClaim, format_guest_key, parse_guest_key
from agent.ownership.start_guard import transfer_claim
from agent.ownership.unfinished import Note

# This equals Pacemaker's timeout for migrate_to.
MIGRATION_TIMEOUT_SECONDS = 3600
# The time limit of a migration grows with the disks that it copies, at this rate.
SLOWEST_BYTES_PER_SECOND = 10 * 10**6


@dataclass(frozen=True)
class MigratingGuest:
    """A guest that is to be migrated.

    Attributes:
        runs: Whether the guest is active.
        autostart: Whether it starts at boot.
        disks: Its disks that have a source.
        volumes: The volumes of its local disks, by target name.
        ties: What exists only on its node and cannot be copied.
        resource: Its Pacemaker resource, if it is HA-managed.
        group: The HA group of that resource.
        state: Pacemaker's name for the state of that resource.
        keeps: The members that keep a replica of its disks.
        zfs_snapshots: The names of its snapshots on ZFS volumes, which only replication copies.
        diverged: The members that have newer data from before a failover, not yet preserved.
        firmware: Whether it has UEFI variables or an emulated TPM.
        uploads: For a stopped VM, the files and devices of `volumes`.
        unchanged: For a stopped VM with local disks, the check that it has not started since.
        networks: What its NICs are connected to.
    """

    key: str
    claim: OwnershipClaim
    runs: bool = True
    autostart: bool = False
    disks: tuple[VmDisk, ...] = ()
    volumes: dict[str, Volume] = field(default_factory=dict)
    ties: tuple[str, ...] = ()
    resource: HaResource | None = None
    group: HaGroup | None = None
    state: str = ""
    keeps: frozenset[str] = frozenset()
    firmware: bool = False
    uploads: tuple[LocalVolume, ...] = ()
    unchanged: tuple[Precondition, ...] = ()
    zfs_snapshots: tuple[str, ...] = ()
    networks: tuple[NetworkNeed, ...] = ()
    mappings: dict[str, frozenset[str]] = field(default_factory=dict)
    uuid: str = ""
    diverged: frozenset[str] = frozenset()

    @property
    def copies_disks(self) -> bool:
        """Whether a live migration copies disks, which libvirt's tunnel cannot carry."""
        return self.resource.local if self.resource else any(not x.shared for x in self.disks)


@dataclass(frozen=True)
class MigrationMembers:
    """This node's name, the configured members, and each node's state in Pacemaker."""

    own: str
    members: frozenset[str]
    nodes: dict[str, NodeState]


@dataclass(frozen=True)
class MigrationTarget:
    """The state of libvirt on the target node.

    Attributes:
        pools: The active storage pools.
        volumes: All volumes in those pools, as POOL/NAME.
        guests: The names of the node's VMs.
        networks: The node's networks; None if it runs a release that does not report them.
        channel: How the VM's data travels there.
        room: The space of the storages to which the VM's disks are copied.
    """

    pools: frozenset[str] = frozenset()
    volumes: frozenset[str] = frozenset()
    guests: frozenset[str] = frozenset()
    networks: NodeNetworks | None = None
    channel: Channel = Channel()
    room: Room = Room("", {})


@dataclass(frozen=True)
class MigrationPlan:
    """The commands of a migration.

    Attributes:
        begin: These are rolled back if one fails, unless the guest has already arrived.
        finish: These run after the guest has arrived.
        forget: These delete the local disks, and run only if no other guest uses them.
    """

    begin: tuple[Command, ...]
    finish: tuple[Command, ...] = ()
    forget: tuple[Command, ...] = ()


def check_migration(moving: MigratingGuest, node: str, cluster: MigrationMembers) -> None:
    """Raise SlipwayError if the guest cannot migrate to `node`, without querying that node."""
    kind, name = parse_guest_key(moving.key)
    check_target_node(node, cluster)
    if kind == "container":
        raise SlipwayError(
            f"{format_guest_key(moving.key)} cannot be migrated while it runs: "
            "LXC has no live migration",
            hint=f"To restart it on {node}, run: slipway container migrate {name} {node}",
            code=ErrorCode.INVALID,
        )
    if moving.resource is not None:
        _check_ha(moving, moving.resource, node, cluster)
        check_no_node_dependencies(moving)
        return
    if moving.claim.node != cluster.own:
        raise SlipwayError(
            f"{format_guest_key(moving.key)} is on {moving.claim.node}",
            hint="run the command there",
            code=ErrorCode.CONFLICT,
        )
    if node == cluster.own:
        raise SlipwayError(
            f"{format_guest_key(moving.key)} is on {node} already", code=ErrorCode.CONFLICT
        )
    check_no_node_dependencies(moving)
    check_mapped_on(node, moving.mappings)
    if moving.zfs_snapshots and node not in moving.keeps:
        raise SlipwayError(
            f"{node} has no replica of {format_guest_key(moving.key)}, so the VM would lose its "
            f"snapshots on ZFS: {', '.join(moving.zfs_snapshots)}",
            hint="Delete the snapshots, or run: slipway replicate create "
            + " ".join((name, *sorted({node, *moving.keeps} - {cluster.own}))),
            code=ErrorCode.CONFLICT,
        )


def check_no_node_dependencies(moving: MigratingGuest) -> None:
    """Raise SlipwayError that names what keeps the guest on its node."""
    if moving.ties:
        raise SlipwayError(
            f"{format_guest_key(moving.key)} cannot move to another node: {'; '.join(moving.ties)}",
            hint=TIES_HINT,
            code=ErrorCode.CONFLICT,
        )


def compute_migration_timeout(moving: MigratingGuest, route: Route = Route()) -> int:
    """Return the seconds after which a migration outside HA is cancelled."""
    copied = sum(volume.size for volume in moving.volumes.values())
    # Each disk gets an equal share of a limit, and may need twice the time while the VM writes.
    limited = (route.bandwidth_mib << 20) // (2 * len(moving.volumes) or 1)
    rate = min(limited or SLOWEST_BYTES_PER_SECOND, SLOWEST_BYTES_PER_SECOND)
    return MIGRATION_TIMEOUT_SECONDS + copied // rate


def check_target_node(node: str, cluster: MigrationMembers) -> None:
    """Raise SlipwayError unless the node is a member that accepts guests."""
    if node not in cluster.members:
        raise SlipwayError(
            f"{node} is not a member of the cluster",
            hint=f"members are: {', '.join(sorted(cluster.members))}",
            code=ErrorCode.NOT_FOUND,
        )
    seen = cluster.nodes.get(node)
    if seen is None or not seen.has_joined:
        raise SlipwayError(
            f"{node} is offline", hint="see: slipway cluster status", code=ErrorCode.UNAVAILABLE
        )
    if seen.standby:
        raise SlipwayError(
            f"{node} is in standby and accepts no guests",
            hint=f"pcs node unstandby {node}",
            code=ErrorCode.CONFLICT,
        )


def _check_ha(
    moving: MigratingGuest, resource: HaResource, node: str, cluster: MigrationMembers
) -> None:
    what, name, group = format_guest_key(moving.key), parse_guest_key(moving.key)[1], moving.group
    if moving.state != "started":
        is_disabled = resource.wanted == "stopped"
        raise SlipwayError(
            f"{what} is {moving.state or 'not started'}",
            hint=f"slipway guest start {name}" if is_disabled else "see: slipway ha list",
            code=ErrorCode.CONFLICT,
        )
    if node == moving.claim.node:
        raise SlipwayError(f"{what} is on {node} already", code=ErrorCode.CONFLICT)
    if resource.local and node not in moving.keeps:
        raise SlipwayError(
            f"{what} has local disks and no replica on {node}",
            hint=f"slipway replicate create {name} {node}",
            code=ErrorCode.CONFLICT,
        )
    if group is None:
        return
    if group.restricted and node not in group.nodes:
        raise SlipwayError(
            f"{what} is restricted to its group {group.name}: {', '.join(group.nodes)}",
            hint=f"slipway ha group create {group.name} NODE=PRIORITY… with {node}",
            code=ErrorCode.CONFLICT,
        )
    better = [
        other
        for other, priority in sorted(group.nodes.items(), key=lambda each: -each[1])
        if priority > group.nodes.get(node, 0) and _accepts_guests(other, cluster)
    ]
    if resource.failback and better:
        raise SlipwayError(
            f"{what} would fail back at once: its group {group.name} prefers {', '.join(better)}",
            hint=f"change the priorities: slipway ha group create {group.name} {node}=999 …",
            code=ErrorCode.CONFLICT,
        )


def _accepts_guests(node: str, cluster: MigrationMembers) -> bool:
    seen = cluster.nodes.get(node)
    return seen is not None and seen.online and not seen.standby


def plan_migration(
    moving: MigratingGuest, node: str, cluster: MigrationMembers, target: MigrationTarget
) -> MigrationPlan:
    """Plan a migration. Raises SlipwayError if the target node cannot accept the guest."""
    check_migration(moving, node, cluster)
    check_network_needs(moving.key, moving.networks, node, target.networks)
    name = parse_guest_key(moving.key)[1]
    # A live migration copies no snapshots, and the replication back would then delete them here.
    # It would also overwrite a diverged disk, which replication preserves.
    needs_replication = moving.runs and (moving.zfs_snapshots or node in moving.diverged)
    replication = (plan_replication(name, node),) if needs_replication else ()
    if moving.resource is not None:
        return MigrationPlan((*replication, plan_ha_move(moving, moving.resource, node, cluster)))
    _check_target(moving, node, target)
    local, domain = _local(moving), choose_vm_identifier(name, moving.uuid)
    how = (*_migrate_arguments(moving, node, target.channel), "--persistent")
    migrate = Command(
        ("virsh", "migrate", *how, domain, member_uri(node)), preconditions=moving.unchanged
    )
    # libvirt copies the disks, and continues when virsh is interrupted.
    abort = partial(run, ("virsh", "domjobabort", domain), check=False)
    firmware = plan_call(partial(send_firmware, name, node), "guest", "send-firmware", name, node)
    return MigrationPlan(
        begin=(
            *replication,
            *_prepare_disks(moving, node, target),
            *((firmware,) if moving.firmware and not moving.runs else ()),
            (
                target.room.guard(migrate, abort)
                if moving.runs
                else replace(migrate, guard=_run_to_completion)
            ),
        ),
        finish=(
            plan_call(partial(transfer_claim, "vm", name, node), "guest", "give", "vm", name, node),
            *(
                (command("virsh", "--connect", member_uri(node), "autostart", domain),)
                if moving.autostart
                else ()
            ),
            Command(undefine_keeping_firmware(name, moving.uuid)),
        ),
        forget=_delete_local_disks(moving, local, cluster.own),
    )


def plan_ha_move(
    moving: MigratingGuest, resource: HaResource, node: str, cluster: MigrationMembers
) -> Command:
    """Return the command that moves an HA-managed guest. Raises SlipwayError.

    A container is restarted by the move.
    """
    check_target_node(node, cluster)
    _check_ha(moving, resource, node, cluster)

    def admit(move: Callable[[], object]) -> object:
        update_constraints(ClusterSnapshot(), {moving.key: node})
        forget_migrations()
        note = Note(key=moving.key, kind="ha-move", identity=resource.id, node=node)
        note.save()
        begin = time.time()
        result = move()
        note.forget()
        guest = format_guest_key(moving.key)
        try:
            if has_migration_failed(resource.id, begin):
                warn(
                    f"the live migration failed, so {guest} was restarted on {node}; "
                    "see: pcs status"
                )
        except SlipwayError:
            warn(f"{guest} is on {node}, but whether it was restarted is unknown; see: pcs status")
        return result

    wait = f"--wait={MIGRATION_TIMEOUT_SECONDS}"
    return replace(command("pcs", "resource", "move", resource.id, node, wait), guard=admit)


def _migrate_arguments(moving: MigratingGuest, node: str, channel: Channel) -> tuple[str, ...]:
    copied = [disk.target for disk in _local(moving)]
    if not moving.runs:
        return ("--offline",)
    options = adapt_options(build_migrate_options(copied), node, channel)
    by_name = copied and not channel.route.address
    beside = ("--migrateuri", MIGRATION_URI.format(node)) if by_name else ()
    return ("--live", "--auto-converge", *options, *beside)


def _check_target(moving: MigratingGuest, node: str, target: MigrationTarget) -> None:
    name = parse_guest_key(moving.key)[1]
    if name in target.guests:
        raise SlipwayError(
            f"{node} already has a VM named {name}",
            hint=f"on {node}: virsh undefine {choose_vm_identifier(name, 'UUID')}",
            code=ErrorCode.CONFLICT,
        )
    for disk in _local(moving):
        volume = moving.volumes.get(disk.target)
        if volume is None:
            raise SlipwayError(
                f"the disk {disk} is in no pool of libvirt, so it cannot be created on {node}",
                hint="move it into a storage: slipway storage list",
                code=ErrorCode.CONFLICT,
            )
        if volume.pool not in target.pools:
            raise SlipwayError(
                f"{node} has no storage {volume.pool} for the disk {disk}",
                hint=f"on {node}: slipway storage create",
                code=ErrorCode.NOT_FOUND,
            )
        if _label(moving, disk) in target.volumes and node not in moving.keeps:
            raise SlipwayError(
                f"{node} has a disk {volume.name} in {volume.pool} already",
                hint=f"if it is unused, delete it on {node}: "
                f"virsh vol-delete --pool {volume.pool} {volume.name}",
                code=ErrorCode.CONFLICT,
            )


def _local(moving: MigratingGuest) -> Sequence[VmDisk]:
    return [disk for disk in moving.disks if not disk.shared]


def _label(moving: MigratingGuest, disk: VmDisk) -> str:
    volume = moving.volumes[disk.target]
    return f"{volume.pool}/{volume.name}"


def _prepare_disks(moving: MigratingGuest, node: str, target: MigrationTarget) -> Iterator[Command]:
    """A live migration fills the new volumes itself. A replica needs only the latest changes."""
    name, local = parse_guest_key(moving.key)[1], _local(moving)
    if moving.runs:
        missing = (disk for disk in local if _label(moving, disk) not in target.volumes)
        yield from (plan_allocation(moving.volumes[disk.target], node) for disk in missing)
    elif local and node in moving.keeps:
        yield plan_replication(name, node)
    else:
        yield from (plan_allocation(volume.as_raw, node) for volume in moving.uploads)
        for volume in moving.uploads:
            steps = plan_upload(name, volume, node, target.channel.route)
            yield from (target.room.guard(each) if each.meter else each for each in steps)


def _run_to_completion(call: Callable[[], object]) -> object:
    """Defer cancellation until the outcome of the step is known."""
    with uninterruptible():
        return call()


def _delete_local_disks(
    moving: MigratingGuest, local: Sequence[VmDisk], own: str
) -> tuple[Command, ...]:
    """Return the commands that delete the local disks, unless this node keeps a replica."""
    if own in moving.keeps:
        return ()
    volumes = [moving.volumes[disk.target] for disk in local]
    return tuple(
        destructive_command(
            "virsh", "vol-delete", "--pool", v.pool, v.name, preconditions=moving.unchanged
        )
        for v in volumes
    )
