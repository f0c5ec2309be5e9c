"""Container disks as raw files with ext4. A snapshot is a copy of the file."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from agent.core.cancellation import uninterruptible
from agent.core.command_plan import (
    Command,
    command,
    destructive_command,
    plan_create_with_undo,
    run_plan,
)
from agent.core.errors import CommandFailed
from agent.core.preconditions import Precondition, require_absent
from agent.core.process import run
from agent.guests.containers.images import MKFS, MULTIPLE_MOUNT_PROTECTION, ImageVolumes
from agent.guests.containers.meters import plan_metered_copy
from agent.guests.containers.model import ImageStorage, mount_lock_path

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


@dataclass(frozen=True)
class FileVolumes(ImageVolumes):
    """The files container-NAME.raw and container-NAME.SNAPSHOT.raw on a storage."""

    storage: ImageStorage

    def disk(self, name: str) -> str:
        """Return the file's path."""
        return str(self.storage.path / IMAGES_DIR / f"container-{name}.raw")

    def create(self, name: str, size: int) -> tuple[Command, ...]:
        """Create a sparse file with ext4, and mount it."""
        file = self.disk(name)
        return (
            command("mkdir", "--parents", "--mode=0700", Path(file).parent),
            plan_create_with_undo(
                *("dd", "if=/dev/null", f"of={file}", "bs=1", f"seek={size}", "conv=excl"),
                undo=("rm", "--force", file),
            ),
            command(*MKFS, *(MULTIPLE_MOUNT_PROTECTION if self.storage.shared else ()), file),
            *self.open(name),
        )

    def grow(self, name: str, size: int) -> tuple[Command, ...]:
        """Extend the file. It never shrinks."""
        return (command("truncate", "--no-create", f"--size=>{size}", self.disk(name)),)

    def grow_filesystem(self, name: str) -> tuple[Command, ...]:
        """Update the loop device's size, and grow the mounted ext4."""
        return (command("sh", "-c", GROW_SCRIPT, "sh", self.path(name)),)

    def grow_closed_filesystem(self, name: str) -> tuple[Command, ...]:
        """Grow the ext4 of a disk that is not in use.

        Only the kernel does that with a journal, but it refuses an ext4 with recorded errors, and a
        process without CAP_SYS_RESOURCE. The file system is then checked, and grown unmounted.
        """
        return (Command(("resize2fs", self.disk(name)), call=partial(self._grow_closed, name)),)

    def rename(self, name: str, new: str, snapshots: Sequence[str]) -> tuple[Command, ...]:
        """Rename the snapshots, and then the file."""
        move, ends = ("mv", "--update=none-fail"), (*(f".{label}" for label in snapshots), "")
        pairs = ((self.disk(name + end), self.disk(new + end)) for end in ends)
        return (
            command("rm", "--force", self._partial(name)),
            *(plan_create_with_undo(*move, a, b, undo=(*move, b, a)) for a, b in pairs),
        )

    def list_snapshots(self, pattern: str) -> list[str]:
        """Return NAME.SNAPSHOT for each snapshot of the disks that match, oldest first."""
        files = Path(self.disk(f"{pattern}.*"))
        found = sorted(files.parent.glob(files.name), key=lambda path: path.stat().st_mtime_ns)
        return [path.stem.removeprefix("container-") for path in found]

    def snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Copy the file. Its file system is frozen meanwhile, if it is mounted."""
        target = self.disk(f"{name}.{label}")
        free = require_absent("stat", target, otherwise="a snapshot of this name already exists")
        copy = self._plan_copy(SNAPSHOT_SCRIPT, name, self.disk(name), target)
        undo = command("sh", "-c", UNDO_SNAPSHOT_SCRIPT, "sh", self.path(name), self._partial(name))
        return (replace(copy, proofs=(free,), undo=undo.argv),)

    def remove_snapshot(self, name: str, label: str) -> tuple[Command, ...]:
        """Delete a snapshot."""
        return (command("rm", self.disk(f"{name}.{label}")),)

    def rollback(
        self, name: str, label: str, _newer: tuple[str, ...], size: int
    ) -> tuple[Command, ...]:
        """Replace the file with a copy of the snapshot, in one step. All snapshots are kept."""
        file = self.disk(name)
        copy = self._plan_copy(ROLLBACK_SCRIPT, name, self.disk(f"{name}.{label}"), file)
        return (
            replace(copy, undo=("rm", "--force", self._partial(name))),
            Command(("resize2fs", file), call=partial(self._restore_size, name, size)),
        )

    def question(self, name: str) -> tuple[str, ...]:
        """Return the command line that prints the file's inode."""
        return ("stat", "--format=inode %i.", self.disk(name))

    def remove(
        self, name: str, snapshots: tuple[str, ...], proofs: Sequence[Precondition]
    ) -> tuple[Command, ...]:
        """Delete the snapshots, and then the file. `proofs` verify that it is the right disk."""
        copies = (self._partial(name), *(self.disk(f"{name}.{label}") for label in snapshots))
        delete = destructive_command("rm", "--force", *copies, self.disk(name), proofs=proofs)
        return *self.close(name), delete

    def _partial(self, name: str) -> str:
        """No disk has this name. After a power cut, the next copy overwrites the file."""
        return self.disk(f"{name}+partial")

    def _plan_copy(self, script: str, name: str, source: str, target: str) -> Command:
        mount = self.path(name)
        files = (mount_lock_path(mount.parent.name), mount, source, self._partial(name), target)
        return plan_metered_copy("sh", "-c", script, "sh", *files)

    def _restore_size(self, name: str, size: int) -> None:
        """The disk may have been enlarged since its snapshot."""
        if Path(self.disk(name)).stat().st_size < size:
            run_plan((*self.grow(name, size), *self.grow_closed_filesystem(name)))

    def _grow_closed(self, name: str) -> None:
        self._open(name)
        try:
            run_plan(self.grow_filesystem(name))
        except CommandFailed:
            self._close(name)
            with uninterruptible():
                run(["sh", "-c", CHECK_AND_GROW_SCRIPT, "sh", self.disk(name)])
        finally:
            self._close(name)

    def _mount(self, name: str) -> None:
        # mount reuses the file's loop device if it has one, and frees the device with the mount.
        run(["mount", "--types", "ext4", "--options", "loop", self.disk(name), self.path(name)])
        # Without the page cache, another node sees every write. Not every file system allows that,
        # and a local one does not need it: ZFS accepts it, but fails requests below a page's size.
        if self.storage.shared:
            for device in self._list_loop_devices(name):
                run(["losetup", "--direct-io=on", device], check=False)

    def _detach(self, name: str) -> bool:
        return not self._list_loop_devices(name)

    def _list_loop_devices(self, name: str) -> list[str]:
        query = ["losetup", "--noheadings", "--output", "NAME", "--associated", self.disk(name)]
        return run(query).stdout.split()
