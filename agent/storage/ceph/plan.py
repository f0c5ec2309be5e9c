"""Decides where monitors run, and whether a node or a disk may go. All functions are pure."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_address, ip_network

from agent.core.errors import ErrorCode, SlipwayError
from agent.node.ceph import CephConfig
from agent.storage.ceph.model import (
    EXTERNAL_MONITOR,
    LARGE_MONITOR_COUNT,
    MONITOR_COUNT,
    CephCluster,
    CephNode,
    Monitor,
    Osd,
    PlacementGroup,
)

FULL_COPIES = 3
# Ceph stops all writes when a disk is this full.
FULL_USAGE = 0.95
# Ceph stops moving data to a disk at 90 %, and does not fill its disks evenly.
BACKFILL_FULL_USAGE, MAX_USAGE_AFTER_REMOVAL = 0.9, 0.85
# In these states, an active placement group may still need a disk that is down.
DOUBTFUL_STATES = {"stale", "inconsistent", "recovery_unfound", "backfill_unfound"}
TWO_NODES = (
    "two nodes need a third monitor on the quorum device's host, because otherwise the loss of "
    "either node stops all writes"
)


def plan_cluster(
    fsid: str, founder: str, nodes: Mapping[str, CephNode], config: CephConfig
) -> CephCluster | None:
    """Plan a new cluster with the founder's settings; None while too few nodes have disks."""
    network = str(config.network or "")
    ready = {
        name: node
        for name, node in nodes.items()
        if node.disks and (not network or ip_address(node.address) in ip_network(network))
    }
    if founder not in ready or len(ready) < (2 if config.monitor else FULL_COPIES):
        return None
    external = {EXTERNAL_MONITOR: str(config.monitor)} if config.monitor else {}
    return CephCluster(
        fsid=fsid,
        founder=founder,
        network=network,
        monitors=choose_monitors(external, ready, ready),
        external=str(config.monitor or ""),
        copies=min(len(ready), FULL_COPIES),
    )


def choose_monitors(
    current: Mapping[str, str],
    nodes: Mapping[str, CephNode],
    online: Collection[str],
    *,
    dead: Collection[str] = (),
    placed: Sequence[str] = (),
) -> dict[str, str]:
    """Keep the members' monitors, and fill vacancies with the online servers that have most RAM.

    A monitor that is `dead`, on a node that was reinstalled without Ceph, or on the quorum device's
    host, stays until a server can replace it. `placed` is the administrator's choice.
    """
    servers = {name: node for name, node in nodes.items() if node.is_server}
    is_large = len(servers) >= LARGE_MONITOR_COUNT
    count = len(placed) or (LARGE_MONITOR_COUNT if is_large else MONITOR_COUNT)
    staying = placed or sorted((x for x in current if x not in dead), key=lambda x: x not in online)
    kept = {name: servers[name].address for name in staying if name in servers}
    if EXTERNAL_MONITOR in current and not kept.keys() <= set(online):
        # The quorum depends on the external monitor now.
        kept[EXTERNAL_MONITOR] = current[EXTERNAL_MONITOR]
    spare = sorted(
        (name for name in servers if name in online and name not in (*kept, *dead)),
        key=lambda name: (-nodes[name].memory, name),
    )
    known = (name for name in current if name in (*nodes, EXTERNAL_MONITOR))
    last = {name: current[name] for name in sorted(known, key=lambda name: name in dead)}
    chosen = kept | {name: nodes[name].address for name in spare}
    chosen |= {name: address for name, address in last.items() if name not in chosen}
    return dict(list(chosen.items())[:count])


def track_absence(
    since: Mapping[str, int], monitors: Iterable[Monitor], excused: Collection[str], now: int
) -> dict[str, int]:
    """Return the time since which each monitor has been down. Those of `excused` may be."""
    down = (each.name for each in monitors if not each.in_quorum and each.name not in excused)
    return {name: min(since.get(name, now), now) for name in down}


def list_monitor_steps(current: Sequence[str], wanted: Sequence[str]) -> Iterator[tuple[str, ...]]:
    """Yield sets of monitors that lead to `wanted`, each of which differs by one from the last.

    A new monitor copies its state from those that the record names.
    """
    step = list(current)
    leaving = [name for name in current if name not in wanted]
    for name in (name for name in wanted if name not in current):
        step.append(name)
        if len(step) > len(wanted) and leaving:
            step.remove(leaving.pop(0))
        yield tuple(step)
    yield tuple(wanted)


def select_obsolete_monitors(wanted: Mapping[str, str], monitors: Sequence[Monitor]) -> list[str]:
    """Return the monitors to remove now. One that still votes waits for all of its successors."""
    is_complete = wanted.keys() <= {each.name for each in monitors if each.in_quorum}
    obsolete = (each for each in monitors if wanted.get(each.name) != each.address)
    return [each.name for each in obsolete if is_complete or not each.in_quorum]


def count_hosts(osds: Collection[Osd]) -> int:
    """Count the nodes that can take a copy now."""
    return len({each.node for each in osds if each.is_up and each.is_in})


def limit_available(estimate: int, osds: Collection[Osd], copies: int) -> int:
    """Correct Ceph's estimate of the free space, which ignores that a node holds only one copy."""
    placed, free = [each for each in osds if each.is_in], Counter[str]()
    for each in placed:
        free[each.node] += max(int(each.size_bytes * FULL_USAGE) - each.used_bytes, 0)
    if len(free) != copies:
        return estimate
    unknown = {each.node for each in placed if not each.size_bytes}
    return min([estimate, *(free[node] for node in free.keys() - unknown)])


def explain_quorum_loss(stopping: Collection[str], monitors: Sequence[Monitor]) -> str:
    """Return why the monitors would lose their quorum without these nodes, or ""."""
    left = [each.name for each in monitors if each.in_quorum and each.name not in stopping]
    if 2 * len(left) > len(monitors):
        return ""
    return f"only {len(left)} of Ceph's {len(monitors)} monitors would remain"


def explain_missing_data(groups: Collection[PlacementGroup], osds: Collection[Osd]) -> str:
    """Return why a disk that is down may hold the only current copy of some data, or ""."""
    down = {each.id for each in osds if not each.is_up}
    states = Counter[str]()
    for group in groups:
        words = set(group.state.split("+"))
        if "active" not in words or words & DOUBTFUL_STATES:
            states[group.state] += 1
        elif group.unfound:
            states["missing objects"] += 1
        elif down.intersection(group.acting):
            # The report is older than the disk's failure.
            states["not yet reported since a disk failed"] += 1
    listed = ", ".join(f"{count} {state}" for state, count in states.most_common())
    return listed and f"some data in Ceph is unavailable (placement groups: {listed})"


def check_disk_removal(disk: Osd, osds: Collection[Osd], copies: int) -> None:
    """Raise SlipwayError unless the other disks can hold all copies of the data."""
    others = _list_other_disks(disk, osds)
    hint = f"Add a disk first, or run on its node: slipway disk replace {disk.name} NEW"
    if (hosts := count_hosts(others)) < copies:
        raise SlipwayError(
            f"without {disk.name}, only {hosts} nodes would have a disk for {copies} copies",
            hint=hint,
            code=ErrorCode.CONFLICT,
        )
    if not can_hold_all_copies(others, osds, copies, MAX_USAGE_AFTER_REMOVAL):
        raise SlipwayError(
            f"without {disk.name}, the other disks would be more than "
            f"{MAX_USAGE_AFTER_REMOVAL:.0%} full",
            hint=hint,
            code=ErrorCode.CONFLICT,
        )


def find_irreplaceable_disk(osds: Collection[Osd], copies: int) -> Osd | None:
    """Return a disk whose data Ceph would move to the others after its loss, and could not.

    Without enough other nodes, Ceph moves nothing, and waits for a new disk.
    """
    largest = {x.node: x for x in sorted(osds, key=lambda x: x.size_bytes) if x.is_in}
    for disk in sorted(largest.values(), key=lambda each: -each.size_bytes):
        others = _list_other_disks(disk, osds)
        is_known = count_hosts(others) >= copies and all(each.size_bytes for each in others)
        if is_known and not can_hold_all_copies(others, osds, copies, BACKFILL_FULL_USAGE):
            return disk
    return None


def _list_other_disks(disk: Osd, osds: Collection[Osd]) -> list[Osd]:
    return [x for x in osds if x.id != disk.id and x.is_up and x.is_in and not x.is_retiring]


def can_hold_all_copies(
    others: Collection[Osd], osds: Collection[Osd], copies: int, usage: float
) -> bool:
    """Return whether the data of `osds` fills the `others` to at most this part."""
    sizes = Counter[str]()
    for each in others:
        sizes[each.node] += each.size_bytes
    # A node holds at most one copy. The largest node's share stands in for a disk that is down.
    used = Counter[str]()
    for each in osds:
        used[each.node] += each.used_bytes
    copy = max(sum(used.values()) / copies, *used.values())
    return sum(min(size * usage, copy) for size in sizes.values()) >= copy * copies - 1


def list_usable_classes(osds: Collection[Osd], copies: int) -> list[str]:
    """Return the device classes that have disks on enough nodes for a pool, the fastest first."""
    classes = {each.device_class for each in osds if each.device_class}
    usable = (x for x in classes if count_hosts([y for y in osds if y.device_class == x]) >= copies)
    return sorted(usable, key=lambda name: ({"nvme": 0, "ssd": 1}.get(name, 2), name))


def count_groups(disks: int, copies: int) -> int:
    """Return the placement groups of a new pool: about 100 for each disk, like the autoscaler."""
    return int(2 ** round(math.log2(max(100 * disks / copies, 1))))


def check_initial_nodes(nodes: Collection[str], monitor: str) -> None:
    """Raise SlipwayError unless Ceph can be set up on these nodes, with this third monitor."""
    if len(nodes) < 2:
        what, hint = "Ceph needs disks on three nodes, or on two", "Name a disk of each node."
    elif len(nodes) == 2 and not monitor:
        what = TWO_NODES
        hint = "Name a disk of a third node, or run: slipway cluster qdevice add --help"
    elif len(nodes) > 2 and monitor:
        what, hint = "three nodes need no external monitor", "Omit --monitor."
    else:
        return
    raise SlipwayError(what, hint=hint, code=ErrorCode.INVALID)
