"""Drains this node for maintenance, and returns guests afterwards.

Maintenance can be requested on any member. The node itself does the work, and continues after a
reboot. A node that shuts down drains itself automatically, as far as time allows.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Mapping
from pathlib import Path

from agent.cluster import packages
from agent.cluster.pacemaker import pcs
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.core.command import run
from agent.core.errors import CommandFailed, Retry, SlipwayError
from agent.core.obstacle import obstacle_of
from agent.core.wait import Tries, persist, wait_until
from agent.guests import shutdown
from agent.guests.definitions.away import LEAVING, MAINTENANCE, away
from agent.guests.definitions.model import SHOWN_KINDS, claims, guest, key, title
from agent.guests.maintenance import containers, look
from agent.guests.maintenance.model import (
    MOVED,
    Maintenance,
    Row,
    maintained,
    moved,
)
from agent.guests.maintenance.plan import check
from agent.guests.migration.plan import by_pacemaker
from agent.guests.migration.work import cluster, migrate, moving
from agent.node import config
from agent.node.guest_lock import lock_guest, lock_guests

UNIT = "slipway-maintenance.service"
# Holds a marker file for each guest that was shut down and starts again when maintenance ends.
STOPPED = Path("/var/lib/slipway/maintenance")
HA_SECONDS = 3600.0
# systemd forces a power-off 1800 seconds into a shutdown. The remaining guests also need time.
DOWN_SECONDS = 1700
# The time for an aborted migration to delete its partial disks on the target.
ABORT_SECONDS = 30.0
# The storages of a node that has just booted may become available a little later.
RETURNING = Tries(first=15, longest=60, total=900)
# The reason must fit into a CIB attribute and a line of output.
WHY_CHARACTERS = 300
log = logging.getLogger(__name__)


def begin(node: str, shared: Texts, *, stay: bool) -> None:
    """Request that a node drains itself."""
    shared.replace(MAINTENANCE + node, str(Maintenance("emptying", int(time.time()), stay)))


def end(node: str, shared: Texts) -> None:
    """Return a node to service, so that its guests move back."""
    if node not in maintained(shared.texts()):
        raise SlipwayError(f"{node} is not in maintenance", hint="slipway maintenance status")
    shared.delete(MAINTENANCE + node)
    pcs.let_guests_in(node)


def is_needed(texts: Mapping[str, str], own: str, stopped: Path = STOPPED) -> bool:
    """Return whether this node has maintenance work to do."""
    if LEAVING + own in texts:
        return True
    state = maintained(texts).get(own)
    if state:
        return state.state == "emptying" and not state.why
    waiting = any(stopped.glob("*")) or containers.arrivals(texts, own) or _returning(texts, own)
    return bool(waiting) or not packages.are_held()


def wake(own: str, texts: Mapping[str, str]) -> None:
    """Have systemd run `work` if it is needed and not running yet. Raises CommandFailed."""
    if is_needed(texts, own):
        run(["systemctl", "start", "--no-block", UNIT])


def work(own: str, shared: Texts = Cib()) -> None:
    """Drain this node, or accept and return guests, as the CIB requests. Raises SlipwayError."""
    # The node has booted, so it is no longer shutting down.
    shared.delete(LEAVING + own)
    state = maintained(shared.texts()).get(own)
    if state is None:
        try:
            packages.hold()
        except CommandFailed as error:
            log.warning("cannot hold packages yet, apt may be running: %s", error)
        containers.take(own, shared, STOPPED)
        shutdown.resume_later(STOPPED)
        for one, home in _returning(shared.texts(), own).items():
            # The claim may lag behind Pacemaker. Only the node that has the guest sends it.
            if home != own or look.is_at(one, own):
                _send_home(one, home, own, shared)
        return
    if state.state == "empty":
        return
    try:
        _empty(own, state, shared)
    except SlipwayError as error:
        why = obstacle_of(error).what[:WHY_CHARACTERS]
        _write_state(own, Maintenance("emptying", state.time, state.stay, why), shared)
        raise


def leave(own: str, seconds: float, shared: Texts = Cib()) -> None:
    """Move guests away while the node shuts down. Those that cannot move are shut down with it.

    This returns in time even if other members do not respond.

    Args:
        seconds: The guests' shutdown timeout.
    """
    limit = min(seconds, DOWN_SECONDS - seconds)
    end, machines = time.monotonic() + limit, set[str]()
    mover = threading.Thread(target=_leave, args=(own, end, machines, shared), daemon=True)
    mover.start()
    mover.join(limit)
    if mover.is_alive():
        log.warning("drain timed out after %g seconds; shutting down the remaining guests", limit)
        for name in machines:
            run(["virsh", "domjobabort", name], check=False)
        mover.join(ABORT_SECONDS)


def _leave(own: str, end: float, machines: set[str], shared: Texts) -> None:
    """Move guests until `end`, and add each VM to `machines` when its migration begins."""
    try:
        shared.replace(LEAVING + own, str(int(time.time())))
        for row in look.table_of(own).rows:
            if time.monotonic() >= end:
                return
            if row.fate == "moves" and row.kind == "machine":
                machines.add(row.name)
            try:
                _give(row, own, shared, shutdown.RAN)
            except SlipwayError as error:
                log.warning("%s %s is shut down: %s", row.kind, row.name, error)
    except SlipwayError as error:
        log.warning("cannot drain the node, so its guests are shut down: %s", error)


def _give(row: Row, own: str, shared: Texts, stopped: Path, *, stay: bool = False) -> None:
    """Move a guest, unless Pacemaker will move it when this node stops.

    Args:
        stopped: The directory of markers for guests that must start again here.
        stay: Whether the guest stays on its new node.
    """
    one = _key(row)
    # A guest that was already moved here from another node returns to that original node.
    moves = row.fate in ("moves", "moves under HA")
    if moves and not stay and one not in moved(shared.texts()):
        shared.replace(MOVED + one, own)
    if row.fate == "moves":
        _move(one, row.node, own, shared, stopped)


def _move(one: str, node: str, own: str, shared: Texts, stopped: Path) -> None:
    if guest(one)[0] == "vm":
        migrate(guest(one)[1], node, own, show=False)
        return
    with lock_guest(guest(one)[1], "maintenance"):
        members = cluster(own)
        if node not in look.takers(own, members.nodes, away(shared.texts())):
            raise Retry(f"{node} cannot accept guests now")
        containers.catch_up(one, node, shared)
        what = moving(guest(one)[1])
        if what.resource is None:
            containers.send(one, node, shared, stopped)
        else:
            run(by_pacemaker(what, what.resource, node, members).argv)


def _empty(own: str, state: Maintenance, shared: Texts) -> None:
    made = look.table_of(own)
    check(made)
    # These guests were running before a reboot, and cannot start during maintenance.
    shutdown.hand_over(shutdown.RAN, STOPPED)
    stops = {_key(row) for row in made.rows if row.fate == "is shut down"}
    seconds = config.load().shutdown_seconds
    with lock_guests((guest(one)[1] for one in stops), "maintenance"):
        shutdown.shut_down(seconds, STOPPED, only=stops)
    for row in made.rows:
        if own not in maintained(shared.texts()):
            log.info("maintenance was ended before the node was drained")
            return
        try:
            _give(row, own, shared, STOPPED, stay=state.stay)
        except SlipwayError as error:
            if row.kind == "machine":
                raise
            log.warning("%s; it starts again when the maintenance ends", error)
            shutdown.shut_down(seconds, STOPPED, only={_key(row)})
    pcs.keep_guests_off(own)
    if own not in maintained(shared.texts()):
        # Maintenance was ended meanwhile, and its unstandby may have preceded this standby.
        pcs.let_guests_in(own)
        return
    what = "Pacemaker to move its guests"
    wait_until(lambda: not look.managed_here(own), HA_SECONDS, what, pause=2)
    packages.release()
    _write_state(own, Maintenance("empty", state.time, state.stay), shared)


def _write_state(own: str, state: Maintenance, shared: Texts) -> None:
    # Maintenance may have been ended meanwhile.
    if own in maintained(shared.texts()):
        shared.replace(MAINTENANCE + own, str(state))


def _key(row: Row) -> str:
    kind = next(kind for kind, name in SHOWN_KINDS.items() if name == row.kind)
    return key(kind, row.name)


def _returning(texts: Mapping[str, str], own: str) -> dict[str, str]:
    """Return this node's moved guests whose original node is available, each with that node."""
    owners, busy = claims(texts), away(texts)
    return {
        one: home
        for one, home in moved(texts).items()
        if one in owners and owners[one].node == own and home not in busy
    }


def _send_home(one: str, home: str, own: str, shared: Texts) -> None:
    """Move a guest back to its original node. If that fails, the guest stays here."""

    def go() -> None:
        # Pacemaker may already have moved the guest.
        if not look.is_at(one, home):
            _move(one, home, own, shared, STOPPED)

    def log_retry(error: SlipwayError, wait: float) -> None:
        log.info("%s cannot move back yet: %s", title(one), error.message)

    try:
        if home != own:
            # A container is not retried after it was stopped, to avoid repeated downtime.
            passing = SlipwayError if guest(one)[0] == "vm" else Retry
            persist(go, passing, log_retry, RETURNING)
    except SlipwayError as error:
        log.error("%s stays on %s: %s", title(one), own, error)
        shutdown.resume_later(STOPPED)
    finally:
        shared.delete(MOVED + one)
