"""Shuts guests down in parallel with their node, and starts them again at the next boot.

Pacemaker has already moved or stopped the HA-managed guests at that point.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Collection
from pathlib import Path

from agent.core.command import run
from agent.core.commands import Command, perform
from agent.core.errors import CommandFailed, Retry, SlipwayError
from agent.core.files import write_atomically
from agent.core.wait import Tries, look_until, persist
from agent.guests import power
from agent.guests.definitions import look as definitions
from agent.guests.definitions.model import SHOWN_KINDS, guest, key, title
from agent.node import config, hypervisor

# Holds a marker file for each guest that was running when the node was shut down.
RAN = Path("/var/lib/slipway/ran")
UNIT = "slipway-resume.service"
LOOK_SECONDS = 1.0
# A VM that is still booting misses the power button event, so the request is repeated.
AGAIN_SECONDS = 10.0
# A guest's storage, or the cluster, may become available later than the node.
STARTING = Tries(first=5, longest=120, total=86400)
log = logging.getLogger(__name__)


def running() -> frozenset[str]:
    """Return the keys of the guests that can shut down, which excludes paused ones. Raises
    Retry.
    """
    machines = (key("vm", name) for name, runs in hypervisor.active().items() if runs)
    containers = run(["lxc-ls", "--running", "-1"]).stdout.split()
    return frozenset([*machines, *(key("container", name) for name in containers)])


def ask(one: str) -> Command:
    """Return the command that requests a guest's shutdown without waiting for it."""
    kind, name = guest(one)
    if kind == "vm":
        return Command((*power.VIRSH, "shutdown", "--domain", name), may_fail=True)
    return Command(("lxc-stop", "--name", name, "--nowait"), may_fail=True)


def limit() -> int:
    """Return the shutdown timeout of the node's guests, in seconds."""
    try:
        return config.load().shutdown_seconds
    except SlipwayError as error:
        # An error in the configuration file must not cause guests to be powered off.
        log.warning("%s", error)
        return config.SHUTDOWN_SECONDS


def shut_down(seconds: float, ran: Path = RAN, only: Collection[str] | None = None) -> None:
    """Shut down all guests, or those in `only`, and leave a marker in `ran` for each.

    Guests that still run after `seconds` are forcibly stopped. Raises Retry, CommandFailed.
    """
    on = running() if only is None else running().intersection(only)
    for one in on & definitions.definitions().keys() - definitions.noted():
        write_atomically(ran / one, "")
    log.info("shutting down: %s", ", ".join(map(title, sorted(on))) or "no guest runs")
    perform(map(ask, sorted(on)), undo=False)
    left = _wait(on, seconds)
    for one in sorted(left):
        log.warning("%s still runs after %g seconds: forcing it off", title(one), seconds)
        try:
            perform(_change("stop", one, force=True), undo=False)
        except CommandFailed as error:
            # The guest may have just stopped. In any case the remaining guests must be stopped.
            if one in definitions.on([one]):
                log.error("%s still runs: %s", title(one), error.message)


def _wait(asked: frozenset[str], seconds: float) -> frozenset[str]:
    """Wait until the guests have stopped. Return those that are still active at the timeout."""
    left = asked
    end = time.monotonic() + seconds
    while left and (rest := end - time.monotonic()) > 0:
        left = look_until(
            lambda left: not left,
            # A guest that is shutting down is no longer "running", but is still active.
            lambda: asked & definitions.on(asked).keys(),
            min(rest, AGAIN_SECONDS),
            LOOK_SECONDS,
        )
        perform((ask(one) for one in sorted(left) if guest(one)[0] == "vm"), undo=False)
    return left


def resume(ran: Path = RAN, tries: Tries = STARTING) -> None:
    """Start the guests that were running at the node's shutdown, and retry those that fail."""

    def attempt() -> None:
        waiting = {path.name for path in ran.glob("*")}
        gone = waiting & running() | waiting - definitions.definitions().keys()
        failed = {one: why for one in sorted(waiting - gone) if (why := _start(one))}
        for one in waiting - failed.keys():
            (ran / one).unlink()
        if failed:
            raise Retry("; ".join(f"{title(one)}: {why}" for one, why in failed.items()))

    def log_retry(error: Retry, wait: float) -> None:
        log.warning("cannot start yet: %s; retrying in %.0f seconds", error.message, wait)

    try:
        # New markers may appear meanwhile, and systemd does not restart a running unit.
        while any(ran.glob("*")):
            persist(attempt, Retry, log_retry, tries)
    except Retry:
        for path in ran.glob("*"):
            path.unlink()
        raise


def resume_later(stopped: Path, ran: Path = RAN) -> None:
    """Have systemd start the guests that have a marker in `stopped`. Raises CommandFailed."""
    if hand_over(stopped, ran):
        run(["systemctl", "start", "--no-block", UNIT])


def hand_over(source: Path, target: Path) -> bool:
    """Move the markers of guests that must start again. Return whether there were any."""
    paths = list(source.glob("*"))
    for path in paths:
        target.mkdir(parents=True, exist_ok=True)
        path.rename(target / path.name)
    return bool(paths)


def _start(one: str) -> str:
    """Start a guest. Return the error message, or an empty string on success."""
    log.info("starting %s, which ran when the node was shut down", title(one))
    try:
        perform(_change("start", one), undo=False)
    except SlipwayError as error:
        return error.message
    return ""


def _change(action: str, one: str, *, force: bool = False) -> Collection[Command]:
    kind, name = guest(one)
    return power.plan(action, SHOWN_KINDS[kind], name, "", (name,), force=force)
