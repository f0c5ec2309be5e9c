"""`slipway serve install`: boots the servers that need an installation, and follows them."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import dataclass, field

from agent.core.cli_table import format_table
from agent.core.errors import SlipwayError
from image.serve.machines import Machine, format_node_count
from image.serve.rack.servers import TICK_SECONDS, Rack, Server

INSTALL, RESET, FOLLOW, READY = "install", "reset and install", "follow", "ready"
SKIP = "skip; see below"
STEPS = (INSTALL, RESET, FOLLOW, READY)


@dataclass
class RackInstallation:
    """One run of the command.

    Attributes:
        names: The servers to install; all if there are none.
        reset: Also install servers that are on.
        silence: The seconds after which a server that does not report has failed.
        confirm: Asks a question, and raises SlipwayError if the user declines.
    """

    names: Sequence[str]
    reset: bool
    dry_run: bool
    silence: float
    confirm: Callable[[str], None]
    _steps: dict[Server, str] = field(default_factory=dict)

    def plan(self, rack: Rack) -> bool:
        """Ask the BMCs, show the plan, and return whether it has work. Raises SlipwayError."""
        servers = self._select(rack)
        print("Asking the BMCs ...", flush=True)
        wait([rack.poll(each) for each in servers])
        found = rack.read_machines()
        steps = self._steps = {x: choose_step(x, found[x], reset=self.reset) for x in servers}
        erased = [x for x in self._list(INSTALL, RESET) if (one := found[x]) and one.has_node]
        plans = {x: step if step in STEPS else SKIP for x, step in steps.items()}
        plans |= {x: f"{steps[x]}; erases its node" for x in erased}
        rows = ((x.target.name, _identify(x), x.power or "-", plan) for x, plan in plans.items())
        print(format_table(("SERVER", "IDENTITY", "POWER", "PLAN"), rows), flush=True)
        if self.dry_run or not self._list(INSTALL, RESET, FOLLOW):
            self._check({})
            return False
        if self._list(INSTALL, RESET):
            self.confirm(_format_question(self._list(RESET), erased))
        return True

    @contextmanager
    def running(self, rack: Rack, on_end: Callable[[object], None]) -> Iterator[None]:
        """Carry out the plan during the block. Raises SlipwayError unless all servers are ready."""
        for server in self._list(INSTALL, RESET):
            rack.boot(server, may_reset=self._steps[server] == RESET)
        stop = threading.Event()
        with ThreadPoolExecutor(1) as thread:
            following = thread.submit(
                _follow, rack, self._list(INSTALL, RESET, FOLLOW), self.silence, stop
            )
            following.add_done_callback(on_end)
            try:
                yield
            finally:
                stop.set()
        self._check(following.result())
        print("All servers are ready.", flush=True)

    def _list(self, *steps: str) -> list[Server]:
        return [server for server, step in self._steps.items() if step in steps]

    def _check(self, failures: Mapping[Server, str]) -> None:
        reasons = {x: y for x, y in self._steps.items() if y not in STEPS}
        if reasons := {**reasons, **failures}:
            raise SlipwayError(
                f"{len(reasons)} of {len(self._steps)} servers need attention",
                hint="\n  ".join(f"{x.target.name}: {reason}" for x, reason in reasons.items()),
            )

    def _select(self, rack: Rack) -> list[Server]:
        known = {each.target.name: each for each in rack.servers}
        if not known:
            raise SlipwayError("the site file names no BMC", hint="See docs/bmc.md.")
        if unknown := [name for name in self.names if name not in known]:
            hint = f"These exist: {', '.join(known)}"
            raise SlipwayError(f"no server with a BMC has the name {unknown[0]}", hint=hint)
        return [known[name] for name in dict.fromkeys(self.names or known)]


def _format_question(reset: Sequence[Server], erased: Sequence[Server]) -> str:
    cut, lost = (", ".join(each.target.name for each in some) for some in (reset, erased))
    sentences = (
        cut and f"This cuts the power of {cut}.",
        lost and f"This erases {format_node_count(len(erased))}, with all guests: {lost}.",
        "Install, and erase the disks that the answer files select?",
    )
    return " ".join(filter(None, sentences))


def _identify(server: Server) -> str:
    known = server.identity
    return (known.serial or known.uuid or known.macs[0]) if known else "-"


def choose_step(server: Server, machine: Machine | None, *, reset: bool) -> str:
    """Return what to do with a server, or why nothing can be done. Pure."""
    state = machine.state if machine else ""
    if not server.power:
        return server.error
    if state == "ready":
        return READY
    if state == "held":
        return "it is on hold"
    if machine and machine.has_node and state == "installing":
        return FOLLOW if server.power == "on" else "it is off; press Install again in the web UI"
    if machine and machine.keeps_node:
        if state == "failed" or machine.reason:
            reason = machine.reason or "its node has failed"
            return f"{reason}. To erase it, press Install again in the web UI"
        return FOLLOW if server.power == "on" else "it is installed, but off"
    if server.power == "off" or reset:
        return INSTALL if server.power == "off" else RESET
    return (
        FOLLOW
        if state == "installing"
        else f"it is on, and may be in use; to install it, add: --reset {server.target.name}"
    )


def _follow(
    rack: Rack, servers: Sequence[Server], silence: float, stop: threading.Event
) -> dict[Server, str]:
    """Print each change, and return the reasons of the servers that have failed."""
    shown, failures = dict.fromkeys(servers, ""), {}
    last_activity = dict.fromkeys(servers, time.time())
    while shown and not stop.wait(TICK_SECONDS):
        # A boot that has ended is read before its record, which is then at least as new.
        booting = {each: each.is_booting for each in shown}
        found = rack.read_machines()
        for server, before in list(shown.items()):
            machine = found[server]
            last_activity[server] = (
                time.time()
                if booting[server]
                else max(last_activity[server], machine.changed_at if machine else 0)
            )
            failure = _find_failure(server, machine, booting[server])
            if not failure and time.time() - last_activity[server] > silence:
                failure = f"it has not reported for {silence:g} seconds"
            line = shown[server] = (
                f"failed: {failure}" if failure else _describe(server, machine, booting[server])
            )
            if line != before:
                print(f"{server.target.name}: {line}", flush=True)
            if failure:
                failures[server] = failure
            if failure or (machine and machine.state == "ready"):
                del shown[server]
    return failures | dict.fromkeys(shown, "the netboot server was stopped; the server stays on")


def _find_failure(server: Server, machine: Machine | None, is_booting: bool) -> str:
    if server.is_starting:
        return ""
    if machine and machine.state in ("failed", "held"):
        return server.failure or machine.reason or "it is on hold"
    if machine and machine.state == "installed":
        return machine.reason
    if is_booting or not server.failure or (machine and machine.state not in ("seen", "approved")):
        return ""
    return f"{server.failure}. {machine.reason}" if machine and machine.reason else server.failure


def _describe(server: Server, machine: Machine | None, is_booting: bool) -> str:
    if machine is None or (is_booting and machine.state != "ready"):
        reason = f": {machine.reason}" if machine and machine.reason else ""
        return "waiting for its turn" if server.is_starting else f"booting{reason}"
    # The agent also lists the steps that are still to come.
    step = (
        f": {machine.step.partition('; ')[0]}" if machine.step and machine.state != "ready" else ""
    )
    return f"{machine.state} as {machine.name}{step}"
