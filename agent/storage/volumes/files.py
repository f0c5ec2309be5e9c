"""Volumes as files: in a directory, on NFS or SMB, or on the file system of an LVM thin pool."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.core.command_plan import Command, command, destructive_command, plan_create_with_undo
from agent.core.errors import CommandFailed
from agent.core.file_calls import (
    create_private_file,
    delete_files,
    flush_files,
    query_status,
    rename_without_replacing,
)
from agent.core.library_call import LibraryCall
from agent.core.preconditions import Precondition, require_absent, require_output
from agent.core.process import run
from agent.node.vm_calls import call_libvirt
from agent.storage.mounts import choose_call, find_mount, is_on_local_disk
from agent.storage.sources import DeviceSource
from agent.storage.space import Space, measure_folder
from agent.storage.volumes.images import ImageVolume
from agent.storage.volumes.model import QUERY_SECONDS, Ability, Commands, Image, Volume, VolumeInfo


@dataclass(frozen=True, kw_only=True)
class FileVolume(ImageVolume):
    """A file that only root and its guest can read. It gets its name when it is complete."""

    folder: Path

    @property
    def path(self) -> Path:
        """The file."""
        return self.folder / self.name

    @property
    def source(self) -> DeviceSource:
        return DeviceSource(str(self.path), format=self.format)

    @property
    def description(self) -> str:
        return f"a {self.format} file"

    @property
    def is_direct(self) -> bool:
        # A guest may change a page during its write, which would break the checksums of btrfs and
        # ZFS. Many FUSE file systems reject O_DIRECT.
        return self.shared or not find_mount(self.folder)[2].startswith(("btrfs", "zfs", "fuse"))

    def find_identity(self) -> str | None:
        # A client answers stat from its cache, so only qemu-img notices a dead server in time.
        if not is_on_local_disk(self.folder):
            return super().find_identity()
        try:
            return self._read_identity(0)
        except CommandFailed as error:
            if "No such file or directory" in error.output:
                return None
            raise

    def identify_new(self) -> str:
        return replace(self, name=self._partial.name)._read_identity(0)

    def is_unique(self, identity: str) -> bool:
        # Inodes are reused, and NFS reports no creation time.
        return not identity.endswith(" 0.")

    def measure_space(self) -> Space | None:
        return measure_folder(self.folder)

    def plan_allocate(self, size: int) -> Commands:
        return self._plan_create(size)

    def plan_fill(self, image: Image, size: int, text: str = "") -> Commands:
        copy = self._plan_copy(image, Image(str(self._partial), self.format), size, text)
        return self._plan_create(size, fill=(copy,))

    def plan_link(self, base: Volume, size: int) -> Commands:
        if Ability.LINK in self.lacks:
            self._refuse("cannot be a linked clone")
        return self._plan_create(size, "-b", base.source.path, "-F", base.format)

    def plan_delete(self, seen: VolumeInfo) -> Commands:
        delete = destructive_command(
            self._choose(delete_files(self.path, missing_ok=False)),
            preconditions=[self._require_unchanged(seen)],
        )
        return delete, *self._plan_refresh()

    def plan_delete_if_exists(self) -> Commands:
        identity = self.find_identity()
        delete = self.plan_delete(VolumeInfo(0, identity)) if identity else ()
        return *self.plan_delete_partial(), *delete

    def plan_delete_partial(self) -> Commands:
        # No guest uses a file with this name.
        left = destructive_command(self._choose(delete_files(self._partial)), preconditions=())
        return (left,) if self._partial.exists() else ()

    def _plan_create(self, size: int, *options: str, fill: Commands = ()) -> Commands:
        partial, choose, taken = self._partial, self._choose, f"{self.path} already exists"
        free = require_absent(choose(query_status(self.path, "%n")), otherwise=taken)
        # This replaces what a power failure has left. qemu-img keeps the mode of an existing file.
        empty = plan_create_with_undo(
            choose(create_private_file(partial)), undo=choose(delete_files(partial))
        )
        create = ("qemu-img", "create", "-q", "-f", self.format, *options)
        rename = choose(rename_without_replacing(partial, self.path))
        return (
            replace(empty, makes=False, preconditions=(free,)),
            command(*create, partial, str(self.round_size(size))),
            *fill,
            plan_create_with_undo(rename, undo=choose(delete_files(self.path, missing_ok=False))),
            Command(choose(flush_files(self.path, self.folder))),
            *self._plan_refresh(),
        )

    def _plan_refresh(self) -> Iterator[Command]:
        for step in super()._plan_refresh():
            call = call_libvirt(
                step.argv, lambda libvirt: libvirt.storagePoolLookupByName(self.storage).refresh(0)
            )
            yield replace(step, argv=self._choose(call))

    @property
    def _partial(self) -> Path:
        """Another node may be creating a file of the same name on a shared storage."""
        return self.folder / f".{self.name}.{local_node_name()}.partial"

    def _choose(self, call: LibraryCall) -> tuple[str, ...]:
        return choose_call(self.folder, call)

    def _stat_argv(self) -> tuple[str, ...]:
        return self._choose(query_status(self.path, "inode %i, created %W."))

    def _read_identity(self, size: int) -> str:
        return run(self._stat_argv(), timeout=QUERY_SECONDS).stdout.strip()

    def _require_unchanged(self, seen: VolumeInfo) -> Precondition:
        return require_output(self._stat_argv(), contains=seen.identity)
