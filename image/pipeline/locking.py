"""Choose the Debian packages of a build, and record them in a lock.

Every build installs from a lock. Without --locked it is the cache's, which the first build writes
and --refresh replaces.
"""

from __future__ import annotations

from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.process import run
from agent.node.stack import BACKPORTS, SoftwareStack
from image.core.cache import hash_inputs
from image.core.debian_archive import (
    BACKPORTED,
    PackageLists,
    fetch_package_lists,
    list_stack_packages,
)
from image.core.lock import (
    OPTIONAL_FIELDS,
    REQUIRED_FIELDS,
    LockedPackage,
    PackageLock,
    read_lock,
)
from image.media.iso import BOOT_LOADER_PACKAGES
from image.rootfs import ceph, debian_template, live, zfs, zfs_modules

# The groups of packages. Those in LAYERS hold only what they add to NODE.
NODE, LIVE, ZFS, TEMPLATE, COMPILER = "node", "live", "zfs", "template", "compiler"
CEPH = "ceph"
LAYERS = (LIVE, ZFS, CEPH)
# The packages of these groups are only unpacked, so their dependencies are not needed.
BOOT, SOURCE = "boot", "source"
# The programs of the tools tree whose version can change the bytes of the output.
TOOLS = (
    *("apt", "dosfstools", "dpkg", "gettext", "gpg", "grub-common", "liblzma5", "libzstd1"),
    *("mmdebstrap", "mtools", "python3-hatchling", "python3.13", "squashfs-tools", "tar"),
    *("xorriso", "zstd"),
)
LOCK_NAME = "slipway.lock"
# A published release keeps its lock here, with the packages that only a build needs.
BUILD_INPUTS_DIR = "build"

Requests = Mapping[str, list[str]]


def list_requests(stack: SoftwareStack) -> Requests:
    """Return, for each group, the packages that the build asks for by name."""
    headers = stack.kernel.replace("linux-image", "linux-headers")
    requests = {
        NODE: list_stack_packages(stack),
        LIVE: live.PACKAGES,
        ZFS: zfs.list_zfs_packages(stack),
        CEPH: ceph.list_ceph_packages(stack),
        TEMPLATE: debian_template.PACKAGES,
        COMPILER: (stack.kernel, headers, *zfs_modules.COMPILER_PACKAGES),
        BOOT: BOOT_LOADER_PACKAGES,
        SOURCE: (zfs_modules.SOURCE_PACKAGE,),
        # This is no group: it names source packages.
        BACKPORTS: BACKPORTED if stack.has_role(BACKPORTS) else (),
    }
    return {group: sorted(names) for group, names in requests.items() if names}


def read_tool_versions() -> dict[str, str]:
    """Return the versions of the tools that write the images."""
    lines = run(["dpkg-query", "--show", "--showformat=${Package} ${Version}\n", *TOOLS]).stdout
    return dict(line.split() for line in lines.splitlines())


def resolve_lock(requests: Requests, apt: Path) -> PackageLock:
    """Return a lock of the archive's newest packages. Raises CommandFailed."""
    fetching = fetch_package_lists(apt, ["zfs-modules"], backported=requests.get(BACKPORTS, ()))
    with fetching as lists, ThreadPoolExecutor() as threads:
        wanted = [group for group in requests if group != BACKPORTS]
        found = threads.map(lambda group: _resolve_group(group, requests, lists), wanted)
        versions = dict(zip(wanted, found, strict=True))
        groups: dict[str, list[str]] = {}
        for group, packages in versions.items():
            for name, version in packages.items():
                if group not in LAYERS or name not in versions[NODE]:
                    groups.setdefault(f"{name}={version}", []).append(group)
        # Of two archives with the same version, the first is the main one, which keeps it longer.
        shown = {f"{x['Package']}={x['Version']}": x for x in reversed(lists.describe(*groups))}
        date = lists.read_date()
    paragraphs = (shown[x] | {"Groups": " ".join(groups[x])} for x in sorted(groups))
    kept = (*REQUIRED_FIELDS, *OPTIONAL_FIELDS)
    locked = (LockedPackage({name: x[name] for name in kept if name in x}) for x in paragraphs)
    return PackageLock(date, requests, read_tool_versions(), tuple(locked))


def _resolve_group(group: str, requests: Requests, lists: PackageLists) -> dict[str, str]:
    if group in (BOOT, SOURCE):
        newest = lists.describe("--no-all-versions", *requests[group])
        return {each["Package"]: each["Version"] for each in newest}
    return lists.resolve([*(requests[NODE] if group in LAYERS else ()), *requests[group]])


def obtain_cached_lock(
    requests: Requests, apt: Path, folder: Path, *, refresh: bool = False
) -> tuple[PackageLock, list[str]]:
    """Return the cache's lock, and the packages that a refresh has changed in it.

    If no package has changed, the lock keeps its date, so that nothing is rebuilt.
    """
    inputs = {group: " ".join(names) for group, names in requests.items()}
    key = hash_inputs({**inputs, "sources": (apt / "sources.list").read_text()})
    path = folder / f"{key}.lock"
    with file_lock(path.with_suffix(".busy")):
        before = read_lock(path) if path.exists() else None
        if before and not refresh:
            return before, []
        newest = resolve_lock(requests, apt)
        changed = list_changed_packages(before, newest) if before else []
        if before and not changed:
            return before, []
        write_atomically(path, newest.format(), mode=0o644)
        return newest, changed


def list_changed_packages(old: PackageLock, new: PackageLock) -> list[str]:
    """Return the names of the packages that differ between two locks."""
    before, after = ({(x.name, x.sha256) for x in lock.packages} for lock in (old, new))
    return sorted({name for name, _ in before ^ after})


def find_lock_file(path: Path) -> Path:
    """Return `path`, or the lock inside it if it is the directory of a release."""
    return path / BUILD_INPUTS_DIR / LOCK_NAME if path.is_dir() else path


def read_matching_lock(path: Path, requests: Requests) -> PackageLock:
    """Read a lock. Raises SlipwayError unless it was written for these requests."""
    lock = read_lock(path)
    differing = {
        name
        for group in (*requests, BACKPORTS)
        for name in set(requests.get(group, ())) ^ set(lock.requested.get(group, ()))
    }
    if differing:
        raise SlipwayError(
            "the lock file was written for another stack or version of Slipway; they differ in: "
            + ", ".join(sorted(differing)),
            where=str(path),
            hint="Use the stack and the commit that it was written for, or run: ./build.sh lock",
        )
    return lock
