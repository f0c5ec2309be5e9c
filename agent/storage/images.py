"""The file system that holds VM disk images as qcow2 files.

A libvirt pool on a volume group creates only thick volumes, and has no space if a thin pool fills
the group. The thin pool therefore holds one thin volume of its own size with a file system, and
libvirt gets a directory pool. On ZFS the directory is a dataset.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from agent.core.command_plan import Command
from agent.core.errors import OperatorRequiredError
from agent.core.lock import file_lock
from agent.core.operation import apply_plan
from agent.core.process import run
from agent.core.template import render
from agent.node.storage import MOUNTS, LvmThin, StorageKind, Zfs
from agent.storage.data_pools import DATA_POOLS
from agent.storage.mounts import read_mount_sources
from agent.storage.thin import IGNORE_THRESHOLD, MAPPER, read_pool_of

# libvirt's own folder for disks.
POOL_PATH = Path("/var/lib/libvirt/images")
VOLUME = "images"
# A volume has this name until its file system is complete.
UNFINISHED_VOLUME = "images.new"
# ZFS: a record holds one cluster of qcow2, so that a small write does not copy a large record.
RECORD_SIZE = "64K"
UNITS = Path("/etc/systemd/system")
GROWTH_LOCK = Path("/run/slipway/images-growth.lock")
# As in Debian, any user may traverse the directory, because QEMU must.
MODE = 0o711


class VmImageDirectoryMount:
    """A directory for VM disk images that has its own file system.

    `storage` backs the file system. Unless it is a thin pool or ZFS, the directory is an ordinary
    one.
    """

    def __init__(self, path: Path, storage: StorageKind, *, units: Path = UNITS) -> None:
        self.path = path
        self.storage = storage
        self._units = units

    def missing(self) -> tuple[str, ...]:
        """Return the reason why the file system is not ready, if any. Raises ToolMissing."""
        if self._own_file_system and not self.path.is_mount():
            return (f"{self.path} has no file system of its own",)
        return ()

    def make(self) -> None:
        """Create and mount the file system, and have it mounted at every boot.

        Raises OperatorRequiredError if a new file system would hide existing files. An existing one
        hides only files that were written while it was unmounted.
        """
        if self.missing():
            if self.path.is_dir() and any(self.path.iterdir()) and not self._made():
                raise OperatorRequiredError(
                    f"{self.path} has files, and is to become a file system of its own",
                    hint="move them away, run systemctl restart slipway-agent, and move them back",
                )
            self.path.mkdir(parents=True, exist_ok=True)
            apply_plan(self.commands())
            self.path.chmod(MODE)

    def commands(self) -> tuple[Command, ...]:
        """Return the commands that `make` runs."""
        match self.storage:
            case LvmThin(volume_group=group, thin_pool=pool) if pool and self.missing():
                return (*_make_volume(group, pool), *self._mount(f"/dev/{group}/{VOLUME}"))
            case Zfs(dataset=dataset) if self.missing():
                return (_make_dataset(f"{dataset}/{VOLUME}", self.path),)
        return ()

    def plan_activation(self) -> Iterator[Command]:
        """Plan to activate an existing thin volume before it is mounted.

        If the pool has lost a disk, this fails at once. The mount unit would wait for 90 seconds.
        """
        if isinstance(self.storage, LvmThin) and self.missing() and self._made():
            yield Command(("lvchange", "--activate", "y", f"{self.storage.volume_group}/{VOLUME}"))

    def _made(self) -> bool:
        match self.storage:
            case LvmThin(volume_group=group):
                return _exists(f"{group}/{VOLUME}")
            case Zfs(dataset=dataset):
                return _has_dataset(f"{dataset}/{VOLUME}")
        return False

    @property
    def _own_file_system(self) -> bool:
        match self.storage:
            case LvmThin(thin_pool=pool):
                return bool(pool)
            case Zfs():
                return True
        return False

    def _mount(self, device: str) -> Iterator[Command]:
        """Mount the device with a systemd unit, because fstab belongs to the administrator."""
        unit = mount_unit_name(self.path)
        text = render("agent/etc/systemd/system/images.mount", path=self.path, device=device)
        yield Command(("tee", str(self._units / unit)), input=text)
        yield Command(("systemctl", "enable", "--now", unit))


def grow_with_pools() -> None:
    """Keep each mounted `images` as large as its thin pool, however that has grown.

    Raises SlipwayError or OSError.
    """
    for path, device in read_mount_sources().items():
        is_ours = path == POOL_PATH or path.parent in (DATA_POOLS, MOUNTS)
        if is_ours and device.startswith(MAPPER) and device.endswith(f"-{VOLUME}"):
            with file_lock(GROWTH_LOCK):
                size, pool = read_pool_of(device)
                if pool and size < pool.data:
                    run(["lvextend", *IGNORE_THRESHOLD, "--size", f"{pool.data}b", device])
                # This also completes an interrupted run, and otherwise changes nothing.
                if pool:
                    run(["xfs_growfs", "-d", path])


def mount_unit_name(path: Path) -> str:
    """Return the name of the systemd mount unit for a path."""
    return run(["systemd-escape", "--path", "--suffix=mount", path]).stdout.strip()


def _make_volume(group: str, pool: str) -> Iterator[Command]:
    """Create an XFS thin volume as large as its pool, unless it exists.

    XFS supports reflink copies (virt-clone --reflink), and needs no fsck after a power failure.
    """
    volume, unfinished = f"{group}/{VOLUME}", f"{group}/{UNFINISHED_VOLUME}"
    if _exists(volume):
        return
    if _exists(unfinished):
        yield Command(("lvremove", "--yes", unfinished))
    # A percentage would refer to the group, which has no space left beside the pool.
    options = ["--noheadings", "--units", "k", "--nosuffix", "--options", "lv_size"]
    kib = int(float(run(["lvs", *options, f"{group}/{pool}"]).stdout))
    thin = ("--thin", "--virtualsize", f"{kib}k", "--name", UNFINISHED_VOLUME)
    yield Command(("lvcreate", "--yes", *IGNORE_THRESHOLD, *thin, f"{group}/{pool}"))
    yield Command(("mkfs.xfs", "-q", f"/dev/{unfinished}"))
    yield Command(("lvrename", unfinished, volume))


def _make_dataset(dataset: str, path: Path) -> Command:
    """Create the dataset, or mount it if it exists."""
    if _has_dataset(dataset):
        return Command(("zfs", "mount", dataset))
    properties = ("-o", f"mountpoint={path}", "-o", f"recordsize={RECORD_SIZE}")
    return Command(("zfs", "create", *properties, dataset))


def _has_dataset(dataset: str) -> bool:
    return run(["zfs", "list", "-H", dataset], check=False).status == 0


def _exists(volume: str) -> bool:
    return run(["lvs", volume], check=False).status == 0
