"""Plans point-in-time copies of a container's disks, also while it runs. Pure.

A disk that its storage cannot clone is copied file by file: once while the container runs, and the
changes again while it is frozen or stopped.
"""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Literal

from agent.core.command_plan import Command, command
from agent.guest_model.lxc.config import plan_lxc_freeze, plan_lxc_unfreeze
from agent.guest_model.lxc.model import RUNTIME_DIR
from agent.guest_model.lxc.state import DiskState
from agent.guest_model.lxc.volumes import ContainerVolumes, guard_transfers, make_destination
from agent.node.storage import Directory
from agent.storage.volumes.file_systems import FileSystemVolume
from agent.storage.volumes.meters import plan_metered_copy

# The container controls the source, and could replace a directory with a link to the node's files
# while it is read. The source is therefore read through a mount that follows no links.
# A file can change without a new size or time, through a memory map or within one clock tick. The
# first pass therefore leaves a marker, and the final pass compares the contents of newer files.
# A disk is a mount point, or a btrfs subvolume, whose inode is 256.
COPY_SCRIPT = """pass=$1 source=$2 target=$3 marker=$4
mountpoint --quiet "$source" || [ "$(stat --format=%i "$source")" = 256 ] ||
    { echo "the disk at $source is not mounted" >&2; exit 1; }
mount --bind --options ro,nosymfollow "$source" "$source" && cd "$source" || exit
copy() {
    rsync --archive --acls --xattrs --numeric-ids --filter='-x system.*' --filter='-x btrfs.*' \\
        ${RSYNC_RSH:+"--rsh=$RSYNC_RSH"} ${BANDWIDTH:+"--bwlimit=$BANDWIDTH"} "$@"
}
if [ "$pass" = first ]; then
    mkdir -p "${marker%/*}" && touch --date='2 seconds ago' "$marker" || exit
    sync --file-system . || exit
    copy --hard-links --sparse --delete ./ "$target/"
    status=$?
    # Files may vanish or change while the container runs.
    case $status in 23 | 24) exit 0 ;; *) exit $status ;; esac
fi
copy --hard-links --sparse --delete ./ "$target/" || exit
[ -e "$marker" ] || exit 0
find . -type f -cnewer "$marker" -print0 >"$marker.list" &&
    copy -I --inplace --no-whole-file --from0 --files-from="$marker.list" ./ "$target/" &&
    rm "$marker" "$marker.list\""""


@dataclass(frozen=True)
class DiskCopy:
    """A copy of `source` that is named `name` on the storage of `volumes`.

    `method` is the storage's own linked or full clone, or a copy of the files.
    """

    source: DiskState
    name: str
    volumes: ContainerVolumes
    method: Literal["linked", "full", "files"] = "files"

    @property
    def volume(self) -> FileSystemVolume:
        """The new volume."""
        return self.volumes[self.name]


def plan_file_copy(source: DiskState, target: Path | str, *, final: bool) -> Command:
    """Plan to make a directory, or one of rsync's remote paths, equal to an open disk."""
    marker = RUNTIME_DIR / f"{source.name}.copied"
    copy = plan_metered_copy(
        *("unshare", "--mount", "--propagation=slave", "sh", "-c", COPY_SCRIPT, "sh"),
        *("final" if final else "first", source.path, target, marker),
    )
    return replace(copy, undo=("rm", "--force", str(marker), f"{marker}.list"))


def plan_copies(container: str, copies: Sequence[DiskCopy], *, running: bool) -> list[Command]:
    """Plan to copy disks as they are at one moment. The copies are not open afterwards."""
    by_file = [copy for copy in copies if copy.method == "files"]
    before: list[Command] = []
    moment: list[Command] = []
    after: list[Command] = []
    for copy in copies:
        source, size, volume = copy.source, copy.source.disk.size_bytes, copy.volume
        if copy.method != "files":
            clone = volume.plan_link if copy.method == "linked" else volume.plan_copy
            moment += guard_transfers(clone(source.volume, size), copy.volumes)
            continue
        target = volume.path
        before += (*source.plan_open(), *volume.plan_allocate(size))
        destination = make_destination(copy.volumes.storage)
        first = plan_file_copy(source, target, final=not running)
        first = destination.guard(first, size, partial(_measure_files, source))
        before += (first,) if running else ()
        moment.append(
            destination.guard(plan_file_copy(source, target, final=True)) if running else first
        )
        after += (*volume.plan_limit(size), command("sync", "--file-system", target))
        after += (*volume.plan_close(), *source.plan_close())
    if running and (by_file or len(copies) > 1):
        moment = plan_while_frozen(container, moment)
    return [*before, *moment, *after]


def _measure_files(disk: DiskState) -> int:
    """Return the bytes that a copy of an open disk needs at least."""
    # A btrfs subvolume reports the usage of its whole file system.
    used = 0 if isinstance(disk.disk.storage, Directory) else shutil.disk_usage(disk.path).used
    return used * 9 // 10


def plan_while_frozen(container: str, commands: Sequence[Command]) -> list[Command]:
    """Plan to run commands while none of a running container's processes does."""
    thaw = plan_lxc_unfreeze(container)
    return [replace(plan_lxc_freeze(container), undo=thaw.argv), *commands, thaw]
