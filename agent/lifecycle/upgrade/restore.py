"""Roll back the files that packages own, and leave every other file as it is.

    python3 restore.py OLD_ROOT ROOT KEPT

OLD_ROOT is the snapshot from before the upgrade, ROOT the node's root file system; nothing may be
mounted below either. Each file that is replaced or removed is kept in the directory KEPT. The
program can be interrupted and run again.

It runs in the old system, whose Slipway may be of any release, so it imports only Python's own
library.
"""

from __future__ import annotations

import errno
import filecmp
import hashlib
import os
import re
import shutil
import stat
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

DATABASE = "var/lib/dpkg"
# Packages generate files here that dpkg does not list; a half-unpacked package leaves some too.
GENERATED = (
    "boot",
    "etc/alternatives",
    "etc/ld.so.cache",
    "usr/lib/locale",
    "usr/lib/modules",
    "usr/lib/slipway",
    "usr/lib/udev/hwdb.bin",
    "usr/lib/x86_64-linux-gnu",
    "var/cache/debconf",
    "var/lib/apt/extended_states",
    "var/lib/systemd/deb-systemd-helper-enabled",
)
# Once a newer shim has raised the SBAT level, Secure Boot rejects the older loaders.
LOADERS = ("usr/lib/shim/", "usr/lib/grub/x86_64-efi-signed/")
# What can be installed again is not kept when the disk is full.
REINSTALLABLE = ("boot/", "usr/")
CONFFILE = re.compile(r"^ /(.+?) ([0-9a-f]{32}|newconffile)(?: [a-z -]+)?$", re.MULTILINE)
VARIABLE = re.compile(r"^([0-9a-f]{32})  ((?:etc|var)/.+)$", re.MULTILINE)
Action = Callable[[Path, Path, Path | None], None]


def plan_restore(old: Path, root: Path) -> list[str]:
    """Return the paths to roll back, relative to a root, each after its directory."""
    before, after = read_conffiles(old), read_conffiles(root)
    paths = (
        {*list_dpkg_owned_paths(old), *list_dpkg_owned_paths(root)} - before.keys() - after.keys()
    )
    paths.update(path for tree in (old, root) for top in GENERATED for path in _walk(tree, top))
    paths.update(
        path
        for path in before.keys() | after.keys()
        if before.get(path) != after.get(path) and _read_digest(root / path) == after.get(path)
    )
    changed = (x for x in paths if _identify(old, x) != _identify(root, x))
    return sorted(x for x in changed if not x.startswith(LOADERS) and not _is_moved(old, root, x))


def list_dpkg_owned_paths(root: Path) -> Iterator[str]:
    """Yield the paths that dpkg has installed, with the places that it diverts some of them to."""
    for file in (*(root / DATABASE).glob("info/*.list"), root / DATABASE / "diversions"):
        yield from (
            line[1:] for line in _read(file).split("\n") if line[:1] == "/" and line != "/."
        )


def read_conffiles(root: Path) -> dict[str, str]:
    """Return the MD5 digest that each file which may be edited has in its package."""
    sums = (root / DATABASE).glob("info/*.md5sums")
    digests = {path: digest for file in sums for digest, path in VARIABLE.findall(_read(file))}
    # After a power failure the newest entries are still in dpkg's journal.
    files = (root / DATABASE / "status", *sorted((root / DATABASE).glob("updates/[0-9]*")))
    return digests | dict(entry for file in files for entry in CONFFILE.findall(_read(file)))


def restore(old: Path, root: Path, kept: Path) -> None:
    """Roll `root` back. Raises OSError."""
    # The database comes last: a second run must still find in it what the upgrade installed.
    _restore_paths(plan_restore(old, root), old, root, kept)
    os.sync()
    _restore_paths(sorted({*_walk(old, DATABASE), *_walk(root, DATABASE)}), old, root, kept)
    os.sync()


def _restore_paths(paths: list[str], old: Path, root: Path, kept: Path) -> None:
    for path in reversed(paths):
        if _is_inside(root, path) and _read_type(old / path) != _read_type(root / path):
            _retry_when_full(_remove, old, root, kept, path)
    for path in paths:
        if _is_inside(root, path) and _read_type(old / path):
            _retry_when_full(_copy, old, root, kept, path)


def _retry_when_full(action: Action, old: Path, root: Path, kept: Path, path: str) -> None:
    try:
        action(old / path, root / path, kept / path)
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        for name in REINSTALLABLE:
            shutil.rmtree(kept / name, ignore_errors=True)
        os.sync()
        action(old / path, root / path, None if path.startswith(REINSTALLABLE) else kept / path)


def _remove(_source: Path, target: Path, kept: Path | None) -> None:
    """Remove a file. A directory is removed only if it is empty."""
    if _read_type(target) == stat.S_IFDIR:
        with suppress(OSError):
            target.rmdir()
    elif _read_type(target):
        _keep(target, kept)
        target.unlink()


def _copy(source: Path, target: Path, kept: Path | None) -> None:
    kind, found = _read_type(source), _read_type(target)
    if stat.S_IFDIR in (kind, found) and found:
        # The administrator may have changed a directory's owner, or have put files into it.
        return
    if found and _is_same(source, target):
        return
    new = target.with_name(f"{target.name}.slipway-new")
    with suppress(FileNotFoundError):
        (new.rmdir if kind == stat.S_IFDIR else new.unlink)()
    if kind == stat.S_IFDIR:
        new.mkdir()
    else:
        shutil.copyfile(source, new, follow_symlinks=False)
    # chown clears set-user-ID bits and capabilities, so those come afterwards.
    os.lchown(new, source.lstat().st_uid, source.lstat().st_gid)
    shutil.copystat(source, new, follow_symlinks=False)
    if found:
        _keep(target, kept)
    new.replace(target)


def _keep(target: Path, kept: Path | None) -> None:
    if kept and not _read_type(kept):
        kept.parent.mkdir(parents=True, exist_ok=True)
        os.link(target, kept, follow_symlinks=False)


def _is_same(source: Path, target: Path) -> bool:
    one, other = source.lstat(), target.lstat()
    if any(getattr(one, x) != getattr(other, x) for x in ("st_mode", "st_uid", "st_gid")):
        return False
    if source.is_symlink():
        return source.readlink() == target.readlink()
    return one.st_mtime_ns == other.st_mtime_ns and filecmp.cmp(source, target, shallow=False)


def _identify(root: Path, path: str) -> tuple[int, int] | None:
    """A snapshot has the same inodes as its origin, and no program can set their change time."""
    try:
        found = os.lstat(f"{root}/{path}")
    except (FileNotFoundError, NotADirectoryError):
        return None
    return found.st_ino, found.st_ctime_ns


def _is_moved(old: Path, root: Path, path: str) -> bool:
    """Whether the administrator has replaced a package's directory with a link, or the reverse."""
    kinds = {_read_type(old / path), _read_type(root / path)}
    return kinds == {stat.S_IFDIR, stat.S_IFLNK} and not path.startswith(REINSTALLABLE)


def _is_inside(root: Path, path: str) -> bool:
    """Whether the path's directory is on the root's own file system, whatever links lead to it."""
    try:
        return (root / path).parent.stat().st_dev == root.stat().st_dev
    except OSError:
        return False


def _walk(root: Path, top: str) -> Iterator[str]:
    yield top
    if _read_type(root / top) == stat.S_IFDIR:
        for folder, folders, files in os.walk(root / top):
            relative = os.path.relpath(folder, root)
            yield from (f"{relative}/{name}" for name in (*folders, *files))


def _read_type(path: Path) -> int:
    """Return the type of a file, directory or link, and 0 for anything else or nothing."""
    try:
        kind = stat.S_IFMT(path.lstat().st_mode)
    except (FileNotFoundError, NotADirectoryError):
        return 0
    return kind if kind in (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK) else 0


def _read_digest(path: Path) -> str | None:
    if _read_type(path) != stat.S_IFREG:
        return "" if _read_type(path) else None
    return hashlib.md5(path.read_bytes(), usedforsecurity=False).hexdigest()


def _read(path: Path) -> str:
    return os.fsdecode(path.read_bytes()) if path.exists() else ""


if __name__ == "__main__":
    restore(*map(Path, sys.argv[1:]))
