"""Translates Ceph's health checks into problems with a remedy. All functions are pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Literal

from agent.cluster.store.registry import CEPH_ERRORS
from agent.core.sizes import format_bytes
from agent.node.ceph import LOW_OSD_BYTES, STORAGE
from agent.storage.ceph.model import EXTERNAL_MONITOR, CephPool, CephProblem, Members, Monitor, Osd
from agent.storage.ceph.plan import TWO_NODES, find_irreplaceable_disk

DETAIL = "For details, run on a node with Ceph disks: ceph health detail"
GROW = "Add a disk to each node with `slipway ceph add-disk`, or delete disks and snapshots."
FULL = (
    "Writes wait until there is space. Add a disk with `slipway ceph add-disk`, or follow "
    '"A full pool" in ceph.md.'
)
START = "Start the nodes and disks that are down."
REMEDIES = {
    "OSD_DOWN": "Start the node, or run `slipway ceph osd start osd.NUMBER`. If the disk has "
    "failed, run on its node: slipway disk replace osd.NUMBER NEW",
    "MON_DOWN": "Start the node, or remove it with `slipway cluster remove` if it is lost. If the "
    "monitor does not start, run: slipway ceph rebuild-monitor --node NODE",
    "MGR_DOWN": "On a node with a monitor, see: journalctl --unit 'ceph-mgr@*'",
    "MON_CLOCK_SKEW": "Check the time synchronization on the monitors' hosts: chronyc tracking",
    "PG_AVAILABILITY": f"Guests wait for this data. {START}",
    "PG_DEGRADED": f"{START} Ceph then restores the copies automatically.",
    "PG_DAMAGED": "Check the disks' SMART status, and run `ceph pg repair` for the groups that "
    "`ceph health detail` lists.",
    "RECENT_CRASH": "List the crashes with `ceph crash ls-new`, and acknowledge them with "
    "`ceph crash archive-all`.",
    "SLOW_OPS": "Check the disks and the network of the nodes that `ceph health detail` lists.",
    **dict.fromkeys(("MON_DISK_LOW", "MON_DISK_CRIT"), "Free space on the node's root disk."),
    **dict.fromkeys(("OSD_NEARFULL", "OSD_BACKFILLFULL", "PG_BACKFILL_FULL"), GROW),
    "OSD_FULL": FULL,
}
# Each of these checks repeats the one that it maps to.
REPEATS = {
    "OSD_HOST_DOWN": "OSD_DOWN",
    "POOL_NEARFULL": "OSD_NEARFULL",
    "POOL_BACKFILLFULL": "OSD_BACKFILLFULL",
    "POOL_FULL": "OSD_FULL",
}
EXTERNAL_REMEDY = (
    "Start the quorum device's host. To set its monitor up, see: slipway ceph monitor-script --help"
)


def translate_checks(
    checks: Mapping[str, Any],
    osds: Sequence[Osd],
    monitors: Sequence[Monitor],
    held: Collection[str],
) -> Iterator[CephProblem]:
    """Yield a problem for each check. `held` are the nodes in maintenance, which may be down."""
    down = [each for each in osds if each.is_in and not each.is_up]
    absent = [each.name for each in monitors if not each.in_quorum]
    is_planned = bool(held) and {*(each.node for each in down), *absent} <= set(held)
    for code, check in checks.items():
        if check.get("muted") or REPEATS.get(code) in checks:
            continue
        what, todo = check["summary"]["message"], REMEDIES.get(code, DETAIL)
        level: Literal["info", "warning", "critical"] = "warning"
        if check["severity"] == "HEALTH_ERR" or code == "PG_AVAILABILITY":
            level = "critical"
        elif is_planned and code in ("OSD_DOWN", "MON_DOWN", "PG_DEGRADED", "OSD_FLAGS"):
            level, todo = "info", f"This is expected while {', '.join(held)} is in maintenance."
        if code == "OSD_DOWN":
            what += ": " + ", ".join(f"{each.name} on {each.node or 'no node'}" for each in down)
        elif code == "MON_DOWN" and absent == [EXTERNAL_MONITOR]:
            todo = EXTERNAL_REMEDY
        yield CephProblem(name=code, level=level, what=f"Ceph: {what}", todo=todo)


def list_failed_disks(osds: Sequence[Osd]) -> Iterator[CephProblem]:
    """Yield the disks that Ceph has stopped using, and therefore no longer reports."""
    for each in osds:
        if each.has_run and not (each.is_in or each.is_retiring):
            replace = (
                f"Run `slipway ceph osd start {each.name}`. If the disk has failed, run on its "
                f"node: slipway disk replace {each.name} NEW"
            )
            use = f"To use it again, run: slipway ceph osd in {each.name}"
            yield CephProblem(
                name=f"OSD_OUT/{each.name}",
                level="warning",
                what=f"Ceph: {each.name} on {each.node} is out, and holds no data",
                todo=use if each.is_up else replace,
            )


def list_risks(
    osds: Sequence[Osd], pools: Sequence[CephPool], copies: int
) -> Iterator[CephProblem]:
    """Yield what Ceph's own checks do not report."""

    def warning(name: str, what: str, todo: str) -> CephProblem:
        return CephProblem(name=name, level="warning", what=f"Ceph: {what}", todo=todo)

    for pool in pools:
        if disk := find_irreplaceable_disk(pool.select_disks(osds), copies):
            what = f"{pool.storage} has no room to restore its copies after the loss of {disk.name}"
            yield warning(f"NO_ROOM_TO_RECOVER/{pool.storage}", what, GROW)
    for node, size in {x.node: x.memory_bytes for x in osds if x.memory_bytes}.items():
        if size < LOW_OSD_BYTES:
            what = f"each OSD on {node} has {format_bytes(size)} of RAM, and needs at least 2 GiB"
            todo = (
                f"If {node} has the RAM, run: ceph config set osd/host:{node} osd_memory_target 4G"
            )
            yield warning(f"OSD_MEMORY/{node}", what, todo)
    classes = sorted({each.device_class for each in osds if each.is_in} - {""})
    used = {pool.device_class for pool in pools}
    if "" in used and len(classes) > 1:
        what = f"the storage {STORAGE} mixes {' and '.join(classes)} disks"
        yield warning("CLASSES_MIXED", what, "Move it to one class: slipway ceph set --class CLASS")
    for name in () if "" in used or not used else sorted(set(classes) - used):
        what = f"the {name} disks hold no data, because no storage uses their class"
        todo = f"Add {name} disks to {copies} nodes, or see: slipway ceph osd set --help"
        yield warning(f"CLASS_UNUSED/{name}", what, todo)


def list_node_problems(members: Members) -> Iterator[CephProblem]:
    """Yield what the members could not set up, and what a new cluster is waiting for."""
    for node, error in sorted(CEPH_ERRORS.read_all(members.texts).items()):
        if node in members.online:
            todo = f"See on {node}: journalctl --unit slipway-ceph"
            what = f"Ceph on {node}: {error}"
            yield CephProblem(name=f"NODE/{node}", level="warning", what=what, todo=todo)
    if network := members.settings.network:
        what = f"Ceph is moving to the network {network}"
        todo = f"If no task is doing that, run: slipway ceph set --network {network}"
        yield CephProblem(name="NETWORK_MOVE", level="info", what=what, todo=todo)
    if members.cluster is None:
        ready = sorted(name for name, node in members.nodes.items() if node.disks)
        reason = f"; {TWO_NODES}" if len(ready) == 2 else ""
        yield CephProblem(
            name="TOO_FEW_NODES",
            level="warning",
            what=f"Ceph waits for three nodes with disks, and has {', '.join(ready)}{reason}",
            todo="Install the other nodes, or name their disks; see: slipway ceph init --help",
        )


def rate_problems(problems: Collection[CephProblem]) -> Literal["ok", "warning", "critical"]:
    """Return the worst level."""
    levels = {each.level for each in problems}
    return "critical" if "critical" in levels else "warning" if "warning" in levels else "ok"
