"""Rollback: a snapshot of the root from before an upgrade.

The snapshot stays the default boot entry until the upgraded system has been verified.
"""

from __future__ import annotations

import json
import platform
import shutil
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from agent.core.command import run
from agent.core.commands import perform
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.proofs import NotProven
from agent.core.template import render
from agent.node import config
from agent.node.boot import trial
from agent.node.boot.esp import find_esp, mounted, update_esp
from agent.node.boot.kernels import startable_kernels
from agent.upgrade import restore
from agent.upgrade.model import CAME_BACK, FOLDER
from agent.upgrade.roots import OLD, BtrfsRoot, LvmRoot, Root, ZfsRoot

# This file exists as long as the snapshot, and holds the start time of the snapshot's upgrade.
KEPT = FOLDER / "old-system"
COPY = Path("/run/slipway/old-system")
PROGRAM = Path("/var/lib/slipway-take-over")
RESTORE = Path("/var/lib/slipway-restore.py")
UNITS = Path("/etc/systemd/system")
UNIT = "slipway-take-over.service"
WANTED = UNITS / "sysinit.target.wants" / UNIT
WEEK = 7 * 86400
# The files of the newer system that rollbacks have replaced, in one directory each.
REPLACED = FOLDER / "newer-system"
# The units that start guests.
GUEST_UNITS = ("libvirtd.service", "lxc.service", "slipway-resume.service")


def root_of_node() -> Root | None:
    """Return the root volume; None if it does not support snapshots. Raises SlipwayError."""
    asked = run(["findmnt", "--json", "--output", "SOURCE,FSTYPE,FSROOT,UUID", "/"]).stdout
    (found,) = json.loads(asked)["filesystems"]
    source, kind = found["source"], found["fstype"]
    if kind == "zfs":
        return ZfsRoot(source)
    if kind == "btrfs" and found["fsroot"] != "/":
        return BtrfsRoot(f"UUID={found['uuid']}", found["fsroot"].strip("/"))
    volumes = run(["lvs", "--noheadings", "--options", "vg_name,lv_name", source], check=False)
    if volumes.status == 0 and len(names := volumes.stdout.split()) == 2:
        # LVM hides a copy that is to be merged, and writes its name in brackets.
        return LvmRoot(names[0], names[1].strip("[]"), kind)
    return None


def keep(root: Root, begun: int) -> None:
    """Snapshot the root for the upgrade that started at `begun`, and select the snapshot for the
    next boot.

    It replaces an older snapshot, and is idempotent. Raises SlipwayError, and then leaves no new
    snapshot behind.
    """
    if kept() == begun:
        return
    if KEPT.exists():
        forget(root)
    settings = config.load()
    # 0 marks the snapshot as incomplete, in case the power fails now.
    write_atomically(KEPT, "0")
    perform(root.keep())
    try:
        _install_rollback_program(root)
        own = settings.boot.kernel_parameters
        for esp in _esps(settings):
            trial.offer_old(esp, platform.release(), root.parameters(own), own)
    except BaseException:
        forget(root)
        raise
    write_atomically(KEPT, str(begun))


def kept() -> int:
    """Return the start time of the upgrade that the snapshot belongs to; 0 without a snapshot."""
    return int(KEPT.read_text()) if KEPT.exists() else 0


def prove_kept() -> None:
    """Verify that the copy can be read, and give it this release's rollback program.

    Raises SlipwayError without such a copy: LVM invalidates a snapshot that is full.
    """
    root = root_of_node()
    if root is None or not kept():
        raise SlipwayError("its old system is not there any more")
    _install_rollback_program(root)


def is_old() -> bool:
    """Return whether the snapshot is older than its retention of one week."""
    return 0 < kept() < time.time() - WEEK


def start_next(system: trial.Next) -> None:
    """Select the next boot. "new" applies once, and then reverts to "old". Raises SlipwayError."""
    for esp in _esps(config.load()):
        trial.choose(esp, system)


def trust_new() -> None:
    """Make the new system the default; the old one stays in the menu. Raises SlipwayError."""
    for esp in _esps(config.load()):
        trial.trust_new(esp)


def forget(root: Root) -> None:
    """Delete the snapshot and its boot entry. Raises SlipwayError."""
    for esp in _esps(config.load()):
        trial.forget_old(esp)
    for each in root.forget():
        # A part of an incomplete snapshot may be missing.
        with suppress(NotProven):
            perform([each])
    KEPT.unlink(missing_ok=True)


def expire_replaced() -> bool:
    """Erase the files that rollbacks replaced over a week ago. Return whether others remain."""
    for folder in REPLACED.glob("*"):
        if folder.stat().st_mtime < time.time() - WEEK:
            shutil.rmtree(folder)
    return any(REPLACED.glob("*"))


def forget_return() -> None:
    """Delete the rollback marker, after the rollback has been reported to the cluster."""
    CAME_BACK.unlink(missing_ok=True)


def came_back() -> bool:
    """Return whether the node has been rolled back and has not reported that yet."""
    return CAME_BACK.exists()


def is_stuck() -> bool:
    """Return whether the node runs from the snapshot because its rollback failed."""
    return (WANTED.is_symlink() and not came_back()) or runs_from_copy()


def settle() -> None:
    """Finish a rollback: restore the normal boot menu with the old kernels. Raises SlipwayError."""
    sync_boot()
    for folder in _esps(config.load()):
        trial.forget_old(folder)
    KEPT.unlink(missing_ok=True)


def sync_boot() -> None:
    """Put the installed kernels and boot loaders on each ESP. Raises SlipwayError."""
    boot = config.load().boot
    if found := [esp for uuid in boot.esps if (esp := find_esp(uuid))]:
        kernels = startable_kernels(Path("/"), boot.kernel_parameters)
        for esp in found:
            update_esp(esp, kernels, boot.kernel_parameters, Path("/"))


def runs_from_copy() -> bool:
    """Whether the root is the snapshot on LVM. Raises SlipwayError."""
    root = root_of_node()
    return isinstance(root, LvmRoot) and root.volume == OLD


def take_over(root: Root, esps: Sequence[str] = ()) -> dict[Path, str]:
    """Return the files by which the copy rolls the root back when it boots.

    esps: the UUIDs of the node's EFI system partitions.
    """
    script = render(
        "agent/upgrade/take-over",
        mount=root.mount_new(),
        reserve=root.reserve(),
        settle=root.settle(),
        esps=esps,
        choice=trial.CHOICE,
        marker=CAME_BACK,
        replaced=REPLACED,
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


def _install_rollback_program(root: Root) -> None:
    with _mounted(root):
        for path, text in take_over(root, config.load().boot.esps).items():
            write_atomically(_below(path), text)
        wanted = _below(WANTED)
        if not wanted.is_symlink():
            wanted.parent.mkdir(parents=True, exist_ok=True)
            wanted.symlink_to(UNITS / UNIT)


def _below(path: Path) -> Path:
    return COPY / path.relative_to("/")


@contextmanager
def _mounted(root: Root) -> Iterator[None]:
    COPY.mkdir(parents=True, exist_ok=True)
    run(["mount", *root.mount(), COPY])
    try:
        yield
    finally:
        run(["umount", COPY])


def _esps(settings: config.NodeConfig) -> Iterator[Path]:
    """Mount and yield each ESP that is present. Raises SlipwayError if there is none."""
    found = [esp for uuid in settings.boot.esps if (esp := find_esp(uuid))]
    if not found:
        raise SlipwayError("none of the node's recorded boot disks is present", where="node.toml")
    for esp in found:
        with mounted(esp) as folder:
            yield folder
