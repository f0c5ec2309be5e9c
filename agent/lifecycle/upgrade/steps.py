"""The steps by which a node upgrades itself in its turn, across reboots.

There is no coordinator: the plan and each node's progress are in the CIB, so any member may fail.
Every step is idempotent. Until the new system has been verified, a reboot starts the old system.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from operator import not_
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.local_store import LocalRecordStore, choose_store
from agent.cluster.pacemaker.guard import NoQuorumError, OutcomeUnknownError
from agent.cluster.store.backend import RecordStore
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.obstacle import describe_error_with_remedy
from agent.core.process import run
from agent.core.wait import poll_until
from agent.lifecycle.first_boot import status
from agent.lifecycle.maintenance import drain as maintenance
from agent.lifecycle.maintenance.model import MaintenanceRecord, parse_maintenance_records
from agent.lifecycle.upgrade import checks, installed, query, releases, rollback
from agent.lifecycle.upgrade.model import (
    FOLDER,
    PROGRESS,
    UpgradePlan,
    UpgradeProgress,
    UpgradeStep,
    parse_upgrade_plan,
    parse_upgrade_progress,
    select_node_to_upgrade_now,
)
from agent.lifecycle.upgrade.trigger import UNIT
from agent.node import config
from agent.ownership.replication_records import parse_replication_jobs
from agent.storage.ceph.availability import explain_unsafe_stop
from agent.storage.drbd.availability import wait_until_node_may_stop

WATCHDOG, CLEANUP_TIMER = "slipway-trial.timer", "slipway-forget.timer"
OWN = LocalRecordStore(FOLDER / "texts")
# slipway-trial.timer restarts a node that is not ready after half an hour.
READY_SECONDS = 1500.0
DRAIN_SECONDS = 7200.0
# The previous node has only just rebooted, so checks may fail for this long.
SETTLE_SECONDS = 180.0
# The time for a replication run that sends the writes of a whole maintenance.
CATCH_UP_SECONDS = 1800.0
POLL_SECONDS = 5.0
EMPTY_PLAN = UpgradePlan(release="", source="", order=())
NOT_READY = "the new system was not ready in time"
INTERRUPTED = "the installation was interrupted"
NOT_BOOTED = "the old system did not boot; remove any replaced boot disk, and repeat the rollback"
STUCK = "the rollback failed, so no guests run; see: journalctl -b -u slipway-take-over"
ROLLBACK_REASONS: Mapping[UpgradeStep, str] = {
    "starting": NOT_READY,
    "returning": "the administrator requested the rollback",
}
# The unit can run again before the reboot of a rollback.
REBOOT_PENDING = Path("/run/slipway/rollback-reboot")
# The reason must fit into a CIB attribute and a status line.
WHY_CHARACTERS = 600
# These are no failure of the upgrade: systemd restarts the unit, which repeats the step.
WITHOUT_QUORUM = (NoQuorumError, OutcomeUnknownError)
log = logging.getLogger(__name__)


def open_upgrade_store() -> RecordStore:
    """Return the store with the upgrade records: the CIB, or files on a standalone node."""
    return choose_store(OWN)


def run_upgrade_steps(own: str, place: RecordStore) -> None:
    """Run this node's pending upgrade steps. Raises SlipwayError if the cluster is unreachable."""
    if rollback.has_rollback_failed():
        publish_progress(own, "failed", place, STUCK)
        return
    if rollback.has_unreported_rollback():
        _come_back(own, place)
    elif parse_upgrade_progress(place.texts(), own).step == "returning":
        if _try(own, _go_back, place) is None:
            return
    while select_node_to_upgrade_now(texts := place.texts()) == own:
        after = _try(own, STEPS[parse_upgrade_progress(texts, own).step], place)
        if after is None:
            # The node reboots.
            return
        if after != "failed":
            publish_progress(own, after, place)
    with suppress(OSError):
        releases.disable_release_apt_source()
    run(["systemctl", "disable", UNIT])


def _try(
    own: str,
    step: Callable[[str, UpgradePlan, RecordStore], UpgradeStep | None],
    place: RecordStore,
) -> UpgradeStep | None:
    """Run a step, and return the next one; None if the node reboots."""
    try:
        return step(own, parse_upgrade_plan(place.texts()) or EMPTY_PLAN, place)
    except WITHOUT_QUORUM:
        raise
    except (SlipwayError, OSError) as error:
        log.error("%s", error)
        _fail(own, describe_error_with_remedy(error).what, place)
        return "failed"


def publish_progress(own: str, step: UpgradeStep, place: RecordStore, why: str = "") -> None:
    """Publish a node's upgrade progress to the cluster."""
    log.info("%s: %s", own, f"{step}: {why}" if why else step)
    progress = UpgradeProgress(step=step, time=int(time.time()), why=why[:WHY_CHARACTERS])
    PROGRESS[own].write(place, progress)


def _fail(own: str, why: str, place: RecordStore) -> None:
    """Record the failure, which stops the upgrade, and end the node's maintenance."""
    publish_progress(own, "failed", place, why)
    _take_guests(own, place)


def _begin(_own: str, _what: UpgradePlan, _place: RecordStore) -> UpgradeStep:
    return "checking"


def _check(own: str, what: UpgradePlan, place: RecordStore) -> UpgradeStep:
    texts = place.texts()
    skipped = [node for node in what.order if parse_upgrade_progress(texts, node).step == "skipped"]

    def read_failed_checks() -> list[checks.FailedCheck]:
        failed = (*query.run_cluster_checks(own), *query.run_node_checks(own))
        return checks.select_unwaived_failures(
            [x for x in failed if x.node not in skipped], what.accepted
        )

    if local_daemons.is_cluster_configured():
        wait_until_node_may_stop(own)
    found = poll_until(not_, read_failed_checks, SETTLE_SECONDS, POLL_SECONDS)
    # Replication has skipped the previous node during its maintenance, and the next run catches up.
    if {each.name for each in found} == {"disks"} and (jobs := parse_replication_jobs(texts)):
        seconds = min(CATCH_UP_SECONDS + max(job.every for job in jobs.values()), DRAIN_SECONDS)
        found = poll_until(not_, read_failed_checks, seconds, POLL_SECONDS)
    checks.require_checks_accepted(found, ())
    return "fetching"


def _fetch(own: str, what: UpgradePlan, _place: RecordStore) -> UpgradeStep:
    checks.require_checks_accepted(
        [*query.run_release_checks(own, what.release, what.source, repeat=True)], what.accepted
    )
    releases.download_release(what.release, what.source, zfs=releases.has_zfs())
    return "emptying"


def _empty(own: str, _what: UpgradePlan, place: RecordStore) -> UpgradeStep:
    if not local_daemons.is_cluster_configured():
        # Guests shut down with the node, and start with it.
        return "installing"
    # A mirror or Ceph may still be copying the writes that the previous node has missed.
    wait_until_node_may_stop(own)
    if reason := poll_until(not_, lambda: explain_unsafe_stop(own), DRAIN_SECONDS, POLL_SECONDS):
        raise SlipwayError(f"{own} must not stop: {reason}")
    if own not in parse_maintenance_records(place.texts()):
        maintenance.enter_maintenance(own, place, stay=False)
    maintenance.start_maintenance_if_needed(own, place.texts())

    def read_maintenance() -> MaintenanceRecord | None:
        return parse_maintenance_records(place.texts()).get(own)

    seen = poll_until(_is_settled, read_maintenance, DRAIN_SECONDS, POLL_SECONDS)
    if seen is None or seen.state != "empty":
        why = seen.why if seen else "its maintenance was ended"
        raise SlipwayError(f"{own} was not drained: {why or 'the timeout expired'}")
    return "installing"


def _is_settled(seen: MaintenanceRecord | None) -> bool:
    return seen is None or seen.state == "empty" or bool(seen.why)


def _install(own: str, what: UpgradePlan, place: RecordStore) -> None:
    # The copy must not contain half of a security update.
    with installed.pause_apt_daily_jobs():
        _install_beside_copy(own, what, place)
    _restart()


def _install_beside_copy(own: str, what: UpgradePlan, place: RecordStore) -> None:
    root = rollback.detect_root_volume()
    if root and query.explain_no_snapshot_space(root):
        # The administrator has accepted an upgrade without a snapshot.
        rollback.delete_root_snapshot(root)
        root = None
    if root:
        rollback.create_root_snapshot(root, what.begun)
    try:
        releases.install_release(zfs=releases.has_zfs())
        rollback.sync_boot()
        publish_progress(own, "starting", place)
        if root:
            run(["systemctl", "enable", WATCHDOG])
            rollback.select_next_boot_system("new")
    except WITHOUT_QUORUM:
        raise
    except (SlipwayError, OSError) as error:
        if root is None:
            raise
        # The installation may be partial, so the old system boots next. A full disk can prevent
        # recording the reason.
        with suppress(SlipwayError, OSError):
            publish_progress(own, "installing", place, describe_error_with_remedy(error).what)


def _restart() -> None:
    run(["systemctl", "--no-block", "reboot"])


def _start(own: str, _what: UpgradePlan, place: RecordStore) -> UpgradeStep | None:
    """Verify that the new system becomes ready, or reboot into the old one."""
    seen = poll_until(
        lambda one: one.ready, lambda: status.load(status.STATUS_PATH), READY_SECONDS, POLL_SECONDS
    )
    if seen.ready:
        if rollback.read_snapshot_time():
            rollback.confirm_new_system()
            run(["systemctl", "disable", "--now", WATCHDOG])
        run(["systemctl", "enable", "--now", CLEANUP_TIMER])
        return "filling"
    why = f"{NOT_READY}: {'; '.join(seen.unmet)}"
    if not rollback.read_snapshot_time():
        raise SlipwayError(why)
    publish_progress(own, "starting", place, why)
    _restart()
    return None


def _fill(own: str, _what: UpgradePlan, place: RecordStore) -> UpgradeStep:
    _take_guests(own, place)
    return "done"


def _take_guests(own: str, place: RecordStore) -> None:
    if own in parse_maintenance_records(place.texts()):
        maintenance.leave_maintenance(own, place)


def _go_back(own: str, what: UpgradePlan, place: RecordStore) -> None:
    """Drain the node, and reboot into the old system at the administrator's request."""
    # Only this step gives the request a reason, just before it reboots.
    if parse_upgrade_progress(place.texts(), own).why and not REBOOT_PENDING.exists():
        rollback.confirm_new_system()
        raise SlipwayError(NOT_BOOTED)
    rollback.verify_and_prepare_snapshot()
    _empty(own, what, place)
    rollback.select_next_boot_system("old")
    write_atomically(REBOOT_PENDING, "")
    publish_progress(own, "returning", place, ROLLBACK_REASONS["returning"])
    _restart()


def _come_back(own: str, place: RecordStore) -> None:
    """The root has been rolled back."""
    rollback.finish_rollback()
    run(["systemctl", "enable", "--now", CLEANUP_TIMER])
    before = parse_upgrade_progress(place.texts(), own)
    if before.step != "failed":
        why = before.why or ROLLBACK_REASONS.get(before.step, INTERRUPTED)
        _fail(own, f"the old system is back: {why}", place)
    _take_guests(own, place)
    rollback.delete_rollback_marker()


STEPS: Mapping[UpgradeStep, Callable[[str, UpgradePlan, RecordStore], UpgradeStep | None]] = {
    "waiting": _begin,
    "checking": _check,
    "fetching": _fetch,
    "emptying": _empty,
    "installing": _install,
    "starting": _start,
    "filling": _fill,
}


def delete_expired_rollback() -> None:
    """Delete the snapshots and files of upgrades after one week. Raises SlipwayError."""
    root = rollback.detect_root_volume()
    if rollback.is_snapshot_expired() and root:
        rollback.delete_root_snapshot(root)
    if not config.is_adopted():
        installed.remove_old_kernels()
    if not rollback.prune_files_replaced_by_rollback() and not rollback.read_snapshot_time():
        run(["systemctl", "disable", CLEANUP_TIMER])
