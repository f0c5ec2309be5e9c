"""Rollback: a snapshot of the root from before an upgrade.

The snapshot stays the default boot entry until the upgraded system has been verified.
"""

from __future__ import annotations

import json
import platform
import shutil
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.preconditions import PreconditionError
from agent.core.process import run
from agent.core.template import render
from agent.lifecycle.upgrade import restore
from agent.lifecycle.upgrade.model import FOLDER, ROLLBACK_MARKER
from agent.lifecycle.upgrade.root_snapshots import (
    SNAPSHOT_NAME,
    BtrfsRoot,
    LvmRoot,
    RootVolume,
    ZfsRoot,
)
from agent.node import config
from agent.node.boot import fallback_menu
from agent.node.boot.esp import Esp, find_esp, mount_esp, update_esp
from agent.node.boot.kernels import list_bootable_kernels
from agent.node.disk.arrays import read_btrfs_uuid

# This file exists as long as the snapshot, and holds the start time of the snapshot's upgrade.
SNAPSHOT_MARKER = FOLDER / "old-system"
SNAPSHOT_MOUNT = Path("/run/slipway/old-system")
PROGRAM = Path("/var/lib/slipway-take-over")
RESTORE = Path("/var/lib/slipway-restore.py")
UNITS = Path("/etc/systemd/system")
UNIT = "slipway-take-over.service"
WANTED = UNITS / "sysinit.target.wants" / UNIT
# usr/lib/slipway/keep-space deletes this file on a full disk. A snapshot must not hold its blocks.
BTRFS_RESERVE = Path("/var/lib/slipway/reserve")
WEEK = 7 * 86400
# The files of the newer system that rollbacks have replaced, in one directory each.
REPLACED = FOLDER / "newer-system"
# The units that start guests, and those of Ceph, whose monitor would start from an outdated store.
GUEST_UNITS = (
    *("libvirtd.service", "lxc.service", "slipway-resume.service"),
    *("ceph-mon@.service", "slipway-ceph.service"),
)


def detect_root_volume() -> RootVolume | None:
    """Return the root volume; None if a snapshot cannot be taken or booted. Raises SlipwayError."""
    if config.is_adopted():
        return None
    asked = run(["findmnt", "--json", "--output", "SOURCE,FSTYPE,FSROOT,UUID", "/"]).stdout
    (found,) = json.loads(asked)["filesystems"]
    source, kind = found["source"], found["fstype"]
    if kind == "zfs":
        return ZfsRoot(source)
    if kind == "btrfs" and found["fsroot"] != "/":
        uuid = found["uuid"] or read_btrfs_uuid("/")
        return BtrfsRoot(f"UUID={uuid}", found["fsroot"].strip("/"))
    volumes = run(["lvs", "--noheadings", "--options", "vg_name,lv_name", source], check=False)
    if volumes.status == 0 and len(names := volumes.stdout.split()) == 2:
        # LVM hides a copy that is to be merged, and writes its name in brackets.
        return LvmRoot(names[0], names[1].strip("[]"), kind)
    return None


def create_root_snapshot(root: RootVolume, begun: int) -> None:
    """Snapshot the root for the upgrade that started at `begun`, and select the snapshot for the
    next boot.

    It replaces an older snapshot, and is idempotent. Raises SlipwayError, and then leaves no new
    snapshot behind.
    """
    if read_snapshot_time() == begun:
        return
    if SNAPSHOT_MARKER.exists():
        delete_root_snapshot(root)
    settings = config.load()
    # 0 marks the snapshot as incomplete, in case the power fails now.
    write_atomically(SNAPSHOT_MARKER, "0")
    run_plan(root.keep())
    try:
        _install_rollback_program(root)
        own = settings.boot.kernel_parameters
        for esp in _esps(settings):
            fallback_menu.add_fallback_entry(esp, platform.release(), root.parameters(own), own)
    except BaseException:
        delete_root_snapshot(root)
        raise
    write_atomically(SNAPSHOT_MARKER, str(begun))


def read_snapshot_time() -> int:
    """Return the start time of the upgrade that the snapshot belongs to; 0 without a snapshot."""
    return int(SNAPSHOT_MARKER.read_text()) if SNAPSHOT_MARKER.exists() else 0


def verify_and_prepare_snapshot() -> None:
    """Verify that the copy can be read, and update its rollback program and its boot entries.

    Raises SlipwayError without such a copy: LVM invalidates a snapshot that is full.
    """
    if config.is_adopted():
        raise SlipwayError("an adopted node keeps no old system")
    root = detect_root_volume()
    if root is None or not read_snapshot_time():
        raise SlipwayError("its old system is not there any more")
    _install_rollback_program(root)
    settings = config.load()
    own = settings.boot.kernel_parameters
    with ExitStack() as stack:
        folders = [stack.enter_context(mount_esp(esp)) for esp in _find_esps(settings)]
        fallback_menu.refresh_fallback_entries(folders, root.parameters(own), own)


def is_snapshot_expired() -> bool:
    """Return whether the snapshot is older than its retention of one week."""
    return 0 < read_snapshot_time() < time.time() - WEEK


def select_next_boot_system(system: fallback_menu.BootChoice) -> None:
    """Select the next boot. "new" applies once, and then reverts to "old". Raises SlipwayError."""
    for esp in _esps(config.load()):
        fallback_menu.select_next_boot(esp, system)


def confirm_new_system() -> None:
    """Make the new system the default; the old one stays in the menu. Raises SlipwayError."""
    for esp in _esps(config.load()):
        fallback_menu.confirm_new_system(esp)


def delete_root_snapshot(root: RootVolume) -> None:
    """Delete the snapshot and its boot entry. Raises SlipwayError."""
    for esp in _esps(config.load()):
        fallback_menu.delete_fallback_entry(esp)
    for each in root.forget():
        # A part of an incomplete snapshot may be missing.
        with suppress(PreconditionError):
            run_plan([each])
    SNAPSHOT_MARKER.unlink(missing_ok=True)


def prune_files_replaced_by_rollback() -> bool:
    """Erase the files that rollbacks replaced over a week ago. Return whether others remain."""
    for folder in REPLACED.glob("*"):
        if folder.stat().st_mtime < time.time() - WEEK:
            shutil.rmtree(folder)
    return any(REPLACED.glob("*"))


def delete_rollback_marker() -> None:
    """Delete the rollback marker, after the rollback has been reported to the cluster."""
    ROLLBACK_MARKER.unlink(missing_ok=True)


def has_unreported_rollback() -> bool:
    """Return whether the node has been rolled back and has not reported that yet."""
    return ROLLBACK_MARKER.exists()


def has_rollback_failed() -> bool:
    """Return whether the node runs from the snapshot because its rollback failed."""
    return (WANTED.is_symlink() and not has_unreported_rollback()) or runs_from_snapshot()


def finish_rollback() -> None:
    """Finish a rollback: restore the normal boot menu with the old kernels. Raises SlipwayError."""
    sync_boot()
    for folder in _esps(config.load()):
        fallback_menu.delete_fallback_entry(folder)
    SNAPSHOT_MARKER.unlink(missing_ok=True)


def sync_boot() -> None:
    """Put the installed kernels and boot loaders on each ESP. Raises SlipwayError."""
    boot = config.load().boot
    if found := [esp for uuid in boot.esps if (esp := find_esp(uuid))]:
        kernels = list_bootable_kernels(Path("/"), boot.kernel_parameters)
        for esp in found:
            update_esp(esp, kernels, boot.kernel_parameters, Path("/"))


def runs_from_snapshot() -> bool:
    """Whether the root is the snapshot on LVM. Raises SlipwayError."""
    root = detect_root_volume()
    return isinstance(root, LvmRoot) and root.volume == SNAPSHOT_NAME


def render_rollback_files(root: RootVolume, esps: Sequence[str] = ()) -> dict[Path, str]:
    """Return the files by which the copy rolls the root back when it boots.

    esps: the UUIDs of the node's EFI system partitions.
    """
    script = render(
        "agent/upgrade/take-over",
        mount=root.mount_new(),
        reserve=root.reserve(),
        settle=root.settle(),
        esps=esps,
        choice=fallback_menu.CHOICE_FILE,
        marker=ROLLBACK_MARKER,
        replaced=REPLACED,
        reserve_file=BTRFS_RESERVE,
        program=PROGRAM,
        restore=RESTORE,
        units=UNITS,
        unit=UNITS / UNIT,
        wanted=WANTED,
    )
    no_guests = render("agent/upgrade/no-guests.conf", program=PROGRAM)
    return {
        RESTORE: Path(restore.__file__).read_text(),
        PROGRAM: script,
        UNITS / UNIT: render("agent/upgrade/take-over.service", program=PROGRAM),
        **{UNITS / f"{unit}.d/slipway-take-over.conf": no_guests for unit in GUEST_UNITS},
    }


def _install_rollback_program(root: RootVolume) -> None:
    """This also runs on a snapshot that the previous release has taken."""
    if isinstance(root, ZfsRoot):
        run_plan([root.plan_reservation()])
    with _mounted(root):
        _below(BTRFS_RESERVE).unlink(missing_ok=True)
        for path, text in render_rollback_files(root, config.load().boot.esps).items():
            write_atomically(_below(path), text, mode=0o644)
        wanted = _below(WANTED)
        if not wanted.is_symlink():
            wanted.parent.mkdir(parents=True, exist_ok=True)
            wanted.symlink_to(UNITS / UNIT)


def _below(path: Path) -> Path:
    return SNAPSHOT_MOUNT / path.relative_to("/")


@contextmanager
def _mounted(root: RootVolume) -> Iterator[None]:
    SNAPSHOT_MOUNT.mkdir(parents=True, exist_ok=True)
    run(["mount", *root.mount(), SNAPSHOT_MOUNT])
    try:
        yield
    finally:
        run(["umount", SNAPSHOT_MOUNT])


def _esps(settings: config.NodeConfig) -> Iterator[Path]:
    """Mount and yield each ESP that is present. Raises SlipwayError if there is none."""
    for esp in _find_esps(settings):
        with mount_esp(esp) as folder:
            yield folder


def _find_esps(settings: config.NodeConfig) -> list[Esp]:
    found = [esp for uuid in settings.boot.esps if (esp := find_esp(uuid))]
    if not found:
        raise SlipwayError("none of the node's recorded boot disks is present", where="node.toml")
    return found
