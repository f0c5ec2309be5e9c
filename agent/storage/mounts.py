"""Read which storages are mounted, without contacting their servers, which may be down."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.library_call import LibraryCall
from agent.core.process import run
from agent.node.storage import MOUNTS, Directory
from agent.storage.model import MountedShare, Storage, ThinPool

TABLE = Path("/proc/self/mounts")
UNIT_DIR = Path("/etc/systemd/system")
LOCAL_TYPES = frozenset({"btrfs", "ext4", "overlay", "tmpfs", "xfs", "zfs"})


def read_mount_sources(table: Path = TABLE) -> dict[Path, str]:
    """Return the source of each mount, by mount point."""
    rows = (line.split() for line in table.read_text().splitlines())
    return {Path(_plain(row[1])): _plain(row[0]) for row in rows}


def get_mount_name(path: str | Path) -> str:
    """Return the name of the storage below whose mount point a path is, or ""."""
    head, _, rest = str(path).partition(f"{MOUNTS}/")
    return "" if head else rest.partition("/")[0]


def read_server_address(name: str) -> str:
    """Return the address from which a storage is mounted, or "" unless that is by NFS or SMB."""
    row = rf"^\S+ {re.escape(str(MOUNTS / name))} \S+ \S*,addr=([^, ]+)"
    return found[1] if (found := re.search(row, TABLE.read_text(), re.MULTILINE)) else ""


def find_mount(path: Path) -> tuple[Path, str, str, str]:
    """Return the mount point, source, type and options of the file system that holds a path."""
    rows = {Path(_plain(x[1])): x for x in map(str.split, TABLE.read_text().splitlines())}
    real = path.resolve()
    point = next((each for each in (real, *real.parents) if each in rows), None)
    return (
        (point, _plain(rows[point][0]), rows[point][2], rows[point][3])
        if point
        else (real, "", "", "")
    )


def is_on_local_disk(path: Path, table: Path = TABLE) -> bool:
    """Return whether an absolute path is reached without a server. A link might lead to one."""
    types = {_plain(x[1]): x[2] for x in map(str.split, table.read_text().splitlines())}
    kind = ""
    for each in (*reversed(path.parents), path):
        kind = types.get(str(each), kind)
        if kind not in LOCAL_TYPES or each.name == ".." or each.is_symlink():
            return False
    return True


def choose_call(folder: Path, call: LibraryCall) -> tuple[str, ...]:
    """Return a call on a folder's files, or its program if the folder may be on a server.

    A program that waits for a dead server can be timed out and cancelled.
    """
    return call if is_on_local_disk(folder) else tuple(call)


def _plain(word: str) -> str:
    """The kernel writes a space as \\040."""
    return re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), word)


def is_mounted(name: str, table: Path = TABLE) -> bool:
    """Return whether a file system is mounted at the storage's mount point."""
    return str(MOUNTS / name) in (line.split()[1] for line in table.read_text().splitlines())


def is_unmounted_storage(name: str, storage: Storage | None, table: Path = TABLE) -> bool:
    """Return whether a share, or the file system of a thin pool or a directory, is unmounted.
    After a boot, libvirt mistakes its empty mount point for the pool.
    """
    if isinstance(storage, Directory):
        return find_unmounted_point(storage.path, table) is not None
    return isinstance(storage, MountedShare | ThinPool) and not is_mounted(name, table)


def check_mounted(path: Path, field: str = "") -> None:
    """Raise SlipwayError if a write to a path would go to an empty mount point."""
    if point := find_unmounted_point(path.resolve()):
        raise SlipwayError(
            f"{point} is not mounted",
            where=str(path),
            hint="Mount it. If it is no longer used, remove its line in /etc/fstab or its unit.",
            code=ErrorCode.UNAVAILABLE,
            field=field,
        )


def find_unmounted_point(path: Path, table: Path = TABLE) -> Path | None:
    """Return the mount point of the file system that should hold a path, if it is not mounted.

    The path's links are not followed, because that could wait for a server that is down.
    """
    mounted = {Path("/"), *read_mount_sources(table)}
    expected = {each.resolve() for each in _list_declared_points() if each not in mounted}
    for each in (path, *path.parents):
        if each in mounted:
            break
        if each in expected or each.parent == MOUNTS:
            return each
    return None


def _list_declared_points() -> Iterator[Path]:
    """Yield the mount points in fstab and in the administrator's mount units."""
    output = run(["findmnt", "--fstab", "--json", "--output", "TARGET"], check=False).stdout
    words = [row["target"] or "" for row in json.loads(output or "{}").get("filesystems", ())]
    for unit in filter(Path.is_file, UNIT_DIR.glob("*.mount")):
        words += re.findall(r"(?m)^\s*Where\s*=\s*(.*\S)", unit.read_text(errors="replace"))
    yield from (Path(word) for word in words if word.startswith("/"))
