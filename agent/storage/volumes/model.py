"""The interface of a volume, and what the types of volume have in common."""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, field, replace
from enum import Enum
from functools import partial
from pathlib import Path
from typing import ClassVar, NoReturn

from agent.core.command_plan import Command, command
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.process import Argument, run
from agent.storage.sources import DeviceSource
from agent.storage.space import Destination, Space, estimate_data
from agent.storage.volumes.image_location import Image as Image
from agent.storage.volumes.meters import meter_reading
from agent.storage.volumes.nbd import open_image

RAW, QCOW2 = "raw", "qcow2"
MIB = 1 << 20
QUERY_SECONDS = 60
Commands = tuple[Command, ...]


class UnsupportedError(SlipwayError):
    """The storage or the format of a volume cannot do what was requested."""

    code = ErrorCode.INVALID


class Ability(Enum):
    """What only some drivers can do. The values are the manual's terms."""

    MANAGE = "creation, resizing or deletion"
    SNAPSHOT = "snapshots"
    OLDER_ROLLBACK = "rollback past a newer snapshot"
    LINK = "linked clones"
    TRIM = "return of deleted data"
    RENAME = "renaming of the container"


# What a plain device or a raw file lacks.
COPY_ON_WRITE = frozenset({Ability.SNAPSHOT, Ability.LINK})


@dataclass(frozen=True)
class VolumeInfo:
    """The state of an existing volume.

    Attributes:
        size: The bytes that a guest sees.
        identity: Distinguishes the volume from a later one with the same name.
        snapshots: The names of its snapshots, oldest first.
        clones: The linked clones that the storage itself knows.
        unzeroed: The offset from which an interrupted resize has left other volumes' old data.
        origins: The snapshot from which each of `clones` was made, on ZFS.
    """

    size: int
    identity: str
    snapshots: tuple[str, ...] = ()
    clones: tuple[str, ...] = ()
    unzeroed: int | None = None
    origins: Mapping[str, str] = field(default_factory=dict, compare=False)


@dataclass(frozen=True, kw_only=True)
class Volume(ABC):
    """A guest's disk on a storage. It need not exist yet.

    Methods are pure unless they inspect the volume, and raise UnsupportedError if the volume
    cannot do it. A plan that creates the volume fails if it exists, and its undo deletes only what
    it has created. Unless a method says otherwise, no guest may have the volume open.

    Attributes:
        storage: The name of the storage; empty if the volume is in none.
        shared: Whether every node reaches the volume.
    """

    # The storage allocates multiples of this many bytes.
    GRANULARITY: ClassVar[int] = 512

    storage: str
    name: str
    format: str = RAW
    shared: bool = False

    def __str__(self) -> str:
        return f"{self.storage}/{self.name}" if self.storage else str(self.source)

    @property
    @abstractmethod
    def source(self) -> DeviceSource:
        """The volume's source in a VM's definition. Its path is empty for a disk on a server."""

    @property
    def image(self) -> Image:
        """The volume for qemu-img."""
        return Image(self.source.path, self.format)

    @property
    def lacks(self) -> Set[Ability]:
        """What the volume cannot do. The manual's table is generated from this."""
        return frozenset()

    @property
    def is_direct(self) -> bool:
        """Whether QEMU should bypass the node's page cache, in which data would be cached twice."""
        return True

    def is_at(self, source: DeviceSource) -> bool:
        """Return whether a source in a definition names this volume."""
        own = self.source
        if source.pool:
            return (source.pool, source.name) == (self.storage, self.name)
        if source.protocol:
            return (source.protocol, source.name) == (own.protocol, own.name)
        return os.path.normpath(source.path) == own.path

    @abstractmethod
    def inspect(self) -> VolumeInfo | None:
        """Read the volume's state; None if it does not exist. Raises SlipwayError."""

    def find_identity(self) -> str | None:
        """Like `inspect`, but read only the identity, which may cost less."""
        seen = self.inspect()
        return seen.identity if seen else None

    def identify_new(self) -> str:
        """Read the identity that a volume being created will have; empty if it has none yet."""
        return self.find_identity() or ""

    def is_unique(self, identity: str) -> bool:
        """Return whether no later volume can have this identity, however much time passes."""
        return True

    def round_size(self, size: int) -> int:
        """Return the size that the volume gets if `size` bytes are requested."""
        return -(-size // self.GRANULARITY) * self.GRANULARITY

    def measure_space(self) -> Space | None:
        """Measure the storage; None if it allocates a volume in full. Raises SlipwayError."""
        return None

    @property
    def destination(self) -> Destination:
        """The storage, for a step that writes much data to the volume."""
        return Destination(
            f"storage {self.storage}" if self.storage else str(self), self.measure_space
        )

    def plan_open(self) -> Commands:
        """Make an existing volume accessible on this node, at least until the operation ends."""
        return ()

    @abstractmethod
    def plan_allocate(self, size: int) -> Commands:
        """Create and open the volume with at least `size` bytes, which read as zeros."""

    def plan_fill(self, image: Image, size: int, text: str = "") -> Commands:
        """Create the volume as a copy of an image. `size` is at least the image's virtual size.

        qemu-img follows backing files, so the caller must check an image that it does not trust.
        `text` describes the copy in progress reports.
        """
        return (*self.plan_allocate(size), self._plan_copy(image, self.image, size, text))

    def _plan_copy(self, source: Image, target: Image, size: int, text: str) -> Command:
        copy = plan_copy(source, target, text or f"Writing {self}")
        return self.destination.guard(copy, size, partial(estimate_image_data, source))

    def plan_link(self, base: Volume, size: int) -> Commands:
        """Create the volume as a linked clone of another on its storage, which must not change."""
        self._refuse("cannot be a linked clone")

    @abstractmethod
    def plan_delete(self, seen: VolumeInfo) -> Commands:
        """Delete the volume and its snapshots, if it is still the one that was inspected."""

    def plan_delete_partial(self) -> Commands:
        """Plan to delete what an interrupted creation on this node has left under another name."""
        return ()

    def plan_delete_if_exists(self) -> Commands:
        """Inspect the volume, and plan to delete it or what an interrupted creation has left."""
        seen = self.inspect()
        return *self.plan_delete_partial(), *(self.plan_delete(seen) if seen else ())

    @abstractmethod
    def plan_grow(self, seen: VolumeInfo, size: int) -> Commands:
        """Enlarge the volume to at least `size` bytes. A block device may be in use."""

    def plan_snapshot(self, label: str) -> Commands:
        """Take a snapshot. A paused guest may have a raw volume open."""
        self._refuse("cannot have snapshots")

    def plan_delete_snapshot(self, seen: VolumeInfo, label: str) -> Commands:
        """Delete a snapshot. A running guest may have a raw volume open."""
        self._refuse("cannot have snapshots")

    def plan_rollback(self, seen: VolumeInfo, label: str) -> Commands:
        """Replace the volume's contents and size with those of a snapshot."""
        self._refuse("cannot have snapshots")

    @property
    @abstractmethod
    def description(self) -> str:
        """What the volume is, as the reason for what it cannot do, such as "a raw file"."""

    def _refuse(self, what: str) -> NoReturn:
        raise UnsupportedError(
            f"{self} {what}, because it is {self.description}",
            hint="use a storage with qcow2 files, ZFS volumes or RBD images: slipway storage list",
        )

    def _plan_refresh(self) -> Iterator[Command]:
        """libvirt caches the volumes and the free space of a pool."""
        if self.storage:
            yield Command(("virsh", "pool-refresh", "--pool", self.storage), may_fail=True)


def plan_copy(source: Image, target: Image, text: str) -> Command:
    """Plan to copy an image into a new one that reads as zeros, and to flush it."""
    both = replace(source, objects=tuple(dict.fromkeys((*source.objects, *target.objects))))
    # qemu-img's default cache mode never flushes.
    options = ("-n", "--target-is-zero", "-t", "writeback", *both.options)
    formats = (*(("-f", source.format) if source.format else ()), "-O", target.format)
    locations = (source.location, *source.continued, target.location)
    copy = command("qemu-img", "convert", *options, *formats, *locations)
    is_path = source.location.startswith("/")
    return meter_reading(copy, text, Path(source.location)) if is_path else copy


def estimate_image_data(image: Image) -> int:
    """Return the bytes that a copy of the image needs at least. Raises SlipwayError."""
    with open_image(image) as export:
        return estimate_data(export.size, export.read)


def query_if_exists(*argv: Argument, missing: str) -> str | None:
    """Return a query's output, or None if its error contains `missing`. Raises SlipwayError."""
    try:
        return run(argv, timeout=QUERY_SECONDS).stdout
    except CommandFailed as error:
        if missing in error.output:
            return None
        raise
