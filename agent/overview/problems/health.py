"""What is wrong with a node's machine, from what slipway-watch has seen."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import UTC, datetime

from agent.core.obstacle import obstacle_of
from agent.health.model import DAY, Disk, Health, Pool, Uplink
from agent.overview.model import Level, Problem
from agent.overview.problems.delivery import of_delivery
from agent.overview.problems.said import UNEVALUATED, Found, fullness

HOUR = 3600.0
# Percent of what a disk's maker promises.
WORN, WORN_OUT = 80, 100
# The timers read all of a pool once a month.
READ_THROUGH = 35 * DAY
# The part of memory that should be left.
LEFT = 0.1
# Errors of memory modules that were corrected, in a day.
CORRECTED = 10
OFF_SECONDS = 0.05
# More than a leap second.
MOVED_SECONDS = 2
# After a start chrony needs a while.
PATIENCE = HOUR / 6
# Milliseconds that a disk may take for a request, and the share of packets that may be damaged.
SLOW, DAMAGED = 100, 0.01
# How often a guest under HA may fail in an hour.
RESTARTS = 2
ENDS, ENDS_SOON = 30 * DAY, 7 * DAY
SECURITY = 14 * DAY
NAMED_UPDATES = 12


def of_health(node: str, seen: Health) -> Iterator[Problem]:
    """All of it."""
    for part in PARTS:
        for name, level, what, todo in _evaluate(part, seen):
            what, name = f"{node}: {what}", f"{node}/{name}"
            yield Problem(name=name, level=level, what=what, todo=todo, node=node)


def _evaluate(part: Callable[[Health], Found], seen: Health) -> Found:
    """An exception in one part must not hide the problems of the others."""
    try:
        yield from part(seen)
    except Exception as error:
        name = part.__name__.rpartition("of_")[2]
        yield f"health/{name}{UNEVALUATED}", "warning", obstacle_of(
            error
        ).what, "slipway watch show"


def _of_disks(seen: Health) -> Found:
    for disk in seen.disks:
        name = f"disk/{disk.serial or disk.path.rpartition('/')[2]}"
        what = f"the disk {disk.path} ({' '.join(filter(None, (disk.model, disk.serial)))})"
        if said := list(_defects(disk)):
            lost = disk.damaged.lately or disk.uncorrected and disk.uncorrected.lately
            level: Level = "danger" if disk.failing or lost else "warning"
            yield name, level, f"{what} {', '.join(said)}", "slipway disk replace"
        if disk.overheated or disk.celsius is not None and disk.celsius >= disk.hot_at:
            heat = "is too hot" if disk.celsius is None else f"has {disk.celsius} °C"
            yield f"{name}/heat", "warning", f"{what} {heat}", "look at the fans"


def _defects(disk: Disk) -> Iterator[str]:
    if disk.failing:
        yield "says that it is failing"
    if disk.damaged.lately:
        yield "has lost sectors since yesterday"
    if disk.uncorrected and disk.uncorrected.lately:
        yield "has had uncorrected errors since yesterday"
    if disk.pending:
        yield "has sectors that it cannot read"
    if disk.wear is not None and disk.wear >= WORN:
        yield "is worn out" if disk.wear >= WORN_OUT else f"is worn by more than {WORN} %"


def _of_pools(seen: Health) -> Found:
    for pool in seen.pools:
        # The label of a btrfs may be that of another pool.
        name, what = f"pool/{pool.path.rpartition('/')[2]}", f"the {pool.kind} pool {pool.name}"
        if pool.state:
            yield name, "danger", f"{what} is {pool.state}", _look_at(pool)
        if pool.faulted:
            failed = f"{what} has failed disks that hold no needed data: {', '.join(pool.faulted)}"
            yield f"{name}/faulted", "warning", failed, _look_at(pool).partition(";")[0]
        if pool.errors:
            yield f"{name}/errors", "warning", f"disks of {what} had errors", _look_at(pool)
        if pool.read_through is not None and seen.time - pool.read_through > READ_THROUGH:
            days = (seen.time - pool.read_through) // DAY
            todo = "systemctl list-timers '*scrub*'"
            yield f"{name}/scrub", "warning", f"{what} was last scrubbed {days:.0f} days ago", todo


def _look_at(pool: Pool) -> str:
    match pool.kind:
        case "zfs":
            return f"zpool status -v {pool.name}; for a new disk: slipway disk replace"
        case "md":
            return f"mdadm --detail {pool.path}; for a new disk: slipway disk replace"
    return f"btrfs filesystem show {pool.path}; for a new disk: slipway disk replace"


def _of_memory(seen: Health) -> Found:
    memory, ecc = seen.memory, seen.ecc
    if memory.killed.lately:
        todo = "journalctl -k --grep 'Killed process'; give guests less memory, or move some"
        yield "memory/killed", "danger", "processes were killed for want of memory", todo
    for cgroup, limit in memory.limits.items():
        if limit.killed.lately:
            guest = cgroup.removeprefix("lxc.payload.")
            owner = cgroup if guest == cgroup else f"the container {guest}"
            what = f"processes of {owner} were killed because it reached its memory limit"
            yield f"memory/limit/{guest}", "warning", what, "raise its limit, or reduce its load"
    if memory.available < LEFT * memory.size:
        what = f"less than {LEFT:.0%} of the memory is left"
        yield "memory", "warning", what, "give guests less memory, or move some"
    if ecc.lost.lately:
        what = "a memory module had errors that were not corrected"
        yield "ecc", "danger", what, "replace the module: journalctl -k --grep EDAC"
    elif ecc.corrected.lately >= CORRECTED:
        what = "a memory module has errors, which were corrected"
        yield "ecc", "warning", what, "replace the module: journalctl -k --grep EDAC"


def _of_space(seen: Health) -> Found:
    for space in seen.spaces:
        if full := fullness(space.used, space.size):
            level, how = full
            what = f"the file system {space.path} is {how}"
            yield f"space{space.path}", level, what, f"du -xh {space.path} | sort -h | tail"


def _of_uplinks(seen: Health) -> Found:
    for uplink in seen.uplinks:
        if uplink.down:
            level: Level = "warning" if uplink.up else "danger"
            yield f"uplink/{uplink.name}", level, _without_link(uplink), "check cables and switch"
        if uplink.unaggregated:
            what = f"{uplink.name} has no LACP aggregation on {', '.join(uplink.unaggregated)}"
            todo = f"check the switch's LACP group; cat /proc/net/bonding/{uplink.name}"
            yield f"uplink/{uplink.name}/lacp", "warning", what, todo


def _without_link(uplink: Uplink) -> str:
    cards = ", ".join(uplink.down)
    return f"{cards} of {uplink.name} {'has' if len(uplink.down) == 1 else 'have'} no link"


def _of_traffic(seen: Health) -> Found:
    for disk, wait in seen.waits.items():
        if wait.value >= SLOW:
            what = f"the disk {disk} takes more than {SLOW} ms for a request"
            todo = f"smartctl -a /dev/{disk}; give it less to do: move guests to other storages"
            yield f"disk/{disk}/slow", "warning", what, todo
    for card, errors in seen.errors.items():
        if errors.value >= DAMAGED:
            what = f"{card} gets or sends damaged packets"
            yield f"card/{card}", "warning", what, f"change its cable; ethtool -S {card}"


def _of_sensors(seen: Health) -> Found:
    for name, said in {**seen.hot, **seen.beyond}.items():
        what = f"the sensor {name} reports a fault: {said}"
        yield f"sensor/{name}", "danger", what, "look at fans and power supplies"


def _of_restarts(seen: Health) -> Found:
    for name, failures in seen.restarts.items():
        if failures.since(seen.time - HOUR) >= RESTARTS:
            what = f"{name} has failed {RESTARTS} times in an hour, and was started again"
            yield f"restarts/{name}", "warning", what, "journalctl -b -u pacemaker"


def _of_clock(seen: Health) -> Found:
    clock = seen.clock
    if clock is None:
        return
    if abs(clock.moved) >= MOVED_SECONDS:
        what = f"the clock was set by {clock.moved:+.0f} seconds"
        yield "clock/set", "warning", what, "systemctl restart chrony"
    alone = 0.0 if clock.lost is None else seen.time - clock.moved - clock.lost
    if alone >= PATIENCE:
        level: Level = "danger" if alone >= HOUR else "warning"
        yield "clock", level, "the clock is not synchronized", "chronyc sources"
    elif abs(clock.offset) >= OFF_SECONDS:
        yield "clock", "warning", "the clock is off by more than 50 ms", "chronyc tracking"
    elif clock.internal:
        what = "the clock follows the cluster, which reaches no time server"
        yield "clock/server", "warning" if clock.had_server else "info", what, "chronyc sources"


def _of_ends(seen: Health) -> Found:
    for certificate in seen.certificates:
        left = certificate.ends - seen.time
        if left < ENDS:
            level: Level = "danger" if left < ENDS_SOON else "warning"
            day = datetime.fromtimestamp(certificate.ends, UTC).date()
            what = f"the certificate {certificate.path} ends on {day}"
            yield f"certificate{certificate.path}", level, what, "replace it"


def _of_updates(seen: Health) -> Found:
    updates = seen.updates
    if updates.security:
        old = updates.since is not None and seen.time - updates.since >= SECURITY
        kernel = any(name.startswith("linux-image-") for name in updates.security)
        # The kernel comes first, so that a long list never hides it.
        names = sorted(updates.security, key=lambda name: not name.startswith("linux-image-"))
        more = f" and {len(names) - NAMED_UPDATES} more" if len(names) > NAMED_UPDATES else ""
        what = f"security updates are pending: {', '.join(names[:NAMED_UPDATES])}{more}"
        todo = "build a release with ./build.sh --refresh, then run: slipway upgrade start"
        yield "updates", "warning" if old or kernel else "info", what, todo
    if updates.kernel:
        what = f"the kernel {updates.kernel} waits for a restart"
        yield "restart", "info", what, "systemctl reboot"


def _of_failures(seen: Health) -> Found:
    for name, why in seen.failed.items():
        yield f"health/{name}", "warning", why, "journalctl -b -u slipway-watch"


PARTS = (
    _of_disks,
    _of_pools,
    _of_memory,
    _of_space,
    _of_uplinks,
    _of_traffic,
    _of_sensors,
    _of_restarts,
    _of_clock,
    _of_ends,
    _of_updates,
    of_delivery,
    _of_failures,
)
