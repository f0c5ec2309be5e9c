"""A node of the laboratory that carries guests."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from image.tryout.install import LOGIN_TIMEOUT, InstalledNode, wait_until_ready
from image.tryout.machine import QemuVm
from image.tryout.wait import wait_until
from tests.lab.guests import Guests
from tests.lab.login import Login


@dataclass(kw_only=True)
class Host:
    """A node for guests. web_address: Cockpit's; layout: of its disks; limits: whether memory and
    processors of containers can be limited; what a step takes, in the node's own time, is in
    logs/seconds.json.
    """

    ssh: Login
    web_address: str
    layout: str
    logs: Path
    limits: bool = True
    seconds: dict[str, float] = field(default_factory=dict)

    @property
    def guests(self) -> Guests:
        return Guests(self.ssh)

    @property
    def on_zfs(self) -> bool:
        return self.layout.startswith("zfs")

    def run(self, *argv: str, limit: float = 120) -> str:
        """What a program prints on the node, without blanks at its ends."""
        return self.ssh.run(argv, limit=limit).stdout.strip()

    def until[T](
        self,
        attempt: Callable[[], T | None],
        limit: float,
        what: str,
        *,
        where: str,
        interval: float = 0.5,
    ) -> T:
        """Wait for something on the node; limit: seconds of its time. See image.tryout.wait."""
        return wait_until(attempt, limit * self.ssh.patience, what, where=where, interval=interval)

    @contextmanager
    def timed(self, step: str) -> Iterator[None]:
        begin = time.monotonic()
        yield
        self.seconds[step] = round((time.monotonic() - begin) / self.ssh.patience, 1)
        (self.logs / "seconds.json").write_text(json.dumps(self.seconds, indent=2) + "\n")


@dataclass(kw_only=True)
class InstalledHost(Host):
    """A machine that was installed, and is ready. starts: from its disks, see `cut_power`."""

    node: InstalledNode
    machine: QemuVm
    starts: int = 1

    def switch_off(self) -> None:
        """Pull the cord, if the machine is on."""
        with self.machine:
            pass

    def cut_power(self) -> None:
        """Start again from what had reached the disks, and wait until the node is ready."""
        self.switch_off()
        self.starts += 1
        self.machine = self.node.boot(self.logs / f"boot-{self.starts}")
        wait_until_ready(self.machine)
        self.node.ssh.wait_until_up(LOGIN_TIMEOUT)
