"""Replication between nodes in namespaces: syncoid, SSH and the guard are real, ZFS is not."""

from __future__ import annotations

import shutil
from pathlib import Path

from image.tryout.wait import wait_until
from tests.cluster.members import MOVED_SECONDS, define, domain, wait_for_owner
from tests.cluster.node import Node
from tests.places import DATA

# What nodes with ZFS have, and these lack.
SYNCOID = ("usr/sbin/syncoid", "usr/share/perl5/Capture/Tiny.pm")
DISK = """<disk type='block' device='disk'><source dev='/dev/zvol/tank/{}'/>
<target dev='vda' bus='virtio'/></disk>"""


def replicated_machine(name: str, source: Node, target: Node) -> None:
    """A machine that is off, with a job."""
    for node in (source, target):
        _give_zfs(node)
    disk(name, source).parent.mkdir(parents=True)
    disk(name, source).touch()
    define(source, domain(name, DISK.format(name)))
    wait_for_owner(source, name, source.name)
    source.run(["slipway", "replicate", "create", name, target.name, "--every", "1h"])


def disk(name: str, node: Node) -> Path:
    """The file that stands for the machine's disk, or for its replica."""
    return node.root / f"etc/zfs/node1/tank/{name}/data"


def replicate(name: str, source: Node) -> None:
    """Replicate, as soon as the members have each other's keys."""

    def done() -> bool | None:
        return source.run(["slipway", "replicate", "run", name], check=False).status == 0 or None

    wait_until(done, MOVED_SECONDS, f"a replica of {name}", where=source.name, interval=5)


def _give_zfs(node: Node) -> None:
    for name in ("zfs", "zpool"):
        Path(shutil.copy(DATA / "programs" / name, node.root / "usr/sbin")).chmod(0o755)
    for path in SYNCOID:
        (node.root / path).parent.mkdir(exist_ok=True)
        shutil.copy(Path("/", path), node.root / path)
    node.run(["ssh-keygen", "-A"])
    node.run(["systemctl", "enable", "--now", "ssh.service"])
