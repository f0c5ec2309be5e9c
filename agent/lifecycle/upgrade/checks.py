"""The preflight checks of an upgrade. All functions are pure, and yield the checks that fail."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Literal, get_args

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.lifecycle.maintenance.model import DrainPlan, MaintenanceRecord
from agent.lifecycle.upgrade.releases import KEY_HINT, NodeVersionAndKey, UpgradeDryRunResult
from agent.monitoring.health.model import HealthReport
from agent.monitoring.overview.model import Overview
from agent.monitoring.overview.problems import get_section_value
from agent.node.encryption.model import EncryptionStatus

CheckName = Literal[
    "members", "guests", "processor", "memory", "disks", "space", "zfs", "unlock", "release"
]
CHECK_NAMES: tuple[CheckName, ...] = get_args(CheckName)
# Alerts with these names block an upgrade, because data has lost redundancy.
BLOCKING_ALERTS = ("pool/", "replica/", "ceph/OSD_DOWN", "ceph/MON_DOWN", "ceph/UNREACHABLE")


class FailedCheck(LenientModel):
    """A failed preflight check. `node` is empty if it concerns the whole cluster."""

    name: CheckName
    what: str
    todo: str = ""
    node: str = ""

    def __str__(self) -> str:
        return f"{self.name:10} {self.what}" + (f"\n{'':10} {self.todo}" if self.todo else "")


def check_members(
    members: Collection[str], online: Collection[str], maintained: Mapping[str, MaintenanceRecord]
) -> Iterator[FailedCheck]:
    """Check that every member is online and not in maintenance."""
    for node in sorted(set(members) - set(online)):
        what = f"{node} is off"
        todo = f"start it, or: slipway cluster remove {node}"
        yield FailedCheck(name="members", what=what, todo=todo, node=node)
    for node in sorted(maintained):
        what = f"{node} is in maintenance"
        yield FailedCheck(
            name="members", what=what, todo=f"slipway maintenance off {node}", node=node
        )


def check_quorum(found: Overview) -> Iterator[FailedCheck]:
    """Check that the cluster keeps its quorum while one node reboots."""
    quorum = (get_section_value(found.cluster, "cluster") or {}).get("quorum")
    if quorum and quorum["nodes"] > 1 and not quorum["may_fail"]:
        what = "the cluster may lose its quorum while a node restarts, and with HA all its guests"
        todo = "start or remove members that are off; two need: slipway cluster qdevice add"
        yield FailedCheck(name="members", what=what, todo=todo)


def check_guests_can_be_drained(table: DrainPlan) -> Iterator[FailedCheck]:
    """Check that each guest can be migrated, or has a rule that allows stopping it."""
    for row in table.rows:
        if row.fate == "cannot move":
            what = f"{row.kind} {row.name} cannot leave {table.node}: {row.why}"
            yield FailedCheck(name="guests", what=what, todo=row.todo, node=table.node)


def check_processors(offers: Sequence[str], bound: Sequence[str]) -> Iterator[FailedCheck]:
    """Check that VMs get the same CPU on every node. `offers` are the members' CPU models, and
    `bound` are the VMs that use their host's CPU.
    """
    if len(set(offers)) > 1 and bound:
        yield FailedCheck(
            name="processor",
            what=f"members have different processors, and {', '.join(bound)} their node's own",
            todo="slipway cluster processor shows one that all have",
        )


def check_memory(health: Mapping[str, HealthReport]) -> Iterator[FailedCheck]:
    """Check that the other nodes have enough free memory for each node's guests."""
    free = {node: seen.memory.available for node, seen in health.items()}
    for node, seen in health.items():
        used = seen.memory.size - seen.memory.available
        others = sum(free.values()) - free[node]
        if len(health) > 1 and used > others:
            what = f"the others have {others >> 30} GiB free, and {node} uses {used >> 30} GiB"
            todo = "slipway maintenance rule GUEST stop, for guests that may wait"
            yield FailedCheck(name="memory", what=what, todo=todo, node=node)


def check_pool_and_replica_health(found: Overview) -> Iterator[FailedCheck]:
    """Check that no pool is degraded and no replica is stale."""
    for each in found.problems:
        if each.level != "info" and any(word in each.name for word in BLOCKING_ALERTS):
            yield FailedCheck(name="disks", what=each.what, todo=each.todo, node=each.node)


def check_unlocking(own: str, status: EncryptionStatus) -> Iterator[FailedCheck]:
    """Check that the node can unlock its disks after the reboot, without a person."""
    if status.unlock == "passphrase":
        what = f"{own} needs its passphrase within five minutes of each reboot"
        todo = "open its console, and use --accept unlock"
        yield FailedCheck(name="unlock", what=what, todo=todo, node=own)
    for each in status.problems:
        if each.blocking:
            yield FailedCheck(name="unlock", what=f"{own}: {each.what}", todo=each.todo, node=own)


def check_release(own: str, release: UpgradeDryRunResult, *, repeat: bool) -> Iterator[FailedCheck]:
    """Check that the release changes something and removes no package or role. With `repeat`, it
    may already be installed.
    """
    if not release.changed and not repeat:
        what = f"the release ({release.offered}) is already installed"
        yield FailedCheck(name="release", what=what, todo="build a newer one: ./build.sh --refresh")
    if release.lost_roles:
        what = f"{own}: the release's stack lacks the roles {', '.join(release.lost_roles)}"
        todo = "name the repository of this node's stack with --from"
        yield FailedCheck(name="release", what=what, todo=todo, node=own)
    if release.removed:
        what = f"{own}: the release would remove {', '.join(release.removed)}"
        todo = "packages from elsewhere may be in the way: apt list --installed '?obsolete'"
        yield FailedCheck(name="release", what=what, todo=todo, node=own)


def check_release_key_trusted(
    own: str, nodes: Mapping[str, NodeVersionAndKey]
) -> Iterator[FailedCheck]:
    """Check that all members trust the key with which this node verified the release."""
    for node, installation in sorted(nodes.items()):
        if installation.key not in ("", nodes[own].key):
            what = f"{node} trusts another site key than {own}"
            yield FailedCheck(name="release", what=what, todo=KEY_HINT, node=node)


def select_unwaived_failures(
    failed: Collection[FailedCheck], accepted: Collection[str]
) -> list[FailedCheck]:
    """Return the failed checks that the administrator has not accepted."""
    return [each for each in failed if each.name not in accepted]


def require_checks_accepted(failed: Collection[FailedCheck], accepted: Collection[str]) -> None:
    """Raise SlipwayError if any failed check has not been accepted."""
    left = select_unwaived_failures(failed, accepted)
    if left:
        names = " ".join(f"--accept {name}" for name in sorted({each.name for each in left}))
        raise SlipwayError(
            "\n".join(map(str, left)),
            hint=f"fix the cause, or start with {names}",
            code=ErrorCode.CONFLICT,
        )
