"""Mark unfinished installations, so that the same answer file may erase and restart them.

The marker is the name of each disk's last partition until the very last action, so a disk stays
marked for as long as it is unbootable. The marker identifies the server and the answer file, and
counts the attempts.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Sequence

from agent.core.errors import SlipwayError
from agent.node.disk.install_marker import UNFINISHED
from installer.answers.schema import SECTION_FIELDS, Answer
from installer.inventory.model import Disk, Inventory
from installer.plan.model import PlannedDisk
from installer.plan.storage_actions import SetPartitionName

# After this many failures, another attempt is unlikely to succeed.
MAX_ATTEMPTS = 5
# The webhooks, the wipe policy, the error handling and the cluster's configuration may change
# between attempts.
KEYS_EXCLUDED_FROM_ID: dict[str, bool | set[str]] = {
    "schema_version": True,
    "wipe": True,
    "webhook": True,
    "post_installation_webhook": True,
    "global_": {"reboot_on_error"},
    "disk_setup": {"multipath"},
    **dict.fromkeys(SECTION_FIELDS, True),
}
# A partition's name has 36 characters at most.
ID_DIGITS = 10


def derive_installation_id(answer: Answer, inventory: Inventory) -> str:
    """Return an ID for this server and answer file. Secrets do not affect it."""
    machine = [inventory.dmi.get(key, "") for key in ("product_uuid", "product_serial")]
    text = "\n".join([*machine, answer.model_dump_json(exclude=KEYS_EXCLUDED_FROM_ID)])
    return hashlib.sha256(text.encode()).hexdigest()[:ID_DIGITS]


def count_attempts(disk: Disk, installation: str) -> int:
    """Return the number of unfinished attempts of this installation on the disk."""
    name, _, tries = disk.unfinished.rpartition("-")
    return int(tries) if installation and name == installation and tries.isdecimal() else 0


def make_install_attempt_marker(disks: Sequence[Disk], installation: str) -> str:
    """Return the marker for the next attempt, or an empty string without an installation ID."""
    tries = max((count_attempts(disk, installation) for disk in disks), default=0) + 1
    return f"{UNFINISHED}{installation}-{tries}" if installation else ""


def check_attempt_limit(disks: Iterable[Disk], installation: str) -> None:
    """Raise SlipwayError if this installation has reached the limit of attempts."""
    for disk in disks:
        if count_attempts(disk, installation) >= MAX_ATTEMPTS:
            raise SlipwayError(
                f"this installation was started {MAX_ATTEMPTS} times and never finished",
                where=disk.path,
                hint='Find out why it fails. To try again, set wipe = "selected"',
            )


def plan_marker_removal(disks: Iterable[PlannedDisk]) -> Iterator[SetPartitionName]:
    """Yield the actions that remove the markers, which completes the installation."""
    for disk in disks:
        if disk.partitions:
            last = disk.partitions[-1]
            yield SetPartitionName(device=disk.path, number=last.number, name=last.name)
