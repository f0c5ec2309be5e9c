"""Nodes in namespaces with disks for Ceph, and a VM that numbers its writes to the pool."""

from __future__ import annotations

import shutil
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node import ceph as node_ceph
from agent.storage.ceph.model import GUEST_STORAGE, MONITOR_HOSTS, POOL
from agent.storage.model import secret_id
from image.tryout.wait import wait_until
from tests.cluster.busy import UNITS
from tests.cluster.guests import start_bridge
from tests.cluster.laboratory import Laboratory, laboratory
from tests.cluster.members import define, read_json, start_hosts
from tests.cluster.network import LINKS
from tests.cluster.node import Node
from tests.lab import writers
from tests.lab.background import repeated

SECONDS = 600.0
DISK_SIZE = "5G"
# Nodes in namespaces have no udev. This stands in for it, for the loop devices in /root/disks.
UDEVADM = """#!/bin/sh
[ "$1" = wait ] || exit 0
mkdir -p /dev/disk/by-partuuid
create() {
    [ -e "/dev/$1" ] || mknod "/dev/$1" b $(tr : ' ' <"/sys/class/block/$1/dev")
}
for disk in $(cat /root/disks); do
    create "$disk"
    for number in 1 2; do
        uuid=$(sfdisk --part-uuid "/dev/$disk" $number 2>/dev/null | tr A-Z a-z)
        [ -n "$uuid" ] || continue
        part=${disk}p$number
        [ -e "/sys/class/block/$part" ] || partx --add --nr $number "/dev/$disk"
        rm -f "/dev/$part"
        create "$part"
        chown ceph:ceph "/dev/$part"
        ln -sfn "/dev/$part" "/dev/disk/by-partuuid/$uuid"
    done
done
"""
LSBLK = """#!/bin/sh
found=$(/usr/bin/lsblk "$@") || exit
printf '%s\\n' "$found" | sed 's/"type": "loop"/"type": "disk"/'
"""
DISKS_UNIT = """[Unit]
Before=basic.target
DefaultDependencies=no
[Service]
Type=oneshot
ExecStart=/usr/sbin/udevadm wait
"""
HOSTS = "".join(f"<host name='{name}'/>" for name in MONITOR_HOSTS)
# The VM ignores errors, so it is paused before it can report a write that has failed.
DISK = f"""<disk type='network' device='disk'>
<driver name='qemu' type='raw' cache='none' error_policy='stop' rerror_policy='stop'/>
<source protocol='rbd' name='{POOL}/{{name}}'>{HOSTS}<auth username='{GUEST_STORAGE.username}'>
<secret type='ceph' uuid='{secret_id(node_ceph.STORAGE)}'/></auth></source>
<target dev='vda' bus='virtio'/></disk>"""


@dataclass
class Rack:
    """A laboratory whose nodes have Ceph's layer. `disks` has each node's loop devices."""

    lab: Laboratory
    stack: ExitStack
    released: Path | None = None
    disks: dict[int, list[str]] = field(default_factory=dict)

    def __getitem__(self, number: int) -> Node:
        return self.lab.nodes[number]

    def install(self, number: int, *, ceph: bool = True) -> Node:
        """Install a node, which keeps the disks that it had. It is not booted."""
        lower = self.lab.lower
        self.lab.lower = [each for each in lower if ceph or each.name != "ceph"]
        node = self.lab.blank(number)
        self.lab.lower = lower
        for name, text in (("udevadm", UDEVADM), ("lsblk", LSBLK)):
            (node.root / "usr/sbin" / name).write_text(text)
            (node.root / "usr/sbin" / name).chmod(0o755)
        units = node.root / "etc/systemd/system"
        (units / "disks.service").write_text(DISKS_UNIT)
        (units / "sysinit.target.wants").mkdir(exist_ok=True)
        (units / "sysinit.target.wants/disks.service").symlink_to("../disks.service")
        self._list_disks(node)
        return node

    def boot(self, number: int, *, ceph: bool = True) -> Node:
        """Install a node, and start it with libvirt."""
        node = self.install(number, ceph=ceph)
        node.boot()
        # Ceph's layer has a package database, which names today's version of Slipway.
        if self.released:
            run(["cp", *self.released.parent.glob("*.deb"), node.root / "root"])
            node.run(["sh", "-c", "dpkg --install /root/*.deb"])
        start_hosts([node])
        start_bridge(node)
        node.run(["mknod", "/dev/net/tun", "c", "10", "200"])
        node.run(["systemctl", "enable", "--now", *UNITS])
        return node

    def plug_disk(self, node: Node) -> str:
        """Give a running node a blank disk, and return its device."""
        own = self.disks.setdefault(node.number, [])
        image = self.lab.folder / f"disk-{node.number}-{time.monotonic_ns()}.img"
        run(["truncate", f"--size={DISK_SIZE}", image])
        own.append(run(["losetup", "--find", "--show", "--partscan", image]).stdout.strip())
        self.stack.callback(run, ["losetup", "--detach", own[-1]])
        self._list_disks(node)
        node.run(["/usr/sbin/udevadm", "wait"])
        return own[-1]

    def plug_installed_disk(self, node: Node, **settings: str) -> None:
        """Give a node a disk, as the installer leaves it."""
        device = self.plug_disk(node)
        table = f"label: gpt\ntype={node_ceph.PARTITION_TYPE}, name={node_ceph.PARTITION_NAME}\n"
        run(["sfdisk", "--quiet", device], input=table)
        node.run(["/usr/sbin/udevadm", "wait"])
        uuid = run(["sfdisk", "--part-uuid", device, "1"]).stdout.strip()
        config = node_ceph.CephConfig(disks=[uuid], **settings)
        (node.root / node_ceph.PATH.relative_to("/")).write_text(node_ceph.render_config(config))

    def pull_disk(self, node: Node, osd: str) -> None:
        """Take a node's first disk away while its OSD runs."""
        device = self.disks[node.number].pop(0)
        self._list_disks(node)
        node.run(["find", "/dev/disk/by-partuuid", "-lname", f"{device}p1", "-delete"])
        node.run(["rm", device, f"{device}p1"])
        node.run(["systemctl", "kill", "--signal=KILL", f"ceph-{osd.replace('.', '@')}"])

    def cut_power(self, node: Node) -> None:
        """The cables go first, so that the other nodes get no notice."""
        self.lab.switch.cut(node.number, connected=False)
        node.power_off()

    def restore_power(self, node: Node) -> None:
        self.lab.switch.cut(node.number, connected=True)
        node.boot()

    def destroy(self, node: Node) -> None:
        """Only its disks for Ceph remain. Dead sockets would keep its NICs for minutes."""
        for link in range(LINKS):
            run(["ip", "-n", node.namespace, "link", "delete", f"eth{link}"])
        del self.lab.nodes[node.number]
        node.remove()

    def _list_disks(self, node: Node) -> None:
        names = (Path(each).name for each in self.disks.get(node.number, ()))
        (node.root / "root/disks").write_text(" ".join(names))


@contextmanager
def open_rack(name: str, released: Path | None = None) -> Iterator[Rack]:
    """The loop devices are detached after the nodes have ended."""
    with ExitStack() as stack, laboratory(name, released=released, ceph=True) as lab:
        yield Rack(lab, stack, released)


def wait_for_status(node: Node, what: str, is_reached) -> dict:
    """Wait until `slipway ceph status` fulfils a condition, and return it."""
    seen = [None]

    def look() -> dict | None:
        try:
            seen[0] = read_json(node, "ceph", "status")
        except SlipwayError:
            return None
        return seen[0] if is_reached(seen[0]) else None

    try:
        return wait_until(look, SECONDS, what, where=node.name, interval=3)
    except SlipwayError as error:
        raise AssertionError(f"{error}: {seen[0]}") from None


def wait_until_healthy(node: Node, disks: int) -> dict:
    """Wait until so many disks run, every copy is in its place, and no node is blocked."""

    def is_healthy(found: dict) -> bool:
        states = [(each["is_up"], each["is_in"]) for each in found["disks"]]
        is_quiet = not (found["problems"] or found["blocked"] or found["recovering_percent"])
        return found["state"] == "ready" and is_quiet and states == [(True, True)] * disks

    return wait_for_status(node, "a healthy pool", is_healthy)


def wait_for_problem(node: Node, name: str) -> dict:
    """Wait until Ceph's status has a problem, and return that."""
    found = wait_for_status(node, name, lambda x: any(y["name"] == name for y in x["problems"]))
    return next(each for each in found["problems"] if each["name"] == name)


def wait_for_storage(node: Node) -> None:
    def is_active() -> bool | None:
        return "cluster" in node.run(["virsh", "pool-list", "--name"]).stdout.split() or None

    wait_until(is_active, SECONDS, "the storage", where=node.name, interval=2)


def find_osd(status: dict, node: Node) -> str:
    return next(f"osd.{each['id']}" for each in status["disks"] if each["node"] == node.name)


@dataclass
class Writer:
    """A VM with its disk in the pool. See tests.lab.writers."""

    rack: Rack
    name: str
    lost_consoles: list[str] = field(default_factory=list)

    def start_on(self, node: Node) -> None:
        disk = writers.make_disk(self.rack.lab.folder / "writer.img")
        shutil.copy(disk, node.root / "root/writer")
        node.run(["rbd", "import", "--no-progress", "/root/writer", f"{POOL}/{self.name}"])
        log = writers.LOG.format(self.name)
        disk = DISK.format(name=self.name)
        define(node, writers.MACHINE.format(name=self.name, disk=disk, log=log))
        node.run(["virsh", "start", self.name])
        self.check_writes()

    def list_numbers(self) -> list[int]:
        """Return the acknowledged writes, from the consoles on all nodes."""
        texts = (*self.lost_consoles, *map(self._read_console, [*self.rack.lab.nodes.values()]))
        return sorted(int(word, 16) for text in texts for word in text.split() if word not in "+-")

    def keep_console(self, node: Node) -> None:
        """Remember the writes on a node that is about to be destroyed."""
        self.lost_consoles.append(self._read_console(node))

    def _read_console(self, node: Node) -> str:
        log = node.root / writers.LOG.format(self.name).lstrip("/")
        return log.read_text().rpartition("\n")[0] if log.exists() else ""

    def check_writes(self) -> int:
        """Wait for further writes. A number that was lost, or written by two VMs, appears twice."""
        before = len(self.list_numbers())
        what = f"writes of {self.name}"
        wait_until(lambda: len(self.list_numbers()) > before + 3 or None, SECONDS, what, where="")
        numbers = self.list_numbers()
        assert [one for one, two in pairwise(numbers) if one == two] == []
        return numbers[-1]

    @contextmanager
    def timing(self) -> Iterator[list[float]]:
        """Yield a list that afterwards holds the longest time without a write, in seconds."""
        times: dict[int, float] = {}
        longest: list[float] = []
        with repeated(lambda: times.setdefault(len(self.list_numbers()), time.monotonic()), 0.1):
            self.check_writes()
            yield longest
            self.check_writes()
        longest.append(round(max(b - a for a, b in pairwise(times.values())), 1))


def form(rack: Rack, numbers: Sequence[int], *, ha: bool = True, **settings: str) -> list[Node]:
    """Form a cluster from a kit, with one disk on each node. No command sets Ceph up."""
    nodes = [rack.boot(number) for number in numbers]
    for node in nodes:
        rack.plug_installed_disk(node, **settings)
    rack.lab.form(nodes, rack.lab.kit(numbers, ha=ha))
    for node in nodes:
        # The agent's step `ceph` does this.
        node.run(["systemctl", "start", "--no-block", "slipway-ceph.service"])
    return nodes


def refuse(node, *argv):
    done = node.run(["slipway", *argv], check=False)
    assert done.status == 1 and "Traceback" not in done.stderr, done
    return done.stderr
