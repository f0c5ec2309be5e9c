"""Members share their time: real chrony daemons in network namespaces, with wrong clocks.

No daemon can set this host's clock. Each runs with -x and without CAP_SYS_TIME, and libfaketime
gives it its wrong time.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from agent.cluster.clock import peers
from agent.cluster.clock.sntp import read_clock
from agent.core.errors import TransientError
from agent.core.process import run
from agent.core.template import render
from agent.node.chrony import Chrony
from image.tryout.dilation import LIBFAKETIME
from image.tryout.wait import wait_until

pytestmark = pytest.mark.lab

HOURS = 8 * 3600
MEMBERS = ("192.0.2.1", "192.0.2.2", "192.0.2.3")
SERVER = "192.0.2.9"
LIMIT = 60
# Four polls a second instead of one a minute.
QUICK = "minpoll -2 maxpoll -2"


class QuickChrony(Chrony):
    """With -x, chrony drops a correction that it would step, and applies any other at once. It
    replaces a lost source at an uncertainty of 1 ms here, instead of 1 s after hours.
    """

    def send(self, *commands: str, check: bool = True) -> None:
        kept = (x for x in commands if not x.startswith("makestep"))
        super().send(*(x.replace("orphan", "orphan distance 0.001") for x in kept), check=check)


class Host:
    """A network namespace with one address and a chrony daemon."""

    def __init__(self, address: str, switch: str, folder: Path, stack: ExitStack) -> None:
        self.address, self.folder, self.name = address, folder, f"{switch}-{address}"
        self.chrony = QuickChrony(folder / "chronyd.sock")
        self.sources = folder / "members.sources"
        self.daemon: subprocess.Popen[bytes] | None = None
        folder.mkdir(mode=0o700)
        add_namespace(self.name, stack)
        stack.callback(self.stop)
        port = f"port{address.rpartition('.')[2]}"
        ip(switch, f"link add {port} up master switch type veth peer name eth0 netns {self.name}")
        ip(self.name, f"address add {address}/24 dev eth0", "link set eth0 up", "link set lo up")
        if address in MEMBERS:
            peers.write_sources(set(MEMBERS) - {address}, self.sources)
            self.sources.write_text(self.sources.read_text().replace("maxpoll 6", QUICK))

    def boot(self, error: int, *settings: str) -> None:
        """Start chrony as a node has it, with a clock that is this many seconds fast."""
        self.stop()
        node = render("node/etc/chrony/chrony.conf", servers=()).splitlines()
        lines = [
            *(
                line
                for line in node
                if "/" not in line and not line.startswith(("rtcsync", "makestep"))
            ),
            *(f"sourcedir {self.folder}", f"pidfile {self.folder}/pid", "cmdport 0"),
            *(f"bindcmdaddress {self.chrony.socket}", f"server {SERVER} {QUICK}", *settings),
        ]
        (self.folder / "chrony.conf").write_text("\n".join(lines) + "\n")
        argv = [
            *("nsenter", f"--net=/run/netns/{self.name}"),
            *("setpriv", "--bounding-set", "-sys_time", "--pdeathsig", "KILL"),
            *("env", f"LD_PRELOAD={LIBFAKETIME}", f"FAKETIME={error:+d}"),
            *("chronyd", "-x", "-d", "-u", "root", "-f", f"{self.folder}/chrony.conf"),
        ]
        self.daemon = subprocess.Popen(argv)
        wait_until(lambda: self.chrony.socket.exists() or None, LIMIT, "chrony", where=self.address)

    def stop(self) -> None:
        if self.daemon:
            self.daemon.terminate()
            self.daemon.wait()

    def call(self, function, *arguments):
        """Call a function in a thread that is in the namespace."""

        def enter():
            with open(f"/run/netns/{self.name}") as namespace:
                os.setns(namespace, os.CLONE_NEWNET)
            return function(*arguments)

        with ThreadPoolExecutor(1) as pool:
            return pool.submit(enter).result()

    def share_time(self) -> bool:
        """One run of slipway-clock.service; returns whether it succeeded."""
        try:
            self.call(peers.sync_clock_and_serve_ntp, self.chrony, self.sources)
        except TransientError:
            return False
        return True

    def error(self) -> float:
        return self.call(read_clock, peers.LOOPBACK).offset

    def stratum(self) -> int:
        tracking = run(["chronyc", "-h", self.chrony.socket, "-c", "tracking"]).stdout
        return int(tracking.split(",")[2])


def ip(namespace: str, *commands: str) -> None:
    run(["ip", "-netns", namespace, "-batch", "-"], input="\n".join(commands) + "\n")


def add_namespace(name: str, stack: ExitStack) -> None:
    run(["ip", "netns", "add", name])
    stack.callback(run, ["ip", "netns", "delete", name])


@pytest.fixture
def hosts(tmp_path_factory, monkeypatch) -> Iterator[list[Host]]:
    """Three members, and last the place of a time server."""
    monkeypatch.setattr(peers, "SOURCE_SECONDS", 1)
    switch, folder = f"time{os.getpid()}", tmp_path_factory.mktemp("time")
    with ExitStack() as stack:
        add_namespace(switch, stack)
        ip(switch, "link add switch up type bridge")
        yield [Host(x, switch, folder / x, stack) for x in (*MEMBERS, SERVER)]


def settle(members: list[Host]) -> None:
    """Repeat the service on each member until it succeeds, as systemd does."""
    waiting = list(members)

    def attempt() -> bool | None:
        waiting[:] = [member for member in waiting if not member.share_time()]
        return not waiting or None

    wait_until(attempt, LIMIT, "verified clocks", where="members")


def wait_for_strata(members: list[Host], *strata: int) -> None:
    def reached() -> bool | None:
        return tuple(member.stratum() for member in members) == strata or None

    wait_until(reached, LIMIT, f"the strata {strata}", where="members")


def test_a_wrong_clock_with_the_lowest_address_follows_the_majority(hosts) -> None:
    """Orphan mode alone would make it everybody's source: at a cold start, and after a reboot."""
    first, second, third = members = hosts[:3]
    first.boot(HOURS)
    second.boot(0)
    assert not any(member.share_time() for member in (first, second, first))
    third.boot(3)
    settle(members)
    wait_for_strata(members, 10, 11, 11)
    assert [member.error() for member in members] == pytest.approx([1.5] * 3, abs=2.5)
    first.boot(-400 * 86400)
    settle([first])
    wait_for_strata(members, 10, 11, 11)
    assert [member.error() for member in members] == pytest.approx([1.5] * 3, abs=3)
    assert first.error() == pytest.approx(second.error(), abs=peers.TOLERANCE_SECONDS)
    assert hosts[3].call(read_clock, first.address) is None


def test_a_time_server_that_appears_later_corrects_all_members(hosts) -> None:
    *members, server = hosts
    for member in members:
        member.boot(HOURS)
    settle(members)
    wait_for_strata(members, 10, 11, 11)
    server.boot(0, "local stratum 1", "allow")
    wait_for_strata(members, 2, 2, 2)
    assert [member.error() for member in members] == pytest.approx([0] * 3, abs=0.5)
