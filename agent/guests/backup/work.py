"""Backs up and restores guests: reads the node's state, plans, and runs the plan."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from contextlib import nullcontext
from datetime import UTC, datetime
from pathlib import Path
from xml.etree import ElementTree

from agent.cluster import local
from agent.core import formats
from agent.core.command import run
from agent.core.commands import Command, explain, perform, warn
from agent.core.errors import SlipwayError
from agent.core.lock import locked
from agent.guest_model.container import ContainerConfig
from agent.guest_model.policy import Operation, judge
from agent.guests.backup import folder, own, plan, vms
from agent.guests.backup.model import (
    KINDS,
    Backup,
    Kind,
    choose,
    folder_of,
    list_backups,
    name_of,
    outdated,
)
from agent.guests.containers import look, lxc
from agent.guests.containers.model import CONFIGURATION
from agent.guests.containers.model import folder_of as container_folder
from agent.guests.definitions.model import check_name
from agent.node import config
from agent.node.guest_lock import lock_guest
from agent.node.storage import Directory
from agent.storages import registry
from agent.storages.images import POOL_PATH

# The backup directory on a storage, beside the disks.
FOLDER = "backup"
LOCK = Path("/run/slipway-backup.lock")
# The types of libvirt pools whose volumes are files, and those whose volumes are block devices.
FILES, DEVICES = ("dir", "fs", "netfs"), ("zfs", "logical")


def place_of(word: str) -> Path:
    """Return the directory of a backup target: a path or a storage name. Raises SlipwayError."""
    if word.startswith("/"):
        if not Path(word).is_dir():
            raise SlipwayError("the backup directory does not exist", where=word)
        return Path(word)
    storage = registry.load().get(word)
    if storage is None:
        raise SlipwayError(f"there is no storage {word}", hint="see: slipway storage list")
    root = storage.folder(word)
    if root is None:
        raise SlipwayError("this storage cannot hold backup files", where=f"storage {word}")
    if storage.MOUNTED and not root.is_mount():
        raise SlipwayError("the storage is not mounted", where=f"storage {word}")
    folder.check_inside(root / FOLDER, root)
    return root / FOLDER


def guests() -> dict[str, Kind]:
    """Return the kind of every guest that this node backs up, by name."""
    return own.own()


def _report_busy() -> None:
    # Two schedules may come due at once.
    print("another backup is running; waiting for it to finish", file=sys.stderr, flush=True)


def run_backups(
    names: Sequence[str], place: Path, keep: int, *, show: bool, lock: Path = LOCK
) -> tuple[str, ...]:
    """Back up the guests one after the other, and return a message for each failure.

    `keep` is the retention per guest. Older backups are deleted after the new one is complete.
    """
    with nullcontext() if show else locked(lock, _report_busy):
        return _run_backups(names, place, keep, show=show)


def _run_backups(names: Sequence[str], place: Path, keep: int, *, show: bool) -> tuple[str, ...]:
    known, failed = guests(), []
    for name in names:
        try:
            kind = known.get(check_name(name))
            if kind is None:
                raise SlipwayError(f"there is no guest {name}")
            with lock_guest(name, "backup", skip=show):
                _run(_plan(name, kind, place), show=show)
            _run(plan.forget(_outdated(name, kind, place, keep)), show=show)
        except (SlipwayError, OSError) as error:
            failed.append(f"{name}: {error}")
    return tuple(failed)


def _outdated(name: str, kind: Kind, place: Path, keep: int) -> tuple[Backup, ...]:
    """Return the expired backups of the guest that owns the newest backup of this name."""
    own = list_backups(place, kind, name)
    return outdated(own, kind, name, keep, own[-1].owner) if own else ()


def _plan(name: str, kind: Kind, place: Path) -> tuple[Command, ...]:
    folder.check_inside(folder_of(place, kind, name), place)
    time = name_of(datetime.now(UTC), [each.time for each in list_backups(place, kind, name)])
    if kind == "vm":
        return vms.plan_backup(name, place, time)
    seen = own.container(name)
    if not seen.configuration:
        raise SlipwayError("its configuration is missing", where=str(container_folder(name)))
    for part in judge(ContainerConfig(seen.configuration).parts, Operation.BACKUP).omitted:
        warn(f"{name}: not in the backup: {part}")
    storage = seen.record.storage
    for path in look.list_nested_subvolumes(name, storage):
        warn(f"{name}: not in the backup: btrfs subvolume {path}")
    leftover = look.has_disk(plan.copy_of(name), storage)
    return plan.backup_container(place, seen, look.volumes(storage), time, leftover=leftover)


def restore(
    guest: str,
    place: Path,
    time: str | None,
    name: str,
    storage: str | None = None,
    *,
    show: bool,
) -> None:
    """Restore `guest` as `name`. Raises SlipwayError if that name is in use.

    `storage` is the pool for its disks; the default is the node's guest storage.
    """
    found = [each for kind in KINDS for each in list_backups(place, kind, check_name(guest))]
    backup = choose(found, guest, time)
    folder.check_files(backup.path, place)
    if (version := backup.path / formats.KEY).exists():
        formats.check(folder.read_text(version), backup.path)
    with lock_guest(check_name(name), "restore", skip=show):
        _restore(backup, name, storage, show=show)


def _restore(backup: Backup, name: str, storage: str | None, *, show: bool) -> None:
    if name in own.taken():
        raise SlipwayError(
            f"a guest named {name} already exists", hint="delete it first, or use --as NEW_NAME"
        )
    if backup.kind == "vm":
        commands = _restore_vm(backup, name, storage, show=show)
    else:
        commands = _restore_container(backup, name, storage)
    tell = (plan.TELL,) if local.configured() else ()
    _run((*commands, *tell), show=show)


def _restore_vm(
    backup: Backup, name: str, storage: str | None, *, show: bool
) -> tuple[Command, ...]:
    images, devices = _pool(storage) if storage else (_images(), False)
    if storage and devices:
        return vms.plan_restore(backup, name, images, POOL_PATH, storage, show=show)
    return vms.plan_restore(backup, name, images, images, show=show)


def _pool(name: str) -> tuple[Path, bool]:
    """Return a pool's directory, and whether its volumes are devices. Raises SlipwayError."""
    pool = ElementTree.fromstring(run(["virsh", "pool-dumpxml", name]).stdout)
    kind, path = pool.get("type"), pool.findtext("target/path")
    if path is None or kind not in (*FILES, *DEVICES):
        raise SlipwayError(
            f"disks cannot be restored to a pool of type {kind}",
            where=f"storage {name}",
            hint="restore them to another pool, then copy them with this storage's own tools",
        )
    return Path(path), kind in DEVICES


def _images() -> Path:
    """Return the directory of libvirt's pool `local`, which holds the disks of new VMs."""
    storage = config.load().storage
    return storage.path if isinstance(storage, Directory) else POOL_PATH


def _restore_container(backup: Backup, name: str, storage: str | None) -> tuple[Command, ...]:
    if name != backup.guest:
        raise SlipwayError(
            "--as is not supported for containers",
            hint=f"restore it without --as, then run: slipway container clone {backup.guest} {name}",
        )
    if look.is_taken(name):
        raise SlipwayError(
            "the container's directory already exists", where=str(container_folder(name))
        )
    record = look.record_in(backup.path)
    settings = config.load()
    # A backup is not trusted, so it may name only storage that this node has configured.
    if storage or record.storage not in (settings.storage, *settings.data_pools.values()):
        own = look.choose_storage(settings, storage)
        record = record.model_copy(update={"storage": own})
    volumes = look.volumes(record.storage)
    saved = folder.read_text(backup.path / CONFIGURATION)
    text, left = lxc.restored(saved, name, volumes.rootfs(name))
    if left:
        lines = "\n".join(f"  {line}" for line in left)
        print(
            f"these configuration lines were not restored; review them:\n{lines}", file=sys.stderr
        )
    return plan.restore_container(backup, record, volumes, text)


def _run(commands: Sequence[Command], *, show: bool) -> None:
    if not show:
        perform(commands)
    elif commands:
        print(explain(commands))
