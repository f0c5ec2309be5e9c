"""What the kernel reports about this node's copy of a mirror. Reading it never blocks."""

from __future__ import annotations

import re
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.core.model import LenientModel
from agent.storage import registry
from agent.storage.model import Drbd
from agent.storage.partitions import is_on_disk

PROC = Path("/proc/drbd")
# The markers of each mirror that survive a reboot, and those that do not.
LASTING, RUNTIME = Path("/var/lib/slipway/drbd"), Path("/run/slipway/drbd")
UP_TO_DATE, DISKLESS, INCONSISTENT = "UpToDate", "Diskless", "Inconsistent"
UNCONFIGURED, STAND_ALONE = "Unconfigured", "StandAlone"
RESYNCING = ("StartingSync", "WFBitMap", "WFSyncUUID", "Sync", "PausedSync")
STATUS_HINT = "See: slipway drbd status"


class CopyState(LenientModel):
    """One host's view of a mirror. `connection` and the disks have DRBD's names for their states.

    Attributes:
        is_frozen: Reads and writes wait until it is known that the other host cannot write.
        percent, seconds_left: The progress of a resynchronisation or a verification.
        is_blank: The disk has never held the mirror's data.
        overrules: The administrator has accepted the loss of what only the other host has.
        offers_secret, uses_secret: This host can authenticate the other one, and does so.
    """

    connection: str = UNCONFIGURED
    is_primary: bool = False
    disk: str = DISKLESS
    peer_disk: str = "DUnknown"
    is_frozen: bool = False
    out_of_sync_bytes: int = 0
    percent: float | None = None
    seconds_left: int | None = None
    sector_bytes: int = 0
    frozen_seconds: int = 0
    is_blank: bool = False
    overrules: bool = False
    offers_secret: bool = False
    uses_secret: bool = False

    @property
    def is_idle(self) -> bool:
        """Whether it neither has a connection nor tries to get one."""
        return self.connection in (STAND_ALONE, UNCONFIGURED)

    @property
    def is_resyncing(self) -> bool:
        return self.connection.startswith(RESYNCING)

    @property
    def is_connected(self) -> bool:
        return self.is_resyncing or self.connection.startswith(("Connected", "Verify"))

    @property
    def is_redundant(self) -> bool:
        """Whether both disks have all writes."""
        return self.is_connected and self.disk == self.peer_disk == UP_TO_DATE

    @property
    def is_serving(self) -> bool:
        """Whether guests can read and write here."""
        return self.is_primary and not self.is_frozen

    @property
    def has_data(self) -> bool:
        """Whether the disk has a whole copy, which may be old."""
        return self.disk in (UP_TO_DATE, "Consistent", "Outdated")

    @property
    def is_current(self) -> bool:
        """Whether the disk is known to have all writes. A secondary stays UpToDate without them."""
        is_ahead = self.peer_disk in ("Outdated", INCONSISTENT)
        return self.disk == UP_TO_DATE and (self.is_connected or self.is_serving or is_ahead)


def parse_state(text: str, minor: int) -> CopyState:
    """Parse one device's lines in /proc/drbd. Pure."""
    head = rf"^ *{minor}: cs:(\w+) ro:(\w+)/\w+ ds:(\w+)/(\w+) . (.)"
    if not (found := re.search(rf"(?ms){head}(.*?)(?=^ *\d+: cs:|\Z)", text)):
        return CopyState()
    connection, role, disk, peer_disk, flag, rest = found.groups()
    percent = re.search(r"(?:sync'ed|verified): *([\d.]+)%", rest)
    left = re.search(r"finish: (\d+):(\d+):(\d+)", rest)
    return CopyState(
        connection=connection,
        is_primary=role == "Primary",
        disk=disk,
        peer_disk=peer_disk,
        is_frozen=flag == "s",
        out_of_sync_bytes=sum(int(each) << 10 for each in re.findall(r"oos:(\d+)", rest)),
        percent=float(percent[1]) if percent else None,
        seconds_left=int(left[1]) * 3600 + int(left[2]) * 60 + int(left[3]) if left else None,
    )


def read_state(mirror: Drbd) -> CopyState:
    """Read what /proc/drbd has. The fields from `sector_bytes` on are not among it."""
    return parse_state(PROC.read_text() if PROC.exists() else "", mirror.minor)


def locate_marker(mirror: Drbd, name: str, folder: Path = LASTING) -> Path:
    """Return a file that records something about this node's copy."""
    return folder / f"{mirror.volume_group}.{name}"


def is_usable(mirror: Drbd) -> bool:
    """Return whether this node can use the mirror's volume group."""
    return read_state(mirror).is_serving and not locate_marker(mirror, "new").exists()


def list_mirrors() -> dict[str, Drbd]:
    """Return the mirrors of which this node is a host. Raises SlipwayError."""
    found = registry.load().items()
    return {name: x for name, x in found if isinstance(x, Drbd) and local_node_name() in x.hosts}


def list_mirrors_on(disk: str) -> list[str]:
    """Return the names of the mirrors whose copy is on a disk of this node."""
    mirrors = list_mirrors().items()
    return [name for name, x in mirrors if is_on_disk(x.find_partition(local_node_name()), disk)]
