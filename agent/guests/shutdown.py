"""Guests go down with their node, all at once, and those that ran start again with it.

Pacemaker has moved or stopped those under HA before.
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

# A file for each guest that ran when the node was shut down.
RAN = Path("/var/lib/slipway/ran")
UNIT = "slipway-resume.service"
LOOK_SECONDS = 1.0
# A machine that was still starting has not noticed that its button was pressed.
AGAIN_SECONDS = 10.0
# Storage of a guest, or the cluster, may come later than the node.
STARTING = Tries(first=5, longest=120, total=86400)
log = logging.getLogger(__name__)


def running() -> frozenset[str]:
    """Keys of the guests that can be asked to shut down; a paused one cannot. Raises Retry."""
    machines = (key("vm", name) for name, runs in hypervisor.active().items() if runs)
    containers = run(["lxc-ls", "--running", "-1"]).stdout.split()
    return frozenset([*machines, *(key("container", name) for name in containers)])


def ask(one: str) -> Command:
    """Ask a guest to shut down, and do not wait for it."""
    kind, name = guest(one)
    if kind == "vm":
        return Command((*power.VIRSH, "shutdown", "--domain", name), may_fail=True)
    return Command(("lxc-stop", "--name", name, "--nowait"), may_fail=True)


def limit() -> int:
    """How many seconds the node's guests may take."""
    try:
        return config.load().shutdown_seconds
    except SlipwayError as error:
        # No guest loses its power for a word in that file.
        log.warning("%s", error)
        return config.SHUTDOWN_SECONDS


def shut_down(seconds: float, ran: Path = RAN, only: Collection[str] | None = None) -> None:
    """Shut all guests of the node down, or only some, and note what ran.

    Who still runs after so many seconds loses its power. Raises Retry, CommandFailed.
    """
    on = running() if only is None else running().intersection(only)
    for one in on & definitions.definitions().keys() - definitions.noted():
        write_atomically(ran / one, "")
    log.info("shutting down: %s", ", ".join(map(title, sorted(on))) or "no guest runs")
    perform(map(ask, sorted(on)), undo=False)
    left = _wait(on, seconds)
    for one in sorted(left):
        log.warning("%s still runs after %g seconds: its power is taken away", title(one), seconds)
        try:
            perform(_change("stop", one, force=True), undo=False)
        except CommandFailed as error:
            # It may have ended by itself in this moment; the others need their turn in any case.
            if one in definitions.on([one]):
                log.error("%s still runs: %s", title(one), error.message)


def _wait(asked: frozenset[str], seconds: float) -> frozenset[str]:
    """Wait until all are off; gives those that are not when the time is over."""
    left = asked
    end = time.monotonic() + seconds
    while left and (rest := end - time.monotonic()) > 0:
        left = look_until(
            lambda left: not left,
            # One that shuts down runs no more, and is on until its end.
            lambda: asked & definitions.on(asked).keys(),
            min(rest, AGAIN_SECONDS),
            LOOK_SECONDS,
        )
        perform((ask(one) for one in sorted(left) if guest(one)[0] == "vm"), undo=False)
    return left


def resume(ran: Path = RAN, tries: Tries = STARTING) -> None:
    """Start what ran when the node was shut down, and try again what cannot start yet."""

    def attempt() -> None:
        waiting = {path.name for path in ran.glob("*")}
        gone = waiting & running() | waiting - definitions.definitions().keys()
        failed = {one: why for one in sorted(waiting - gone) if (why := _start(one))}
        for one in waiting - failed.keys():
            (ran / one).unlink()
        if failed:
            raise Retry("; ".join(f"{title(one)}: {why}" for one, why in failed.items()))

    def tell(error: Retry, wait: float) -> None:
        log.warning("does not start yet: %s; next try in %.0f seconds", error.message, wait)

    try:
        # More may arrive meanwhile, and systemd does not start again what runs.
        while any(ran.glob("*")):
            persist(attempt, Retry, tell, tries)
    except Retry:
        for path in ran.glob("*"):
            path.unlink()
        raise


def resume_later(stopped: Path, ran: Path = RAN) -> None:
    """Have systemd start guests that were shut down for another reason. Raises CommandFailed."""
    if hand_over(stopped, ran):
        run(["systemctl", "start", "--no-block", UNIT])


def hand_over(source: Path, target: Path) -> bool:
    """Move the notes of guests that are to start again; says whether there were any."""
    paths = list(source.glob("*"))
    for path in paths:
        target.mkdir(parents=True, exist_ok=True)
        path.rename(target / path.name)
    return bool(paths)


def _start(one: str) -> str:
    """Start a guest; gives the reason when it does not."""
    log.info("starting %s, which ran when the node was shut down", title(one))
    try:
        perform(_change("start", one), undo=False)
    except SlipwayError as error:
        return error.message
    return ""


def _change(action: str, one: str, *, force: bool = False) -> Collection[Command]:
    kind, name = guest(one)
    return power.plan(action, SHOWN_KINDS[kind], name, "", (name,), force=force)
