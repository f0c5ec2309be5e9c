"""Shuts guests down in parallel with their node, and starts them again at the next boot.

Pacemaker has already moved or stopped the HA-managed guests at that point.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Collection
from pathlib import Path

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, run_plan
from agent.core.errors import CommandFailed, SlipwayError, TransientError
from agent.core.files import list_written_files, write_atomically
from agent.core.process import run
from agent.core.wait import Backoff, poll_until, retry_with_backoff
from agent.guests import power
from agent.guests.driver import load_driver
from agent.guests.start_order import StartSequence, read_start_metadata
from agent.node import config, hypervisor
from agent.node.guest_lock import lock_guest
from agent.ownership import query as definitions
from agent.ownership.keys import GuestKind, format_guest_key, make_guest_key, parse_guest_key

# Holds a marker file for each guest that was running when the node was shut down.
RESUME_DIR = Path("/var/lib/slipway/ran")
# libvirt starts VMs only if this file is missing, and then creates it.
AUTOSTARTED = Path("/run/libvirt/qemu/autostarted")
UNIT = "slipway-resume.service"
# A drain fails rather than kill a container. Only the node's shutdown cannot wait.
SPARED_BY_DRAINS: tuple[GuestKind, ...] = ("container",)
POLL_SECONDS = 1.0
# A VM that is still booting misses the power button event, so the request is repeated.
REPEAT_SHUTDOWN_SECONDS = 10.0
# A guest's storage, or the cluster, may become available later than the node.
START_RETRIES = Backoff(first=5, longest=120, total=86400)
log = logging.getLogger(__name__)


class StillRunningError(SlipwayError):
    """A guest has not shut down in time, and was not forced to."""


def list_running_guests() -> frozenset[str]:
    """Return the keys of the guests that can shut down, which excludes paused ones. Raises
    TransientError.
    """
    vms = (
        make_guest_key("vm", name) for name, runs in hypervisor.list_active_vms().items() if runs
    )
    containers = run(["lxc-ls", "--running", "-1"]).stdout.split()
    return frozenset([*vms, *(make_guest_key("container", name) for name in containers)])


def plan_shutdown_request(one: str) -> Command:
    """Return the command that requests a guest's shutdown without waiting for it."""
    kind, name = parse_guest_key(one)
    if kind == "vm":
        return Command(hypervisor.make_vm_argv("shutdown", name), may_fail=True)
    return Command(("lxc-stop", "--name", name, "--nowait"), may_fail=True)


def read_shutdown_timeout() -> int:
    """Return the shutdown timeout of the node's guests, in seconds."""
    try:
        return config.load().shutdown_seconds
    except SlipwayError as error:
        # An error in the configuration file must not cause guests to be powered off.
        log.warning("%s", error)
        return config.SHUTDOWN_SECONDS


def shut_down_local_guests(
    seconds: float,
    ran: Path = RESUME_DIR,
    only: Collection[str] | None = None,
    spared: Collection[GuestKind] = (),
) -> None:
    """Shut down all guests, or those in `only`, and leave a marker in `ran` for each.

    Guests that still run after `seconds`, or after their own shorter timeout, are forcibly stopped.
    Those of the `spared` kinds keep running instead, which raises StillRunningError. Also raises
    TransientError, CommandFailed.
    """
    on = list_running_guests() if only is None else list_running_guests().intersection(only)
    for one in on & definitions.read_local_definitions().keys() - definitions.list_ha_markers():
        write_atomically(ran / one, "")
    log.info("shutting down: %s", ", ".join(map(format_guest_key, sorted(on))) or "no guest runs")
    run_plan(map(plan_shutdown_request, sorted(on)), undo=False)
    limits = {x: min(read_start_metadata(x).shutdown_timeout or seconds, seconds) for x in on}
    limits |= {one: seconds for one in on if parse_guest_key(one)[0] in spared}
    left, waited = on, 0.0
    for limit in sorted(set(limits.values())):
        left, waited = wait_for_shutdown(left, limit - waited), limit
        late = {x for x in left if limits[x] == limit and parse_guest_key(x)[0] not in spared}
        _power_off(late, limit)
        left -= late
    if left:
        raise StillRunningError(
            f"still running after {seconds:g} seconds: "
            + ", ".join(map(format_guest_key, sorted(left))),
            hint="Wait for the shutdown, or force it: slipway guest stop NAME --force. Then repeat "
            "the command.",
        )


def _power_off(late: Collection[str], seconds: float) -> None:
    for one in sorted(late):
        log.warning(
            "%s still runs after %g seconds: forcing it off", format_guest_key(one), seconds
        )
        try:
            kind, name = parse_guest_key(one)
            run_plan([load_driver(kind).plan_power_off(name)], undo=False)
        except CommandFailed as error:
            # The guest may have just stopped. In any case the remaining guests must be stopped.
            if one in definitions.read_active_guests([one]):
                log.error("%s still runs: %s", format_guest_key(one), error.message)


def wait_for_shutdown(asked: frozenset[str], seconds: float) -> frozenset[str]:
    """Wait until the guests have stopped. Return those that are still active at the timeout."""
    left = asked
    end = time.monotonic() + seconds
    while left and (rest := end - time.monotonic()) > 0:
        left = poll_until(
            lambda left: not left,
            # A guest that is shutting down is no longer "running", but is still active.
            lambda: asked & definitions.read_active_guests(asked).keys(),
            min(rest, REPEAT_SHUTDOWN_SECONDS),
            POLL_SECONDS,
        )
        run_plan(
            (plan_shutdown_request(one) for one in sorted(left) if parse_guest_key(one)[0] == "vm"),
            undo=False,
        )
    return left


def start_previously_running_guests(ran: Path = RESUME_DIR, tries: Backoff = START_RETRIES) -> None:
    """Start the guests that were running at the node's shutdown, and retry those that fail."""
    sequence = StartSequence()

    def attempt() -> None:
        waiting = {path.name for path in list_written_files(ran)}
        gone = (
            waiting & list_running_guests() | waiting - definitions.read_local_definitions().keys()
        )
        failed = sequence.start(waiting - gone, _start)
        for one in waiting - failed.keys():
            (ran / one).unlink()
        if failed:
            raise TransientError(
                "; ".join(f"{format_guest_key(one)}: {why}" for one, why in failed.items())
            )

    def log_retry(error: TransientError, wait: float) -> None:
        log.warning("cannot start yet: %s; retrying in %.0f seconds", error.message, wait)

    try:
        # New markers may appear meanwhile, and systemd does not restart a running unit.
        while list_written_files(ran):
            retry_with_backoff(attempt, TransientError, log_retry, tries)
    except TransientError:
        for path in list_written_files(ran):
            path.unlink()
        raise
    finally:
        hypervisor.ORDERED_START.unlink(missing_ok=True)


def defer_autostart(ran: Path = RESUME_DIR) -> None:
    """Take over the start of guests at this boot, if one of them has a start order.

    libvirt and LXC would each start their guests at once, and by name.
    """
    guests = definitions.list_autostart_guests() - definitions.list_ha_markers()
    if any(read_start_metadata(each).start_order for each in guests):
        for path in (*(ran / each for each in guests), hypervisor.ORDERED_START, AUTOSTARTED):
            write_atomically(path, "")


def schedule_guest_restart(stopped: Path, ran: Path = RESUME_DIR) -> None:
    """Have systemd start the guests that have a marker in `stopped`. Raises CommandFailed."""
    if move_resume_markers(stopped, ran):
        _start_unit()


def schedule_guest_start(keys: Collection[str]) -> None:
    """Have systemd start these guests, and retry those that fail. Raises CommandFailed, OSError."""
    for key in keys:
        write_atomically(RESUME_DIR / key, "")
    if keys:
        _start_unit()


def _start_unit() -> None:
    run(["systemctl", "start", "--no-block", UNIT])


def move_resume_markers(source: Path, target: Path) -> bool:
    """Move the markers of guests that must start again. Return whether there were any."""
    paths = list_written_files(source)
    for path in paths:
        # A rename would fail between /run and /var.
        write_atomically(target / path.name, "")
        path.unlink()
    return bool(paths)


def _start(one: str) -> str:
    """Start a guest. Return the error message, or an empty string on success."""
    log.info("starting %s", format_guest_key(one))
    kind, name = parse_guest_key(one)
    try:
        # A busy guest must not delay the others, and is retried with those that failed.
        with lock_guest(name, f"{kind} start", timeout=0):
            run_plan(power.plan_local_start(kind, name, ClusterSnapshot()), undo=False)
    except SlipwayError as error:
        return error.message
    return ""
