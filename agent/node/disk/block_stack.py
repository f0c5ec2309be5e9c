"""Find the block devices below a file, directory or device, down to the whole disks."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

from agent.core.process import run
from agent.node.disk.arrays import BTRFS_SYSFS, list_zfs_pools

ZVOLS = Path("/dev/zvol")
ZVOL = "/dev/zd"


class BlockStack:
    """The node's storage stack. It caches its queries, so one instance is a snapshot in time."""

    def __init__(self) -> None:
        """Raises CommandFailed."""
        self._pools = {
            group.name: [str(Path(member.path).resolve()) for member in group.members]
            for group in list_zfs_pools({})
        }
        self._known: dict[str, frozenset[str]] = {}
        self._mounts: dict[int, str] = {}

    def below(self, place: str | Path) -> frozenset[str]:
        """Return a path or dataset together with everything that backs it.

        The result has the kernel paths of volumes, arrays, partitions and disks, the ZFS datasets
        and pools, and the sources of network mounts. Raises CommandFailed.
        """
        real = canonical_name(place)
        if real not in self._known:
            # This entry ends the recursion if the stack has a cycle.
            self._known[real] = frozenset([real])
            self._known[real] = frozenset([real]).union(*self._read_layers(real))
        return self._known[real]

    def _read_layers(self, place: str) -> Iterator[frozenset[str]]:
        if not place.startswith("/"):
            return iter([self._dataset(place)])
        return self._device(place) if Path(place).is_block_device() else self._file(place)

    def _device(self, device: str) -> Iterator[frozenset[str]]:
        columns = ["--inverse", "--list", "--noheadings", "--paths", "--output", "NAME"]
        names = run(["lsblk", *columns, device]).stdout.split()
        yield frozenset(names)
        for name in names:
            if name.startswith(ZVOL):
                yield from map(self._dataset, _datasets_at(name))

    def _file(self, path: str) -> Iterator[frozenset[str]]:
        columns = ["--json", "--first-only", "--output", "SOURCE,FSTYPE,UUID"]
        there = next(each for each in (Path(path), *Path(path).parents) if each.exists())
        if (device := there.stat().st_dev) not in self._mounts:
            self._mounts[device] = run(["findmnt", *columns, "--target", there], check=False).stdout
        found = self._mounts[device]
        for mount in json.loads(found)["filesystems"] if found else ():
            # For btrfs, findmnt appends the subvolume: /dev/sda3[/images].
            source = mount["source"].partition("[")[0]
            yield frozenset([source])
            if mount["fstype"] == "zfs":
                yield self._dataset(source)
            elif source.startswith("/dev/"):
                yield self.below(source)
                for other in (BTRFS_SYSFS / str(mount["uuid"]) / "devices").glob("*"):
                    yield self.below(f"/dev/{other.name}")

    def _dataset(self, name: str) -> frozenset[str]:
        parts = name.split("/")
        above = {"/".join(parts[:count]) for count in range(1, len(parts) + 1)}
        return frozenset(above).union(*map(self.below, self._pools.get(parts[0], ())))


def canonical_name(place: str | Path) -> str:
    """Return the canonical path of a file, directory or device. A dataset name is unchanged."""
    return str(Path(place).resolve()) if str(place).startswith("/") else str(place)


def _datasets_at(device: str) -> Iterator[str]:
    """Yield the zvol behind a /dev/zdN device."""
    for link in ZVOLS.rglob("*"):
        if link.is_symlink() and str(link.resolve()) == device:
            yield str(link.relative_to(ZVOLS))
