"""Drains this node for maintenance, and returns guests afterwards.

Maintenance can be requested on any member. The node itself does the work, and continues after a
reboot. A node that shuts down drains itself automatically, as far as time allows.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from agent.cluster import package_holds
from agent.cluster.pacemaker import pcs
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import HOME_NODES, SHUTDOWNS
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError, TransientError
from agent.core.files import list_written_files
from agent.core.obstacle import describe_error_with_remedy
from agent.core.process import run
from agent.core.wait import Backoff, retry_with_backoff, wait_until
from agent.guests import shutdown
from agent.guests.container.migration.departure import MigrateRequest, migrate_container
from agent.guests.placement.moves import check_move
from agent.guests.placement.new_guests import has_rules
from agent.guests.vm.migration.executor import migrate_guest
from agent.guests.vm.migration.query import read_migration_members
from agent.ha.migration_history import forget_migrations
from agent.ha.placement.enforcement import update_constraints
from agent.lifecycle.maintenance import query
from agent.lifecycle.maintenance.model import (
    MAINTENANCE,
    DrainPlanRow,
    MaintenanceRecord,
    parse_home_nodes,
    parse_maintenance_records,
)
from agent.lifecycle.maintenance.plan import check_drain_plan
from agent.node import config, hypervisor
from agent.node.guest_lock import lock_guest, lock_guests
from agent.ownership.keys import (
    JSON_GUEST_KINDS,
    format_guest_key,
    make_guest_key,
    parse_claims,
    parse_guest_key,
)
from agent.ownership.unavailable_nodes import parse_unavailable_nodes
from agent.storage.ceph.availability import check_node_may_stop
from agent.storage.drbd.availability import wait_until_node_may_stop, wait_until_node_serves

UNIT = "slipway-maintenance.service"
# Holds a marker file for each guest that was shut down and starts again when maintenance ends.
STOPPED_GUESTS_DIR = Path("/var/lib/slipway/maintenance")
HA_DRAIN_TIMEOUT_SECONDS = 3600.0
# systemd forces a power-off 1800 seconds into a shutdown. The remaining guests also need time.
NODE_SHUTDOWN_SECONDS = 1700
# The time for an aborted migration to delete its partial disks on the target.
ABORT_SECONDS = 30.0
# The storages of a node that has just booted may become available a little later.
RETURN_RETRIES = Backoff(first=15, longest=60, total=900)
# The reason must fit into a CIB attribute and a line of output.
MAX_REASON_LENGTH = 300
log = logging.getLogger(__name__)


def enter_maintenance(node: str, shared: RecordStore, *, stay: bool) -> None:
    """Request that a node drains itself."""
    MAINTENANCE[node].write(shared, MaintenanceRecord("emptying", int(time.time()), stay))


def leave_maintenance(node: str, shared: RecordStore) -> None:
    """Return a node to service, so that its guests move back."""
    if node not in parse_maintenance_records(shared.texts()):
        raise SlipwayError(
            f"{node} is not in maintenance",
            hint="slipway maintenance status",
            code=ErrorCode.CONFLICT,
        )
    forget_migrations()
    MAINTENANCE[node].delete(shared)
    pcs.unstandby_node(node)


def has_pending_work(
    texts: Mapping[str, str], own: str, stopped: Path = STOPPED_GUESTS_DIR
) -> bool:
    """Return whether this node has maintenance work to do."""
    if SHUTDOWNS[own].exists(texts):
        return True
    state = parse_maintenance_records(texts).get(own)
    if state:
        return state.state == "emptying" and not state.why
    waiting = list_written_files(stopped) or _returning(texts, own)
    return bool(waiting) or not package_holds.are_held()


def start_maintenance_if_needed(own: str, texts: Mapping[str, str]) -> None:
    """Start the maintenance service if it has work and is not running. Raises CommandFailed."""
    if has_pending_work(texts, own):
        run(["systemctl", "start", "--no-block", UNIT])


def run_maintenance(own: str, shared: RecordStore = Cib()) -> None:
    """Drain this node, or return guests, as the CIB requests. Raises SlipwayError."""
    # The node has booted, so it is no longer shutting down.
    SHUTDOWNS[own].delete(shared)
    state = parse_maintenance_records(shared.texts()).get(own)
    if state is None:
        try:
            package_holds.hold_packages()
        except CommandFailed as error:
            log.warning("cannot hold packages yet, apt may be running: %s", error)
        shutdown.schedule_guest_restart(STOPPED_GUESTS_DIR)
        for home in set(_returning(shared.texts(), own).values()) - {own}:
            with suppress(SlipwayError):
                wait_until_node_serves(home)
        for one, home in _returning(shared.texts(), own).items():
            # The claim may lag behind Pacemaker. Only the node that has the guest sends it.
            if home != own or query.is_on_node(one, own, ClusterSnapshot()):
                _send_home(one, home, own, shared)
        return
    if state.state == "empty":
        return
    try:
        _empty(own, state, shared)
    except SlipwayError as error:
        why = describe_error_with_remedy(error).what[:MAX_REASON_LENGTH]
        _write_state(own, MaintenanceRecord("emptying", state.time, state.stay, why), shared)
        raise


def drain_for_shutdown(own: str, seconds: float, shared: RecordStore = Cib()) -> None:
    """Move guests away while the node shuts down. Those that cannot move are shut down with it.

    This returns in time even if other members do not respond.

    Args:
        seconds: The guests' shutdown timeout.
    """
    limit = min(seconds, NODE_SHUTDOWN_SECONDS - seconds)
    end, vms = time.monotonic() + limit, set[str]()
    mover = threading.Thread(target=_leave, args=(own, end, vms, shared), daemon=True)
    mover.start()
    mover.join(limit)
    if mover.is_alive():
        log.warning("drain timed out after %g seconds; shutting down the remaining guests", limit)
        for domain in vms:
            run(["virsh", "domjobabort", domain], check=False)
        mover.join(ABORT_SECONDS)


def _leave(own: str, end: float, vms: set[str], shared: RecordStore) -> None:
    """Move guests until `end`, and add each VM to `vms` when its migration begins."""
    try:
        SHUTDOWNS[own].write(shared, int(time.time()))
        for row in query.read_drain_plan(own, ClusterSnapshot()).rows:
            if time.monotonic() >= end:
                return
            try:
                if row.fate == "moves" and row.kind == "machine":
                    vms.add(hypervisor.identify_vm(row.name))
                _give(row, own, shared, shutdown.RESUME_DIR)
            except SlipwayError as error:
                log.warning("%s %s is shut down: %s", row.kind, row.name, error)
        update_constraints(ClusterSnapshot())
        forget_migrations()
    except SlipwayError as error:
        log.warning("cannot drain the node, so its guests are shut down: %s", error)


def _give(
    row: DrainPlanRow, own: str, shared: RecordStore, stopped: Path, *, stay: bool = False
) -> None:
    """Move a guest, unless Pacemaker will move it when this node stops.

    Args:
        stopped: The directory of markers for guests that must start again here.
        stay: Whether the guest stays on its new node.
    """
    one = _key(row)
    # A guest that was already moved here from another node returns to that original node.
    moves = row.fate in ("moves", "moves under HA")
    if moves and not stay and not HOME_NODES[one].exists(shared.texts()):
        HOME_NODES[one].write(shared, own)
    if row.fate == "moves":
        _move(one, row.node, own, shared, stopped)


def _move(one: str, node: str, own: str, shared: RecordStore, stopped: Path) -> None:
    # Pacemaker may have moved it together with another guest.
    cluster = ClusterSnapshot()
    if has_rules(parse_guest_key(one)[1], cluster) and query.is_on_node(one, node, cluster):
        return
    check_move(one, node, ClusterSnapshot(), others_follow=True)
    if parse_guest_key(one)[0] == "vm":
        migrate_guest(parse_guest_key(one)[1], node, own, ClusterSnapshot())
        return
    with lock_guest(parse_guest_key(one)[1], "maintenance"):
        members = read_migration_members(own, ClusterSnapshot())
        if node not in query.select_target_nodes(
            own, members.nodes, parse_unavailable_nodes(shared.texts())
        ):
            raise TransientError(f"{node} cannot accept guests now")
        migrate_container(MigrateRequest(name=parse_guest_key(one)[1], node=node), stopped)


def _empty(own: str, state: MaintenanceRecord, shared: RecordStore) -> None:
    made = query.read_drain_plan(own, ClusterSnapshot())
    check_drain_plan(made)
    # These guests were running before a reboot, and cannot start during maintenance.
    shutdown.move_resume_markers(shutdown.RESUME_DIR, STOPPED_GUESTS_DIR)
    stops = {_key(row) for row in made.rows if row.fate == "is shut down"}
    seconds = config.load().shutdown_seconds
    with lock_guests((parse_guest_key(one)[1] for one in stops), "maintenance"):
        shutdown.shut_down_local_guests(
            seconds, STOPPED_GUESTS_DIR, only=stops, spared=shutdown.SPARED_BY_DRAINS
        )
    for row in made.rows:
        if own not in parse_maintenance_records(shared.texts()):
            log.info("maintenance was ended before the node was drained")
            return
        try:
            _give(row, own, shared, STOPPED_GUESTS_DIR, stay=state.stay)
        except SlipwayError as error:
            if row.kind == "machine" or isinstance(error, shutdown.StillRunningError):
                raise
            log.warning("%s; it starts again when the maintenance ends", error)
            shutdown.shut_down_local_guests(
                seconds, STOPPED_GUESTS_DIR, only={_key(row)}, spared=shutdown.SPARED_BY_DRAINS
            )
    # Pacemaker must know where the other guests of its guests' rules are now.
    update_constraints(ClusterSnapshot())
    forget_migrations()
    pcs.standby_node(own)
    if own not in parse_maintenance_records(shared.texts()):
        # Maintenance was ended meanwhile, and its unstandby may have preceded this standby.
        pcs.unstandby_node(own)
        return
    what = "Pacemaker to move its guests"
    wait_until(
        lambda: not query.list_local_ha_guests(own, ClusterSnapshot()),
        HA_DRAIN_TIMEOUT_SECONDS,
        what,
        pause=2,
    )
    # Another node may have failed, or entered maintenance, since the request.
    wait_until_node_may_stop(own)
    check_node_may_stop(own)
    package_holds.release_packages()
    _write_state(own, MaintenanceRecord("empty", state.time, state.stay), shared)


def _write_state(own: str, state: MaintenanceRecord, shared: RecordStore) -> None:
    # Maintenance may have been ended meanwhile.
    while MAINTENANCE[own].read(texts := shared.texts()):
        if MAINTENANCE[own].compare_and_swap(shared, texts, state):
            return


def _key(row: DrainPlanRow) -> str:
    kind = next(kind for kind, name in JSON_GUEST_KINDS.items() if name == row.kind)
    return make_guest_key(kind, row.name)


def _returning(texts: Mapping[str, str], own: str) -> dict[str, str]:
    """Return this node's moved guests whose original node is available, each with that node."""
    owners, busy = parse_claims(texts), parse_unavailable_nodes(texts)
    return {
        one: home
        for one, home in parse_home_nodes(texts).items()
        if one in owners and owners[one].node == own and home not in busy
    }


def _send_home(one: str, home: str, own: str, shared: RecordStore) -> None:
    """Move a guest back to its original node. If that fails, the guest stays here."""

    def go() -> None:
        # Pacemaker may already have moved the guest.
        if not query.is_on_node(one, home, ClusterSnapshot()):
            _move(one, home, own, shared, STOPPED_GUESTS_DIR)

    def log_retry(error: SlipwayError, wait: float) -> None:
        log.info("%s cannot move back yet: %s", format_guest_key(one), error.message)

    try:
        if home != own:
            # A container is not retried after it was stopped, to avoid repeated downtime.
            passing = SlipwayError if parse_guest_key(one)[0] == "vm" else TransientError
            retry_with_backoff(go, passing, log_retry, RETURN_RETRIES)
    except SlipwayError as error:
        log.error("%s stays on %s: %s", format_guest_key(one), own, error)
        if isinstance(error, shutdown.StillRunningError):
            # It would stay stopped if it finished its shutdown after the attempt to start it.
            shutdown.wait_for_shutdown(frozenset([one]), RETURN_RETRIES.total)
        shutdown.schedule_guest_restart(STOPPED_GUESTS_DIR)
    finally:
        HOME_NODES[one].delete(shared)
