"""A home cluster: three nodes with a pool of ZFS and a watchdog, and a server of NFS and SMB."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from image.tryout.answers import PASSWORD
from image.tryout.cluster import SETTLE_TIMEOUT, make_cluster_ready_predicate
from image.tryout.fleet import JOIN_TIMEOUT, EmulatedMember
from image.tryout.install import WEB_PORT
from tests.cluster.cockpit import Cockpit, browsing
from tests.lab import storage_servers as servers
from tests.lab.guests import Guests

# Seconds of the machines' own time: a definition at every member; a guest that moved or started.
KNOWN_LIMIT = 450.0
MOVED_LIMIT = 600.0
COMMAND_LIMIT = 600.0
DISKS = {
    "zfs": "pool=tank,size=0.0625",
    "nfs": "pool=nas,size=0.0625,format=qcow2",
    "smb": "pool=share,size=0.0625,format=qcow2",
}
NETWORK = "bridge=vmbr1"


@dataclass
class Home:
    """The members by name; nas: the folder of the NFS server.

    What was measured is kept in `folder`, as seconds.json, in the machines' own time.
    """

    members: dict[str, EmulatedMember]
    nas: Path
    folder: Path
    seconds: dict[str, float] = field(default_factory=dict)

    def slipway(self, node: str, *words: str) -> str:
        return self.members[node].ssh.run(["slipway", *words], limit=COMMAND_LIMIT).stdout

    def read_json(self, node: str, *words: str) -> Any:
        return json.loads(self.slipway(node, *words, "--json"))

    def guests(self, node: str) -> Guests:
        return Guests(self.members[node].ssh)

    def running(self, node: str) -> list[str]:
        return self.guests(node).virsh("list", "--name", "--state-running").split()

    def place(self, seen_from: str, name: str) -> str | None:
        """Where a guest under HA runs."""
        rows = self.read_json(seen_from, "ha", "list")["guests"]
        row = next(each for each in rows if each["name"] == name)
        return str(row["node"]) if row["state"] == "started" else None

    def wait_for_place(self, seen_from: str, name: str, node: str) -> float:
        """Wait until a guest under HA runs there; gives the seconds that it took."""
        begin, what = self.clock(), f"{name} to run on {node}"
        # Asking libvirt costs an emulated node far less than a command of ours does.
        self.members[node].until(lambda: name in self.running(node) or None, MOVED_LIMIT, what)
        seconds = self.clock() - begin
        seen = self.members[seen_from]
        seen.until(lambda: self.place(seen_from, name) == node or None, MOVED_LIMIT, what)
        return seconds

    def wait_for_shell(self, name: str) -> None:
        """Wait until a guest that started on any node, and may have moved since, has a shell."""

        def there() -> bool | None:
            return any(self.guests(node).is_up(name) for node in self.members) or None

        self.members["node1"].until(there, MOVED_LIMIT, f"the shell of {name}")

    def wait_for_all(self, seen_from: str) -> None:
        """Wait until all members are online, with HA."""
        what = "all members to be online"
        self.members[seen_from].wait_for(
            make_cluster_ready_predicate(len(self.members)), JOIN_TIMEOUT, what
        )

    def known(self, node: str, *names: str) -> None:
        """Wait until all members have the definitions of these machines and no others."""

        def current() -> bool | None:
            rows = self.read_json(node, "guest", "list", "--cluster")["guests"]
            return {row["name"] for row in rows} == set(names) or None

        seen = self.members[node]
        seen.until(current, KNOWN_LIMIT, f"{names} to be known")
        seen.wait_for(lambda state: not state["guests"]["stale"], KNOWN_LIMIT, "current copies")

    @contextmanager
    def page(self, node: str) -> Iterator[Cockpit]:
        """The cluster's page at a node, signed in as root."""
        port = self.members[node].machine.spec.forwarded(WEB_PORT)
        with browsing("localhost", self.folder, port) as opened:
            opened.sign_in(password=PASSWORD)
            yield opened

    @property
    def slowness(self) -> int:
        return self.members["node1"].installed.spec.slowness

    def inside(self, seconds: float) -> float:
        """Seconds around the machines, as seconds of their own time."""
        return seconds / self.slowness

    def clock(self) -> float:
        """Seconds of the machines' time, from any moment on."""
        return self.inside(time.monotonic())

    def moment(self, node: str) -> float:
        """Now, by a node's clock, in seconds since 1970."""
        return float(self.members[node].ssh.output("date", "+%s.%N"))

    def measured(self, what: str, seconds: float) -> None:
        self.seconds[what] = round(seconds, 1)
        path = self.folder / "seconds.json"
        path.write_text(json.dumps(self.seconds, indent=2) + "\n")

    def add_storages(self, node: str) -> None:
        """Add the NFS export as `nas`, and the SMB share as `share`."""
        nfs = ("--server", servers.ADDRESS, "--export", servers.EXPORT, "--version", "4.2")
        smb = ["slipway", "storage", "create", "smb", "share", "--server", servers.ADDRESS]
        smb += ["--share", servers.SHARE, "--username", servers.ACCOUNT, "--secret-file", "-"]
        self.slipway(node, "storage", "create", "nfs", "nas", *nfs)
        self.members[node].ssh.run(smb, input=servers.PASSWORD, limit=COMMAND_LIMIT)

    def replicate(self, node: str, name: str) -> None:
        """Replicate a guest to the other nodes, and wait for the job's first run."""
        targets = [each for each in self.members if each != node]
        # No second scheduled run may copy what a test expects to be in no replica.
        self.slipway(node, "replicate", "create", name, *targets, "--every", "12h")

        def replicated() -> bool | None:
            rows = self.read_json(targets[-1], "replicate", "list")["jobs"]
            done = {row["target"] for row in rows if row["last"] and not row["error"]}
            return done == set(targets) or None

        self.members[targets[-1]].until(replicated, KNOWN_LIMIT, "replicas on both nodes")

    def remove(self, node: str, name: str) -> None:
        """Remove a guest under HA, on the node where it runs; on any when it is off."""
        self.slipway(node, "ha", "remove", name)
        self.guests(node).remove([name])

    def clear(self) -> None:
        """Remove guests and shared storages: the servers end with these tests, the nodes do not."""
        for row in self.read_json("node1", "ha", "list")["guests"]:
            self.remove(row["node"] or "node1", row["name"])
        self.known("node1")
        for node in self.members:
            for storage in ("nas", "share"):
                self.slipway(node, "storage", "delete", storage)


@contextmanager
def open_home(members: tuple[EmulatedMember, ...], initrd: Path, folder: Path) -> Iterator[Home]:
    """Start the storage servers, and wait until the members form a cluster with HA."""
    with ExitStack() as stack:
        nas = stack.enter_context(servers.nfs(folder / "nfs", members[0].installed.spec.dilation))
        stack.enter_context(servers.smb(folder / "smb"))
        for member in members:
            member.wait_for(
                make_cluster_ready_predicate(len(members)),
                SETTLE_TIMEOUT,
                "a whole cluster with HA",
            )
            Guests(member.ssh).prepare(initrd)
        home = Home({member.name: member for member in members}, nas, folder)
        yield home
        home.clear()
