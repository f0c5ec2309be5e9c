"""Mark unfinished installations, so that the same answer file may erase and restart them.

The marker is the name of each disk's last partition until the very last action, so a disk stays
marked for as long as it is unbootable. The marker identifies the server and the answer file, and
counts the attempts.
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

# After this many failures, another attempt is unlikely to succeed.
MOST_TRIES = 5
# The webhooks, the wipe policy and the error handling may change between attempts.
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
    """Return an ID for this server and answer file. Secrets do not affect it."""
    machine = [inventory.dmi.get(key, "") for key in ("product_uuid", "product_serial")]
    text = "\n".join([*machine, answer.model_dump_json(exclude=OTHER_KEYS)])
    return hashlib.sha256(text.encode()).hexdigest()[:DIGITS]


def begun(disk: Disk, installation: str) -> int:
    """Return the number of unfinished attempts of this installation on the disk."""
    name, _, tries = disk.unfinished.rpartition("-")
    return int(tries) if installation and name == installation and tries.isdecimal() else 0


def next_mark(disks: Sequence[Disk], installation: str) -> str:
    """Return the marker for the next attempt, or an empty string without an installation ID."""
    tries = max((begun(disk, installation) for disk in disks), default=0) + 1
    return f"{UNFINISHED}{installation}-{tries}" if installation else ""


def check_tries(disks: Iterable[Disk], installation: str) -> None:
    """Raise SlipwayError if this installation has reached the limit of attempts."""
    for disk in disks:
        if begun(disk, installation) >= MOST_TRIES:
            raise SlipwayError(
                f"this installation was started {MOST_TRIES} times and never finished",
                where=disk.path,
                hint='Find out why it fails. To try again, set wipe = "selected"',
            )


def name_partitions(disks: Iterable[PlannedDisk]) -> Iterator[NamePartition]:
    """Yield the actions that remove the markers, which completes the installation."""
    for disk in disks:
        if disk.partitions:
            last = disk.partitions[-1]
            yield NamePartition(device=disk.path, number=last.number, name=last.name)
