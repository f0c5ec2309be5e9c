"""The steps by which a node upgrades itself in its turn, across reboots.

There is no coordinator: the plan and each node's progress are in the CIB, so any member may fail.
Every step is idempotent. Until the new system has been verified, a reboot starts the old system.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping
from contextlib import suppress

from agent.cluster import local
from agent.cluster.alone import OwnTexts
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.guard import NoQuorumError, OutcomeUnknownError
from agent.cluster.trust.records import Texts
from agent.core.command import run
from agent.core.errors import SlipwayError
from agent.core.obstacle import obstacle_of
from agent.core.wait import look_until
from agent.first_boot import status
from agent.guests.maintenance import work as maintenance
from agent.guests.maintenance.model import Maintenance, maintained
from agent.upgrade import checks, installed, look, old_system, releases
from agent.upgrade.model import FOLDER, NODE, Progress, Step, Upgrade, progress, turn, upgrade
from agent.upgrade.wake import UNIT

WATCHDOG, FORGET = "slipway-trial.timer", "slipway-forget.timer"
OWN = OwnTexts(FOLDER / "texts")
# slipway-trial.timer restarts a node that is not ready after half an hour.
READY_SECONDS = 1500.0
EMPTY_SECONDS = 7200.0
# The previous node has only just rebooted, so checks may fail for this long.
SETTLE_SECONDS = 180.0
LOOK_SECONDS = 5.0
NOTHING = Upgrade(release="", source="", order=())
NOT_READY = "the new system was not ready in time"
INTERRUPTED = "the installation was interrupted"
STUCK = "the rollback failed, so no guests run; see: journalctl -b -u slipway-take-over"
WHY_BACK: Mapping[Step, str] = {
    "starting": NOT_READY,
    "returning": "the administrator requested the rollback",
}
# The reason must fit into a CIB attribute and a status line.
WHY_CHARACTERS = 600
# These are no failure of the upgrade: systemd restarts the unit, which repeats the step.
WITHOUT_QUORUM = (NoQuorumError, OutcomeUnknownError)
log = logging.getLogger(__name__)


def shared() -> Texts:
    """Return the store with the upgrade records: the CIB, or files on a standalone node."""
    return Cib() if local.configured() else OWN


def work(own: str, place: Texts) -> None:
    """Run this node's pending upgrade steps. Raises SlipwayError if the cluster is unreachable."""
    if old_system.is_stuck():
        say(own, "failed", place, STUCK)
        return
    if old_system.came_back():
        _come_back(own, place)
    elif progress(place.texts(), own).step == "returning":
        if _try(own, _go_back, place) is None:
            return
    while turn(texts := place.texts()) == own:
        after = _try(own, STEPS[progress(texts, own).step], place)
        if after is None:
            # The node reboots.
            return
        if after != "failed":
            say(own, after, place)
    with suppress(OSError):
        releases.disable_source()
    run(["systemctl", "disable", UNIT])


def _try(own: str, step: Callable[[str, Upgrade, Texts], Step | None], place: Texts) -> Step | None:
    """Run a step, and return the next one; None if the node reboots."""
    try:
        return step(own, upgrade(place.texts()) or NOTHING, place)
    except WITHOUT_QUORUM:
        raise
    except (SlipwayError, OSError) as error:
        log.error("%s", error)
        _fail(own, obstacle_of(error).what, place)
        return "failed"


def say(own: str, step: Step, place: Texts, why: str = "") -> None:
    """Publish a node's upgrade progress to the cluster."""
    log.info("%s: %s", own, f"{step}: {why}" if why else step)
    told = Progress(step=step, time=int(time.time()), why=why[:WHY_CHARACTERS])
    place.replace(NODE + own, told.model_dump_json())


def _fail(own: str, why: str, place: Texts) -> None:
    """Record the failure, which stops the upgrade, and end the node's maintenance."""
    say(own, "failed", place, why)
    _take_guests(own, place)


def _begin(_own: str, _what: Upgrade, _place: Texts) -> Step:
    return "checking"


def _check(own: str, what: Upgrade, place: Texts) -> Step:
    texts = place.texts()
    skipped = [node for node in what.order if progress(texts, node).step == "skipped"]

    def read_failed_checks() -> list[checks.Check]:
        failed = (*look.of_cluster(own), *look.of_node(own))
        return checks.unaccepted([x for x in failed if x.node not in skipped], what.accepted)

    checks.refuse(
        look_until(lambda found: not found, read_failed_checks, SETTLE_SECONDS, LOOK_SECONDS), ()
    )
    return "fetching"


def _fetch(own: str, what: Upgrade, _place: Texts) -> Step:
    checks.refuse([*look.of_release(own, what.release, what.source, repeat=True)], what.accepted)
    releases.prepare(what.release, what.source, zfs=releases.has_zfs())
    return "emptying"


def _empty(own: str, _what: Upgrade, place: Texts) -> Step:
    if not local.configured():
        # Guests shut down with the node, and start with it.
        return "installing"
    if own not in maintained(place.texts()):
        maintenance.begin(own, place, stay=False)
    maintenance.wake(own, place.texts())

    def read_maintenance() -> Maintenance | None:
        return maintained(place.texts()).get(own)

    seen = look_until(_is_settled, read_maintenance, EMPTY_SECONDS, LOOK_SECONDS)
    if seen is None or seen.state != "empty":
        why = seen.why if seen else "its maintenance was ended"
        raise SlipwayError(f"{own} was not drained: {why or 'the timeout expired'}")
    return "installing"


def _is_settled(seen: Maintenance | None) -> bool:
    return seen is None or seen.state == "empty" or bool(seen.why)


def _install(own: str, what: Upgrade, place: Texts) -> None:
    # The copy must not contain half of a security update.
    with installed.pause_daily_jobs():
        _install_beside_copy(own, what, place)
    _restart()


def _install_beside_copy(own: str, what: Upgrade, place: Texts) -> None:
    root = old_system.root_of_node()
    if root and look.lacks_room(root):
        # The administrator has accepted an upgrade without a snapshot.
        old_system.forget(root)
        root = None
    if root:
        old_system.keep(root, what.begun)
    try:
        releases.install(zfs=releases.has_zfs())
        old_system.sync_boot()
        say(own, "starting", place)
        if root:
            run(["systemctl", "enable", WATCHDOG])
            old_system.start_next("new")
    except WITHOUT_QUORUM:
        raise
    except (SlipwayError, OSError) as error:
        if root is None:
            raise
        # The installation may be partial, so the old system boots next. A full disk can prevent
        # recording the reason.
        with suppress(SlipwayError, OSError):
            say(own, "installing", place, obstacle_of(error).what)


def _restart() -> None:
    run(["systemctl", "--no-block", "reboot"])


def _start(own: str, _what: Upgrade, place: Texts) -> Step | None:
    """Verify that the new system becomes ready, or reboot into the old one."""
    seen = look_until(
        lambda one: one.ready, lambda: status.load(status.PATH), READY_SECONDS, LOOK_SECONDS
    )
    if seen.ready:
        if old_system.kept():
            old_system.trust_new()
            run(["systemctl", "disable", "--now", WATCHDOG])
        run(["systemctl", "enable", "--now", FORGET])
        return "filling"
    why = f"{NOT_READY}: {'; '.join(seen.unmet)}"
    if not old_system.kept():
        raise SlipwayError(why)
    say(own, "starting", place, why)
    _restart()
    return None


def _fill(own: str, _what: Upgrade, place: Texts) -> Step:
    _take_guests(own, place)
    return "done"


def _take_guests(own: str, place: Texts) -> None:
    if own in maintained(place.texts()):
        maintenance.end(own, place)


def _go_back(own: str, what: Upgrade, place: Texts) -> None:
    """Drain the node, and reboot into the old system at the administrator's request."""
    old_system.prove_kept()
    _empty(own, what, place)
    old_system.start_next("old")
    _restart()


def _come_back(own: str, place: Texts) -> None:
    """The root has been rolled back."""
    old_system.settle()
    run(["systemctl", "enable", "--now", FORGET])
    before = progress(place.texts(), own)
    if before.step != "failed":
        why = before.why or WHY_BACK.get(before.step, INTERRUPTED)
        _fail(own, f"the old system is back: {why}", place)
    _take_guests(own, place)
    old_system.forget_return()


STEPS: Mapping[Step, Callable[[str, Upgrade, Texts], Step | None]] = {
    "waiting": _begin,
    "checking": _check,
    "fetching": _fetch,
    "emptying": _empty,
    "installing": _install,
    "starting": _start,
    "filling": _fill,
}


def forget() -> None:
    """Delete the snapshots and files of upgrades after one week. Raises SlipwayError."""
    root = old_system.root_of_node()
    if old_system.is_old() and root:
        old_system.forget(root)
    installed.remove_old_kernels()
    if not old_system.expire_replaced() and not old_system.kept():
        run(["systemctl", "disable", FORGET])
