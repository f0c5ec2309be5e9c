"""Marks of an installation that has not ended: it is no data, and the same answer begins it again.

The last partition of each disk has the mark for a name until the very last action, so a disk is
marked for as long as nobody can start from it. The mark is that of one machine and one answer, and
counts how often it was begun.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Sequence

from agent.core.errors import SlipwayError
from agent.node.disk.unfinished import UNFINISHED
from installer.answers.schema import Answer
from installer.inventory.model import Disk, Inventory
from installer.plan.model import PlannedDisk
from installer.plan.storage_actions import NamePartition

# What breaks an installation so often will break the next one too.
MOST_TRIES = 5
# Where reports go, what may be erased and how to end may change from one try to the next.
OTHER_KEYS: dict[str, bool | set[str]] = {
    "schema_version": True,
    "wipe": True,
    "webhook": True,
    "post_installation_webhook": True,
    "global_": {"reboot_on_error"},
}
# A partition's name has 36 characters at most.
DIGITS = 10


def installation_id(answer: Answer, inventory: Inventory) -> str:
    """What tells this machine with this answer from others. Secrets are not in it."""
    machine = [inventory.dmi.get(key, "") for key in ("product_uuid", "product_serial")]
    text = "\n".join([*machine, answer.model_dump_json(exclude=OTHER_KEYS)])
    return hashlib.sha256(text.encode()).hexdigest()[:DIGITS]


def begun(disk: Disk, installation: str) -> int:
    """How often this installation was begun on the disk and not ended."""
    name, _, tries = disk.unfinished.rpartition("-")
    return int(tries) if installation and name == installation and tries.isdecimal() else 0


def next_mark(disks: Sequence[Disk], installation: str) -> str:
    """The mark of the next try; nothing for a plan that is not to be marked."""
    tries = max((begun(disk, installation) for disk in disks), default=0) + 1
    return f"{UNFINISHED}{installation}-{tries}" if installation else ""


def check_tries(disks: Iterable[Disk], installation: str) -> None:
    """Raises SlipwayError when this installation has been begun too often."""
    for disk in disks:
        if begun(disk, installation) >= MOST_TRIES:
            raise SlipwayError(
                f"this installation was begun {MOST_TRIES} times, and never came to its end",
                where=disk.path,
                hint='Find out what ends it. To begin once more: wipe = "selected"',
            )


def name_partitions(disks: Iterable[PlannedDisk]) -> Iterator[NamePartition]:
    """The actions that take the marks away: with them the installation is finished."""
    for disk in disks:
        if disk.partitions:
            last = disk.partitions[-1]
            yield NamePartition(device=disk.path, number=last.number, name=last.name)
