"""Watches the servers through their BMCs, and boots them for their installation.

Requests to BMCs take seconds, so they run in threads. Each follows a check of the server's
identity. Nothing is stored: after a restart, the BMCs are asked again.
"""

from __future__ import annotations

import logging
import sqlite3
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial

from agent.bmc.control import Connection, connect
from agent.bmc.model import BmcError, Identity
from agent.core.errors import SlipwayError
from image.serve import boot, machines
from image.serve.boot import BootDecision
from image.serve.facts import MachineFacts
from image.serve.load_site import LoadedSite
from image.serve.machines import Machine
from image.serve.rack import records
from image.serve.rack.media import BootMedia
from image.serve.rack.records import RecordIndex
from image.serve.rack.targets import Target
from image.serve.store import StateDatabase

# This many servers are powered on together, and the next ones after a pause: each draws most of
# its power in its first seconds.
AT_ONCE, PAUSE_SECONDS = 4, 10.0
REQUEST_THREADS = 16
POLL_SECONDS, TICK_SECONDS = 60.0, 1.0
log = logging.getLogger(__name__)

Action = Callable[[Connection], object]
ListParameters = Callable[[BootDecision, Sequence[str]], Sequence[str]]


@dataclass(eq=False)
class Server:
    """A BMC, and what is known about its server.

    Attributes:
        identity: What the BMC first reported, if that satisfied the site file.
        power: "on" or "off"; empty if the BMC has not told.
        error: Why the BMC could not be asked the last time.
        failure: Why the last action or boot failed.
        is_starting: It waits for its turn to be booted.
        deadline: When it must have asked for its answer file, on the monotonic clock; or 0.
        media: The URL of the image that it is offered.
        has_media: Its drive may hold an image, also one from before a restart of this program.
    """

    target: Target
    identity: Identity | None = None
    power: str = ""
    error: str = ""
    failure: str = ""
    is_starting: bool = False
    deadline: float = 0
    media: str = ""
    has_media: bool = False
    next_poll: float = 0
    lock: threading.Lock = field(default_factory=threading.Lock)

    @property
    def is_booting(self) -> bool:
        return self.is_starting or bool(self.deadline)


class Rack:
    """All servers with a BMC. `version` changes with whatever the web UI shows of them."""

    def __init__(
        self, targets: Sequence[Target], loaded: LoadedSite, store: StateDatabase, media: BootMedia
    ) -> None:
        self.servers, self.version = [
            Server(x, has_media=x.settings.boot == "media") for x in targets
        ], 0
        self._loaded, self._store, self._media = loaded, store, media
        self._rejected: set[str] = set()
        self._stop = threading.Event()
        self._requests, self._boots = ThreadPoolExecutor(REQUEST_THREADS), ThreadPoolExecutor(
            AT_ONCE
        )
        self._list_parameters: ListParameters = lambda *_: ()

    @contextmanager
    def running(self, list_parameters: ListParameters) -> Iterator[None]:
        """Watch the servers during the block, and eject their media afterwards."""
        self._list_parameters = list_parameters
        thread = threading.Thread(target=self._watch, name="rack")
        thread.start()
        try:
            yield
        finally:
            self._stop.set()
            thread.join()
            self._boots.shutdown(cancel_futures=True)
            inserted = [x for x in self.servers if x.has_media]
            for server in inserted:
                self._end_boot(server)
            wait([self.poll(each) for each in inserted])
            self._requests.shutdown(cancel_futures=True)

    def read_machines(self) -> dict[Server, Machine | None]:
        """Return each server's record."""
        index = self._store.change(RecordIndex).result()
        return {each: index.find(each.target, each.identity) for each in self.servers}

    def poll(self, server: Server) -> Future[None]:
        """Read a server's power state."""
        server.next_poll = float("inf")
        return self._requests.submit(self._run, server, None)

    def act(self, server: Server, action: Action) -> Future[None]:
        """Do something with a server. An error becomes its `failure`."""
        server.failure = ""
        return self._requests.submit(self._run, server, action)

    def boot(self, server: Server, *, may_reset: bool) -> None:
        """Boot a server into the installer, when it is its turn."""
        if not server.is_starting:
            server.is_starting, server.deadline, server.failure = True, 0, ""
            self.version += 1
            self._boots.submit(self._take_turn, server, may_reset)

    def find_fence_settings(self, facts: MachineFacts) -> Mapping[str, str] | None:
        """Return the table with which a machine's cluster reaches its BMC."""
        reported = Identity(uuid=facts.uuid, serial=facts.serial, macs=facts.own_macs)
        for server in self.servers:
            target, identity = server.target, server.identity
            if (
                identity
                and target.settings.fencing
                and records.is_server(target, identity, reported)
            ):
                return target.bmc.model_dump(mode="json", exclude_none=True) | {
                    "compare": "both" if identity.is_same(reported) else "serial"
                }
        return None

    def _run(self, server: Server, action: Action | None) -> None:
        before = (server.identity, server.power, server.error)
        try:
            with server.lock, self._connect(server) as connection:
                if action:
                    action(connection)
                self._eject_old_media(server, connection)
                server.power, server.error = "on" if connection.driver.is_on() else "off", ""
        # One BMC's odd response must not end the watch over it unnoticed.
        except Exception as error:
            if not isinstance(error, SlipwayError):
                log.exception("%s: a defect of the server", server.target.name)
            server.power, server.error = "", _describe(error)
            if action and not server.failure:
                server.failure = server.error
            if server.error != before[2]:
                log.warning("%s: %s", server.target.name, server.error)
        server.next_poll = time.monotonic() + POLL_SECONDS
        self.version += bool(action) or before != (server.identity, server.power, server.error)

    @contextmanager
    def _connect(self, server: Server) -> Iterator[Connection]:
        target = server.target
        with connect(
            target.bmc, self._rejected, is_uefi=target.settings.firmware == "uefi"
        ) as opened:
            found = opened.identity
            if server.identity is None or not (found.uuid or found.serial):
                found = found.model_copy(update={"macs": opened.driver.list_macs()})
            connection = Connection(target.bmc, opened.driver, found)
            if server.identity is None:
                server.identity = self._verify(target, found)
            connection.require(server.identity)
            yield connection

    def _verify(self, target: Target, found: Identity) -> Identity:
        target.check(found)
        for other in self.servers:
            if other.identity and (found.uuid or found.serial) and found.is_same(other.identity):
                raise BmcError(f"it controls the same server as {other.target.name}")
        macs = dict.fromkeys(filter(None, (target.mac, *found.macs)))
        return found.model_copy(update={"macs": tuple(macs)})

    def _eject_old_media(self, server: Server, connection: Connection) -> None:
        if server.has_media and not server.media:
            connection.driver.eject_media(self._media.prefix)
            server.has_media = False

    def _take_turn(self, server: Server, may_reset: bool) -> None:
        self._run(server, partial(self._start, server, may_reset))
        if not server.deadline:
            self._end_boot(server)
        server.is_starting = False
        self.version += 1
        if server.deadline:
            self._stop.wait(PAUSE_SECONDS)

    def _start(self, server: Server, may_reset: bool, connection: Connection) -> None:
        if not may_reset and connection.driver.is_on():
            raise BmcError("the server is on, and was not reset")
        machine = self.read_machines()[server]
        if machine and (machine.keeps_node or machine.state == "held"):
            raise BmcError(f"the server has become {machine.state}, and was left alone")
        device = server.target.settings.boot
        if machine:
            machine = self._store.change(
                partial(records.allow_installation, number=machine.id)
            ).result()
        if device == "media":
            self._media.withdraw(server.media)
            parameters = self._store.change(partial(self._prepare_media, server, machine)).result()
            server.media, server.has_media = self._media.offer(parameters), True
            connection.driver.insert_media(server.media)
        # An iLO accepts a boot device only outside of the self-test.
        connection.set_power(False)
        connection.driver.set_boot_device(device)
        connection.set_power(True)
        server.deadline = time.monotonic() + self._loaded.site.server.boot_timeout
        log.info("%s: powered on to boot from the %s", server.target.name, device)

    def _prepare_media(
        self, server: Server, machine: Machine | None, db: sqlite3.Connection
    ) -> Sequence[str]:
        """Do what the request of a boot loader does, and return the kernel's parameters."""
        identity = server.identity or Identity()
        if not (macs := (*identity.macs, *(machine.macs if machine else ()))):
            raise BmcError("the BMC reports no MAC address; add match.mac to the server's table")
        # The record gets its serial number and UUID from the installer, whose values count.
        machine = machine or machines.find_or_add(db, MachineFacts(macs[:1]), "its BMC")
        machine = records.allow_installation(db, machine.id)
        facts = MachineFacts(macs, identity.serial, identity.uuid)
        further = server.target.settings.kernel_parameters or tuple(
            records.list_network_parameters(db, self._loaded, machine, facts)
        )
        return self._list_parameters(boot.decide_installation(db, machine), further)

    def _end_boot(self, server: Server, *_: object) -> None:
        """The next poll, which is due at once, ejects the media."""
        self._media.withdraw(server.media)
        server.media, server.deadline, server.next_poll = "", 0, 0
        self.version += 1

    def _watch(self) -> None:
        while self.servers and not self._stop.is_set():
            try:
                self._follow_boots()
            except SlipwayError as error:
                log.warning("%s", error)
            for server in self.servers:
                if server.next_poll <= time.monotonic() and not server.is_starting:
                    self.poll(server)
            self._stop.wait(TICK_SECONDS)

    def _follow_boots(self) -> None:
        booting = [each for each in self.servers if each.deadline and not each.is_starting]
        found = self.read_machines() if booting else {}
        for server in booting:
            machine = found[server]
            if machine and machine.state not in ("seen", "approved"):
                self._end_boot(server)
            elif 0 < server.deadline < time.monotonic():
                server.deadline = float("inf")
                self.act(server, partial(self._explain_silence, server)).add_done_callback(
                    partial(self._end_boot, server)
                )
            # A machine with a reason may be another one with the same NIC, which needs a person.
            elif machine and machine.state == "seen" and not machine.reason:
                self._store.change(partial(records.allow_installation, number=machine.id))

    def _explain_silence(self, server: Server, connection: Connection) -> None:
        seconds = self._loaded.site.server.boot_timeout
        state = f"the server is {'on' if connection.driver.is_on() else 'off'}"
        reasons = "; ".join((state, *connection.driver.list_faults()))
        server.failure = (
            f"it has not asked for its answer file in {seconds} seconds. Its BMC says: {reasons}"
        )


def _describe(error: Exception) -> str:
    if not isinstance(error, SlipwayError):
        return "a defect of the netboot server; its log tells more"
    return ". ".join(filter(None, (error.message, error.hint)))
