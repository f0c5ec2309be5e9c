"""A btrfs on two of three disks, which are loop devices."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from agent.core.process import Argument, run
from tests.accidents.node import Node
from tests.unit.agent.own_node import stand_in

DISK_BYTES = 160 << 20
TABLE = "label: gpt\nstart=2048, size=320000\n"
# Loop devices stand for disks. Here may be no udev, and a kernel that does not know GPT.
STAND_INS = {
    "lsblk": """
said=$(/usr/bin/lsblk "$@") || exit
printf '%s\\n' "$said" | sed 's/"type": *"loop"/"type": "disk"/'
""",
    "sfdisk": """
case $* in *--json*) exec /usr/sbin/sfdisk "$@" ;; esac
for disk; do :; done
/usr/sbin/sfdisk --no-reread --no-tell-kernel "$@" && partx --update "$disk"
""",
    "udevadm": "",
}


@contextmanager
def mirror(folder: Path) -> Iterator[tuple[str, ...]]:
    """A btrfs in the folder; gives the three disks. Skips the test where none can be mounted."""
    for name, text in STAND_INS.items():
        stand_in(name, text)
    with ExitStack() as stack:
        disks = []
        for number in range(3):
            image = folder.with_name(f"{folder.name}{number}.img")
            image.touch()
            os.truncate(image, DISK_BYTES)
            disks.append(_possible("losetup", "--find", "--show", image))
            stack.callback(run, ["losetup", "--detach", disks[-1]])
            stack.callback(run, ["partx", "--delete", disks[-1]], check=False)
        for disk in disks[:2]:
            run(["sfdisk", "--quiet", disk], input=TABLE)
        partitions = [f"{disk}p1" for disk in disks[:2]]
        run(["mkfs.btrfs", "--quiet", "--data", "raid1", "--metadata", "raid1", *partitions])
        _possible("mount", "--options", f"device={partitions[1]}", partitions[0], folder)
        stack.callback(run, ["umount", folder])
        yield tuple(disks)


def mount_without(lost: str, left: str, folder: Path) -> None:
    """Mount the mirror again from one of its two partitions."""
    run(["umount", folder])
    run(["btrfs", "device", "scan", "--forget", lost])
    run(["mount", "--options", "degraded", left, folder])


def _possible(*argv: Argument) -> str:
    done = run(argv, check=False)
    if done.status != 0:
        pytest.skip(f"this machine cannot mount a btrfs on loop devices: {done.stderr}")
    return done.stdout.strip()


class Disks:
    """What lies on the mirror is checked by others."""

    def __init__(self, node: Node, disks: Sequence[str]) -> None:
        self.node, self.disks = node, disks

    def steps(self) -> Sequence[Callable[[], object]]:
        return (self.replace,)

    def replace(self) -> None:
        """Any disk takes the place of any other."""
        old, new = self.node.chance.sample(self.disks, 2)
        self.node.slipway("disk", "replace", old, new, *self.node.chance.choice([(), ("--wipe",)]))

    def check(self) -> None:
        """Others do."""
