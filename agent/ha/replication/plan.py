"""Plans replication jobs and runs, and rejects those that cannot work. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from agent.core.command_plan import THIS_RUN, Command, command, plan_write_file
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.template import render
from agent.guest_model.disk_locations import VmDisk, is_shared
from agent.guest_model.lxc.model import SYNC_SNAPSHOT_PREFIX
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.ha.model import HaPlacement
from agent.ha.transfers.model import Route
from agent.node.hypervisor import choose_vm_identifier
from agent.node.storage import StorageKind
from agent.ownership.keys import OwnershipClaim, check_name, format_guest_key, parse_guest_key
from agent.ownership.replication_records import ReplicationJob

SSH_DIR = Path("/etc/slipway/replication")
SSH_KEY_PATH, KNOWN_HOSTS = SSH_DIR / "id_ed25519", SSH_DIR / "known_hosts"
UNIT_DIR = Path("/etc/systemd/system")
UNIT_PREFIX = "slipway-replicate-"
MIN_INTERVAL_SECONDS = 60
# The suffix of a snapshot that was taken of all disks of a guest at once.
ATOMIC_SNAPSHOT_SUFFIX = ".instant"
# The names that the target's forced command (usr/lib/slipway/replication-target) accepts.
DATASET_NAME_PATTERN = re.compile(r"[A-Za-z0-9_.:/-]+")
_SENT = re.compile(r"\(~ ([0-9.]+) (KB|MB|GB)\b")
# The prefixes of syncoid's own lines. Its errors repeat the whole pipeline.
_SYNCOID = ("CRITICAL ERROR", "WARN", "INFO", "NEWEST SNAPSHOT", "Sending", "Resuming", "mbuffer:")
SSH_OPTIONS = {
    "BatchMode": "yes",
    "StrictHostKeyChecking": "yes",
    "UserKnownHostsFile": str(KNOWN_HOSTS),
    "IdentitiesOnly": "yes",
    # A run holds the guest's lock, and TCP alone needs up to two hours to notice a dead target.
    "ServerAliveInterval": "20",
    "ConnectTimeout": "30",
}
_UNIT_BYTES = {"KB": 1 << 10, "MB": 1 << 20, "GB": 1 << 30}


@dataclass(frozen=True)
class GuestDisks:
    """A guest's disks, as replication sees them.

    Attributes:
        claim: The guest's owner.
        datasets: Its ZFS datasets.
        others: Its local disks that are not on ZFS.
        refused: The parts that prevent a new job.
        omitted: The parts that a replica lacks.
        uuid: A VM's UUID.
    """

    key: str
    claim: OwnershipClaim
    datasets: tuple[str, ...] = ()
    others: tuple[str, ...] = ()
    refused: tuple[str, ...] = ()
    omitted: tuple[str, ...] = ()
    uuid: str = ""


@dataclass(frozen=True)
class ReplicationClusterState:
    """The cluster state that replication depends on.

    Attributes:
        own: This member's name.
        jobs: The jobs by guest key.
        needed: The members that an HA-managed guest with local disks may start on, by guest key.
    """

    own: str
    members: frozenset[str]
    jobs: Mapping[str, ReplicationJob] = field(default_factory=dict)
    needed: Mapping[str, frozenset[str]] = field(default_factory=dict)


def classify_vm_disks(key: str, claim: OwnershipClaim, found: Sequence[VmDisk]) -> GuestDisks:
    """Sort a VM's local disks into ZFS datasets and others. Media are not replicated."""
    local = [disk for disk in found if disk.disk and not disk.shared]
    return GuestDisks(
        key=key,
        claim=claim,
        datasets=tuple(dict.fromkeys(disk.dataset for disk in local if disk.dataset)),
        others=tuple(str(disk) for disk in local if not disk.dataset),
    )


def add_unreplicated_devices(
    what: GuestDisks, parts: Iterable[DeviceOrSetting], storages: Mapping[str, StorageKind]
) -> GuestDisks:
    """Add the parts of the guest that replication refuses or omits."""
    verdict = group_devices_by_action(
        parts, GuestOperation.REPLICATION, lambda source: is_shared(source, storages)
    )
    # A shared disk is never rolled back, so it is newer than the replica after a failover.
    shared = (
        part
        for part in verdict.carried
        if part.kind in (DeviceKind.DISK, DeviceKind.NETWORK_DISK, DeviceKind.LUN)
        and part.source
        and is_shared(part.source, storages)
    )
    # Without the other refused parts, the replica still has all data of the guest's disks.
    refused = [x for x in verdict.refused if x.kind in (DeviceKind.BACKING_FILE, DeviceKind.LUN)]
    others = (part for part in verdict.refused if part not in refused)
    omitted = tuple(map(str, (*verdict.omitted, *others, *shared)))
    return replace(what, refused=tuple(map(str, refused)), omitted=omitted)


def plan_job(
    what: GuestDisks, nodes: Sequence[str], every: int, cluster: ReplicationClusterState
) -> ReplicationJob:
    """Return a job that replicates to `nodes` every `every` seconds. Raises SlipwayError."""
    _check_here(what, cluster.own)
    check_name(parse_guest_key(what.key)[1])
    check_disks(what)
    if what.refused and what.key not in cluster.jobs:
        raise SlipwayError(
            f"{format_guest_key(what.key)} cannot be replicated, "
            f"because only this node has these parts: {'; '.join(what.refused)}",
            hint="remove them from the guest, or move them to shared storage: slipway storage list",
            code=ErrorCode.CONFLICT,
        )
    if every < MIN_INTERVAL_SECONDS:
        raise SlipwayError(
            "the minimum replication interval is one minute",
            hint="use --every 15m",
            code=ErrorCode.INVALID,
        )
    _check_nodes(nodes, cluster)
    made = ReplicationJob(every, tuple(sorted({*nodes, cluster.own})))
    _check_needed(what.key, made.nodes, cluster)
    return made


def check_disks(what: GuestDisks) -> None:
    """Raise SlipwayError unless all disks of the guest can be replicated."""
    if what.others:
        raise SlipwayError(
            f"{format_guest_key(what.key)} has disks that are not on ZFS: {', '.join(what.others)}",
            hint="only ZFS volumes can be replicated; create the disks in local-zfs",
            code=ErrorCode.CONFLICT,
        )
    if not what.datasets:
        raise SlipwayError(
            f"{format_guest_key(what.key)} has no local disks",
            hint="there is nothing to replicate",
            code=ErrorCode.CONFLICT,
        )
    for dataset in what.datasets:
        if not DATASET_NAME_PATTERN.fullmatch(dataset):
            raise SlipwayError(
                f"the dataset {dataset!r} has an unsupported name",
                hint="rename it with: zfs rename",
                code=ErrorCode.INVALID,
            )


def _check_here(what: GuestDisks, own: str) -> None:
    if what.claim.node != own:
        raise SlipwayError(
            f"{format_guest_key(what.key)} belongs to {what.claim.node}",
            hint="run the command there",
            code=ErrorCode.CONFLICT,
        )


def _check_nodes(nodes: Sequence[str], cluster: ReplicationClusterState) -> None:
    unknown = sorted(set(nodes) - cluster.members)
    if unknown:
        raise SlipwayError(
            f"not a member of the cluster: {', '.join(unknown)}",
            hint=f"members are: {', '.join(sorted(cluster.members))}",
            code=ErrorCode.NOT_FOUND,
        )
    if not set(nodes) - {cluster.own}:
        raise SlipwayError(
            "a replica must be on another node",
            hint="name at least one other node",
            code=ErrorCode.INVALID,
        )


def _check_needed(key: str, nodes: Sequence[str], cluster: ReplicationClusterState) -> None:
    without_replica = sorted(cluster.needed.get(key, frozenset()) - set(nodes))
    if without_replica:
        raise SlipwayError(
            f"{format_guest_key(key)} is HA-managed and may start on "
            f"{', '.join(without_replica)} from a replica",
            hint=f"change its HA group, or first run: slipway ha remove {parse_guest_key(key)[1]}",
            code=ErrorCode.CONFLICT,
        )


def require_removable_job(key: str, cluster: ReplicationClusterState) -> ReplicationJob:
    """Return the job to remove. Raises SlipwayError if there is none, or HA needs it."""
    found = cluster.jobs.get(key)
    if found is None:
        raise SlipwayError(
            f"{format_guest_key(key)} is not replicated",
            hint="see: slipway replicate list",
            code=ErrorCode.NOT_FOUND,
        )
    _check_needed(key, (cluster.own,), cluster)
    return found


def require_runnable_job(
    what: GuestDisks, cluster: ReplicationClusterState, place: HaPlacement | None = None
) -> ReplicationJob:
    """Return the job to run. Raises SlipwayError if it cannot run on this node.

    `place` is Pacemaker's state of an HA-managed guest, which shows a migration before the claim
    does.
    """
    found = cluster.jobs.get(what.key)
    if found is None:
        raise SlipwayError(
            f"{format_guest_key(what.key)} is not replicated",
            hint=f"slipway replicate create {parse_guest_key(what.key)[1]} NODE…",
            code=ErrorCode.NOT_FOUND,
        )
    _check_here(what, cluster.own)
    if place and place.node is not None and (place.node, place.state) != (cluster.own, "started"):
        raise SlipwayError(
            f"{format_guest_key(what.key)} is {place.state} on {place.node}",
            hint="the next scheduled run will retry",
            code=ErrorCode.CONFLICT,
        )
    return found


def make_snapshot_name(what: GuestDisks, node: str, unique: str = THIS_RUN) -> str:
    """Name a snapshot for a target as syncoid does: the target's guard expects that."""
    return f"{SYNC_SNAPSHOT_PREFIX}{node}_{what.claim.node}_{unique}{ATOMIC_SNAPSHOT_SUFFIX}"


def group_by_pool(what: GuestDisks) -> dict[str, list[str]]:
    """Return the datasets by the names of their ZFS pools."""
    pools: dict[str, list[str]] = {}
    for dataset in what.datasets:
        pools.setdefault(dataset.partition("/")[0], []).append(dataset)
    return pools


def plan_snapshots(what: GuestDisks, name: str, *, pause: bool = False) -> tuple[Command, ...]:
    """Snapshot all disks. One command is atomic, but covers only one pool.

    `pause` suspends the VM meanwhile, which a running VM with disks in several pools needs.
    """
    commands = tuple(
        command("zfs", "snapshot", *(f"{dataset}@{name}" for dataset in datasets))
        for datasets in group_by_pool(what).values()
    )
    if not pause:
        return commands
    domain = choose_vm_identifier(parse_guest_key(what.key)[1], what.uuid)
    resume = ("virsh", "resume", "--domain", domain)
    suspend = command("virsh", "suspend", "--domain", domain, undo=resume)
    return suspend, *commands, command(*resume)


def plan_replication(what: GuestDisks, node: str, route: Route = Route()) -> tuple[Command, ...]:
    """Bring the replica on one member up to date: snapshot all disks, then send them."""
    return (*plan_snapshots(what, make_snapshot_name(what, node)), *plan_send(what, node, route))


def plan_send(what: GuestDisks, node: str, route: Route = Route()) -> tuple[Command, ...]:
    """Send the new snapshots to one member, one disk after the other."""
    options = (
        "--no-sync-snap",
        "--compress=none",
        "--preserve-properties",
        # pv prints the number of bytes that it has passed on, once a second.
        "--pv-options=-nb",
        f"--sshkey={SSH_KEY_PATH}",
        *(f"--sshoption={name}={value}" for name, value in SSH_OPTIONS.items()),
        *(f"--sshoption={option}" for option in route.build_ssh_options(node)),
        *((f"--source-bwlimit={route.bandwidth_mib}M",) if route.bandwidth_mib else ()),
    )
    return tuple(
        command("syncoid", *options, dataset, f"root@{node}:{dataset}") for dataset in what.datasets
    )


def plan_remote_diverged_rename(
    node: str, dataset: str, suffix: str, guids: Sequence[str]
) -> Command:
    """Plan to have a member rename its disk if it has diverged from the snapshots `guids`."""
    return make_ssh_command(node, f"set-aside '{dataset}' {suffix} {','.join(guids)}")


def make_ssh_command(node: str, asked: str) -> Command:
    """Return the SSH command that runs `asked` on a member, subject to its forced command."""
    options = [word for name, value in SSH_OPTIONS.items() for word in ("-o", f"{name}={value}")]
    return command("ssh", "-i", SSH_KEY_PATH, *options, f"root@{node}", asked)


def parse_sent_bytes(output: str) -> int:
    """Return the rounded number of bytes that syncoid's output announces."""
    return sum(int(float(size) * _UNIT_BYTES[unit]) for size, unit in _SENT.findall(output))


def parse_failure_reason(output: str) -> str:
    """Return why syncoid failed: the first line of output from a program that it ran."""
    lines = [
        line.strip()
        for line in output.splitlines()
        if line.strip() and not line.strip().isdecimal()
    ]
    return next((line for line in lines if not line.startswith(_SYNCOID)), " ".join(lines))


def render_units(
    jobs: Mapping[str, ReplicationJob], claims: Mapping[str, OwnershipClaim], own: str
) -> dict[str, str]:
    """Return the contents of the units for the guests that this member owns, by file name."""
    found = {}
    for key, each in jobs.items():
        claim = claims.get(key)
        if claim is not None and claim.node == own and each.targets(own):
            values: dict[str, object] = {"name": parse_guest_key(key)[1], "every": each.every}
            for kind in ("service", "timer"):
                text = render(f"agent/etc/systemd/system/replicate.{kind}", **values)
                found[f"{UNIT_PREFIX}{key}.{kind}"] = text
    return found


def plan_systemd_timer_changes(
    before: Mapping[str, str], after: Mapping[str, str]
) -> tuple[Command, ...]:
    """Plan to create, change and remove timers. The plan is empty if they are current."""
    gone = sorted(before.keys() - after.keys())
    new = sorted(name for name, text in after.items() if before.get(name) != text)
    if not gone and not new:
        return ()
    return (
        *(command("systemctl", "disable", "--now", name) for name in _timers(gone)),
        *((command("rm", *(UNIT_DIR / name for name in gone)),) if gone else ()),
        *(plan_write_file(UNIT_DIR / name, after[name], "0644") for name in new),
        command("systemctl", "daemon-reload"),
        *(command("systemctl", "enable", name) for name in _timers(new)),
        # An active timer keeps its old time until it is restarted.
        *(command("systemctl", "restart", name) for name in _timers(new)),
    )


def _timers(names: Sequence[str]) -> Iterator[str]:
    return (name for name in names if name.endswith(".timer"))
