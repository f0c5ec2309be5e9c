"""The preflight checks of an upgrade. All functions are pure, and yield the checks that fail."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Literal, get_args

from agent.core.errors import SlipwayError
from agent.core.model import Tolerant
from agent.guests.maintenance.model import Maintenance, Table
from agent.health.model import Health
from agent.overview.model import Overview
from agent.overview.problems import value
from agent.upgrade.releases import KEY_HINT, Installation, Simulation

Name = Literal["members", "guests", "processor", "memory", "disks", "space", "zfs", "release"]
NAMES: tuple[Name, ...] = get_args(Name)
# Alerts with these names block an upgrade, because data has lost redundancy.
HARMFUL = ("pool/", "replica/")


class Check(Tolerant):
    """A failed preflight check. `node` is empty if it concerns the whole cluster."""

    name: Name
    what: str
    todo: str = ""
    node: str = ""

    def __str__(self) -> str:
        return f"{self.name:10} {self.what}" + (f"\n{'':10} {self.todo}" if self.todo else "")


def of_members(
    members: Collection[str], online: Collection[str], maintained: Mapping[str, Maintenance]
) -> Iterator[Check]:
    """Check that every member is online and not in maintenance."""
    for node in sorted(set(members) - set(online)):
        what = f"{node} is off"
        todo = f"start it, or: slipway cluster remove {node}"
        yield Check(name="members", what=what, todo=todo, node=node)
    for node in sorted(maintained):
        what = f"{node} is in maintenance"
        yield Check(name="members", what=what, todo=f"slipway maintenance off {node}", node=node)


def of_quorum(found: Overview) -> Iterator[Check]:
    """Check that the cluster keeps its quorum while one node reboots."""
    quorum = (value(found.cluster, "cluster") or {}).get("quorum")
    if quorum and quorum["nodes"] > 1 and not quorum["may_fail"]:
        what = "the cluster may lose its quorum while a node restarts, and with HA all its guests"
        todo = "start or remove members that are off; two need: slipway cluster qdevice add"
        yield Check(name="members", what=what, todo=todo)


def of_guests(table: Table) -> Iterator[Check]:
    """Check that each guest can be migrated, or has a rule that allows stopping it."""
    for row in table.rows:
        if row.fate == "cannot move":
            what = f"{row.kind} {row.name} cannot leave {table.node}: {row.why}"
            yield Check(name="guests", what=what, todo=row.todo, node=table.node)


def of_processors(offers: Sequence[str], bound: Sequence[str]) -> Iterator[Check]:
    """Check that VMs get the same CPU on every node. `offers` are the members' CPU models, and
    `bound` are the VMs that use their host's CPU.
    """
    if len(set(offers)) > 1 and bound:
        yield Check(
            name="processor",
            what=f"members have different processors, and {', '.join(bound)} their node's own",
            todo="slipway cluster processor shows one that all have",
        )


def of_memory(health: Mapping[str, Health]) -> Iterator[Check]:
    """Check that the other nodes have enough free memory for each node's guests."""
    free = {node: seen.memory.available for node, seen in health.items()}
    for node, seen in health.items():
        used = seen.memory.size - seen.memory.available
        others = sum(free.values()) - free[node]
        if len(health) > 1 and used > others:
            what = f"the others have {others >> 30} GiB free, and {node} uses {used >> 30} GiB"
            todo = "slipway maintenance rule GUEST stop, for guests that may wait"
            yield Check(name="memory", what=what, todo=todo, node=node)


def of_disks(found: Overview) -> Iterator[Check]:
    """Check that no pool is degraded and no replica is stale."""
    for each in found.problems:
        if each.level != "info" and any(word in each.name for word in HARMFUL):
            yield Check(name="disks", what=each.what, todo=each.todo, node=each.node)


def of_release(own: str, release: Simulation, *, repeat: bool) -> Iterator[Check]:
    """Check that the release changes something and removes no package. With `repeat`, it may
    already be installed.
    """
    if not release.changed and not repeat:
        what = f"the release ({release.offered}) is already installed"
        yield Check(name="release", what=what, todo="build a newer one: ./build.sh --refresh")
    if release.removed:
        what = f"{own}: the release would remove {', '.join(release.removed)}"
        todo = "packages from elsewhere may be in the way: apt list --installed '?obsolete'"
        yield Check(name="release", what=what, todo=todo, node=own)


def of_keys(own: str, nodes: Mapping[str, Installation]) -> Iterator[Check]:
    """Check that all members trust the key with which this node verified the release."""
    for node, installation in sorted(nodes.items()):
        if installation.key not in ("", nodes[own].key):
            what = f"{node} trusts another site key than {own}"
            yield Check(name="release", what=what, todo=KEY_HINT, node=node)


def unaccepted(failed: Collection[Check], accepted: Collection[str]) -> list[Check]:
    """Return the failed checks that the administrator has not accepted."""
    return [each for each in failed if each.name not in accepted]


def refuse(failed: Collection[Check], accepted: Collection[str]) -> None:
    """Raise SlipwayError if any failed check has not been accepted."""
    left = unaccepted(failed, accepted)
    if left:
        names = " ".join(f"--accept {name}" for name in sorted({each.name for each in left}))
        raise SlipwayError("\n".join(map(str, left)), hint=f"fix the cause, or start with {names}")
