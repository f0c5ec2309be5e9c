"""Volumes as raw files with ext4. A snapshot is a copy of the file."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from agent.core.cancellation import uninterruptible
from agent.core.command_plan import (
    Command,
    command,
    destructive_command,
    plan_create_with_undo,
    run_plan,
)
from agent.core.errors import CommandFailed
from agent.core.file_calls import (
    delete_files,
    provide_directory,
    query_status,
    rename_without_replacing,
)
from agent.core.library_call import LibraryCall
from agent.core.preconditions import Precondition, require_absent
from agent.core.process import run
from agent.storage.mounts import choose_call
from agent.storage.space import Space, measure_folder
from agent.storage.volumes.ext4_images import MKFS, MULTIPLE_MOUNT_PROTECTION, Ext4Image
from agent.storage.volumes.file_systems import PREFIX, Snapshots, parse_snapshots
from agent.storage.volumes.meters import plan_metered_copy
from agent.storage.volumes.model import Commands, VolumeInfo

# Below the storage's directory. libvirt does not list its files as unused volumes.
IMAGES_DIR = "containers"
# A copy gets its name only when it is complete. cp shares the blocks or has the server copy them,
# where the storage can. The lock keeps the hooks from mounting or releasing the disk meanwhile.
_BEGIN = """set -e
lock=$1 mount=$2 source=$3 partial=$4 target=$5
mkdir --parents "${lock%/*}"
exec 9>"$lock"
flock 9
"""
# The script thaws the file system itself, in case Slipway is killed. Without clear_mmp, the first
# mount after a rollback would wait as it does after a crash. It fails on an ext4 without MMP.
SNAPSHOT_SCRIPT = f"""{_BEGIN}trap 'exit 1' HUP INT TERM
if mountpoint --quiet "$mount"; then
    trap 'fsfreeze --unfreeze "$mount"' EXIT
    fsfreeze --freeze "$mount"
    cp --reflink=auto "$source" "$partial"
    fsfreeze --unfreeze "$mount"
    trap - EXIT
    if dumpe2fs -h "$partial" 2>/dev/null | grep --quiet '^MMP block number'; then
        tune2fs -f -E clear_mmp "$partial" >/dev/null
    fi
else
    cp --reflink=auto "$source" "$partial"
fi
sync "$partial"
mv --update=none-fail "$partial" "$target"
sync "${{target%/*}}\""""
UNDO_SNAPSHOT_SCRIPT = 'mountpoint --quiet "$1" && fsfreeze --unfreeze "$1"; rm --force "$2"'
ROLLBACK_SCRIPT = f"""{_BEGIN}if mountpoint --quiet "$mount"; then
    echo "the disk is in use" >&2
    exit 1
fi
cp --reflink=auto "$source" "$partial"
sync "$partial"
mv --force "$partial" "$target"
sync "${{target%/*}}\""""
GROW_SCRIPT = (
    'device=$(findmnt --noheadings --output SOURCE --mountpoint "$1") && '
    'losetup --set-capacity "$device" && resize2fs "$device"'
)
# e2fsck exits with 1 if it has corrected errors.
CHECK_AND_GROW_SCRIPT = 'e2fsck -f -p "$1" >&2; [ $? -le 1 ] && resize2fs "$1"'


@dataclass(frozen=True, kw_only=True)
class RawFileSystem(Ext4Image):
    """A sparse file below `folder`. `lock` is held while the hooks mount or release it."""

    folder: Path
    lock: Path

    @property
    def location(self) -> str:
        return self._locate("")

    @property
    def identity_argv(self) -> tuple[str, ...]:
        return self._choose(query_status(self.location, "inode %i."))

    def exists(self) -> bool:
        return Path(self.location).exists()

    def list_snapshots(self) -> tuple[str, ...]:
        return tuple(label for _, label in self.find_snapshots(self.name))

    def list_storage_snapshots(self) -> Snapshots:
        """A list must not wait for a server, which may be down."""
        return [] if self.shared else self.find_snapshots("*")

    def find_snapshots(self, pattern: str) -> Snapshots:
        """Return the snapshots of the volumes whose names match."""
        files = (self.folder / IMAGES_DIR).glob(f"{PREFIX}{pattern}.*.raw")
        return parse_snapshots(x.stem for x in sorted(files, key=lambda x: x.stat().st_mtime_ns))

    def measure_space(self) -> Space | None:
        return measure_folder(self.folder)

    def plan_allocate(self, size: int) -> Commands:
        file = self.location
        return (
            Command(self._choose(provide_directory(Path(file).parent, 0o700))),
            plan_create_with_undo(
                *("dd", "if=/dev/null", f"of={file}", "bs=1", f"seek={size}", "conv=excl"),
                undo=self._choose(delete_files(file)),
            ),
            command(*MKFS, *(MULTIPLE_MOUNT_PROTECTION if self.shared else ()), file),
            *self.plan_open(),
        )

    def plan_grow(self, seen: VolumeInfo, size: int, *, is_open: bool = False) -> Commands:
        """Only the kernel grows ext4 with a journal, but it refuses one with recorded errors, and a
        process without CAP_SYS_RESOURCE. A closed one is then checked, and grown unmounted.
        """
        closed = Command(("resize2fs", self.location), call=self._grow_closed)
        return *self.plan_extend(size), *(self.plan_grow_file_system() if is_open else (closed,))

    def plan_extend(self, size: int) -> Commands:
        return (command("truncate", "--no-create", f"--size=>{size}", self.location),)

    def plan_grow_file_system(self) -> Commands:
        return (command("sh", "-c", GROW_SCRIPT, "sh", self.path),)

    def plan_rename(self, new: Self, snapshots: Sequence[str]) -> Commands:
        def move(source: str, target: str) -> tuple[str, ...]:
            return self._choose(rename_without_replacing(source, target))

        ends = (*(f".{label}" for label in snapshots), "")
        pairs = ((self._locate(end), new._locate(end)) for end in ends)
        return (
            Command(self._choose(delete_files(self._partial))),
            *(plan_create_with_undo(move(a, b), undo=move(b, a)) for a, b in pairs),
        )

    def plan_snapshot(self, label: str) -> Commands:
        """Copy the file. Its file system is frozen meanwhile, if it is mounted."""
        target = self._locate(f".{label}")
        taken = "a snapshot of this name already exists"
        free = require_absent(self._choose(query_status(target, "%n")), otherwise=taken)
        copy = self._plan_script(SNAPSHOT_SCRIPT, self.location, target)
        undo = command("sh", "-c", UNDO_SNAPSHOT_SCRIPT, "sh", self.path, self._partial)
        return (replace(copy, preconditions=(free,), undo=undo.argv),)

    def plan_delete_snapshot(self, seen: VolumeInfo, label: str) -> Commands:
        return (Command(self._choose(delete_files(self._locate(f".{label}"), missing_ok=False))),)

    def plan_rollback(self, seen: VolumeInfo, label: str) -> Commands:
        """Replace the file with a copy of the snapshot, in one step. All snapshots are kept."""
        copy = self._plan_script(ROLLBACK_SCRIPT, self._locate(f".{label}"), self.location)
        return (
            replace(copy, undo=self._choose(delete_files(self._partial))),
            self._plan_restore_size(seen.size, lambda: Path(self.location).stat().st_size),
        )

    def plan_remove(
        self, snapshots: Sequence[str], preconditions: Sequence[Precondition]
    ) -> Commands:
        copies = (self._partial, *(self._locate(f".{label}") for label in snapshots))
        delete = self._choose(delete_files(*copies, self.location))
        return *self.plan_close(), destructive_command(delete, preconditions=preconditions)

    def _choose(self, call: LibraryCall) -> tuple[str, ...]:
        return choose_call(self.folder / IMAGES_DIR, call)

    def _locate(self, ending: str) -> str:
        return str(self.folder / IMAGES_DIR / f"{self.stored_name}{ending}.raw")

    @property
    def _partial(self) -> str:
        """No disk has this name. After a power cut, the next copy overwrites the file."""
        return self._locate("+partial")

    def _plan_script(self, script: str, source: str, target: str) -> Command:
        files = (self.lock, self.path, source, self._partial, target)
        return plan_metered_copy("sh", "-c", script, "sh", *files)

    def _grow_closed(self) -> None:
        self._open()
        try:
            run_plan(self.plan_grow_file_system())
        except CommandFailed:
            self._close()
            with uninterruptible():
                run(["sh", "-c", CHECK_AND_GROW_SCRIPT, "sh", self.location])
        finally:
            self._close()

    def _mount(self) -> None:
        # mount reuses the file's loop device if it has one, and frees the device with the mount.
        run(["mount", "--types", "ext4", "--options", "loop,discard", self.location, self.path])
        # Without the page cache, another node sees every write. Not every file system allows that,
        # and a local one does not need it: ZFS accepts it, but fails requests below a page's size.
        if self.shared:
            for device in self._list_loop_devices():
                run(["losetup", "--direct-io=on", device], check=False)

    def _close(self) -> None:
        if not self.shared or not self._list_loop_devices():
            return super()._close()
        # The kernel closes a loop device's file without flushing it. SMB can write cached data only
        # through an open file, and would lose the last writes of the unmount.
        with open(self.location, "r+b") as file:
            super()._close()
            os.fsync(file)

    def _detach(self) -> bool:
        return not self._list_loop_devices()

    def _list_loop_devices(self) -> list[str]:
        query = ["losetup", "--noheadings", "--output", "NAME", "--associated", self.location]
        return run(query).stdout.split()
