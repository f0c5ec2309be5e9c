"""The system as it was before an upgrade: kept beside the new one, and next to start until that has
proved itself.
"""

from __future__ import annotations

import json
import platform
import time
from collections.abc import Iterator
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
from agent.node.storage import MOUNTS
from agent.upgrade.model import CAME_BACK, FOLDER
from agent.upgrade.roots import OLD, BtrfsRoot, LvmRoot, Root, ZfsRoot

# When the upgrade began that it was copied for, seconds since 1970; there for as long as the copy.
KEPT = FOLDER / "old-system"
COPY = Path("/run/slipway/old-system")
# In nothing that is taken along.
PROGRAM = Path("/var/lib/slipway-take-over")
UNITS = Path("/etc/systemd/system")
UNIT = "slipway-take-over.service"
WANTED = UNITS / "sysinit.target.wants" / UNIT
WEEK = 7 * 86400
# What the cluster, guests and people have changed meanwhile is not turned back.
TAKEN_ALONG = (
    *("etc/corosync", "etc/hosts", "etc/libvirt/lxc", "etc/libvirt/qemu", "etc/libvirt/secrets"),
    *("etc/libvirt/storage", "etc/NetworkManager/system-connections", "etc/pacemaker", "etc/ssh"),
    *("etc/passwd", "etc/shadow", "etc/group", "etc/gshadow", "etc/subuid", "etc/subgid"),
    *("etc/slipway", "home", "root", "srv"),
    *("etc/systemd/system/slipway-backup-*", "etc/systemd/system/*.wants/slipway-backup-*"),
    *("var/lib/corosync", "var/lib/libvirt", "var/lib/lxc", "var/lib/pacemaker", "var/lib/pcsd"),
    *("var/lib/slipway", "var/log", "var/mail", "var/spool"),
)
# Disks of guests have file systems of their own, and are the same for both systems.
GUESTS = (Path("/var/lib/libvirt/images"), Path("/var/lib/slipway/guests"), MOUNTS)


def root_of_node() -> Root | None:
    """What the root lies on; None for one of which no copy can be made. Raises SlipwayError."""
    asked = run(["findmnt", "--json", "--output", "SOURCE,FSTYPE,FSROOT,UUID", "/"]).stdout
    (found,) = json.loads(asked)["filesystems"]
    source, kind = found["source"], found["fstype"]
    if kind == "zfs":
        return ZfsRoot(source)
    if kind == "btrfs" and found["fsroot"] != "/":
        subvolume = found["fsroot"].strip("/")
        listed = run(["btrfs", "subvolume", "list", "-o", "/"]).stdout.splitlines()
        paths = (line.partition(" path ")[2] for line in listed)
        inside = tuple(path.removeprefix(f"{subvolume}/") for path in paths)
        return BtrfsRoot(f"UUID={found['uuid']}", subvolume, inside)
    volumes = run(["lvs", "--noheadings", "--options", "vg_name,lv_name", source], check=False)
    if volumes.status == 0 and len(names := volumes.stdout.split()) == 2:
        # LVM hides a copy that is to be merged, and writes its name in brackets.
        return LvmRoot(names[0], names[1].strip("[]"), kind)
    return None


def keep(root: Root, begun: int) -> None:
    """Copy the system for the upgrade that began then, in the place of an older copy, and have it
    start next. Safe to repeat. Raises SlipwayError; then nothing has changed.
    """
    if kept() == begun:
        return
    if KEPT.exists():
        forget(root)
    settings = config.load()
    # A copy that is not whole, should the power fail now.
    write_atomically(KEPT, "0")
    perform(root.keep())
    try:
        with _mounted(root):
            _teach(root)
        own = settings.boot.kernel_parameters
        for esp in _esps(settings):
            trial.offer_old(esp, platform.release(), root.parameters(own), own)
    except BaseException:
        forget(root)
        raise
    write_atomically(KEPT, str(begun))


def kept() -> int:
    """When the upgrade began that there is a copy for; 0 without one."""
    return int(KEPT.read_text()) if KEPT.exists() else 0


def prove_kept() -> None:
    """Raises SlipwayError without a copy that can be read: LVM gives up one that is full."""
    root = root_of_node()
    if root is None or not kept():
        raise SlipwayError("its old system is not there any more")
    with _mounted(root):
        pass


def is_old() -> bool:
    """Whether a copy is older than a person may need it."""
    return 0 < kept() < time.time() - WEEK


def start_next(system: trial.Next) -> None:
    """Choose what starts next: the new system once, then the old one. Raises SlipwayError."""
    for esp in _esps(config.load()):
        trial.choose(esp, system)


def trust_new() -> None:
    """The new system starts from now on; the old one stays in the menu. Raises SlipwayError."""
    for esp in _esps(config.load()):
        trial.trust_new(esp)


def forget(root: Root) -> None:
    """Remove the copy. Raises SlipwayError."""
    for esp in _esps(config.load()):
        trial.forget_old(esp)
    for each in root.forget():
        # Of one that is not whole a part may be missing.
        with suppress(NotProven):
            perform([each])
    KEPT.unlink(missing_ok=True)


def forget_return() -> None:
    """The others know that the old system is back."""
    CAME_BACK.unlink(missing_ok=True)


def came_back() -> bool:
    """Whether this is the old system, since a new one has failed."""
    return CAME_BACK.exists()


def is_stuck() -> bool:
    """Whether this is the copy, which has not managed to become the root."""
    return WANTED.is_symlink()


def settle() -> None:
    """The old system is the node's own again, with its kernels in the menu. Raises SlipwayError."""
    boot = config.load().boot
    kernels = startable_kernels(Path("/"), boot.kernel_parameters)
    for uuid in boot.esps:
        if esp := find_esp(uuid):
            update_esp(esp, kernels, boot.kernel_parameters, Path("/"))
    for folder in _esps(config.load()):
        trial.forget_old(folder)
    KEPT.unlink(missing_ok=True)
    root = root_of_node()
    if isinstance(root, LvmRoot) and root.volume != OLD:
        # The initrd begins the merge, and nobody waits for its end: the copy would keep its name.
        run(["vgchange", "--poll", "y", root.group])


def runs_from_copy() -> bool:
    """LVM takes a copy back at the next start. Raises SlipwayError."""
    root = root_of_node()
    return isinstance(root, LvmRoot) and root.volume == OLD


def take_over(root: Root) -> dict[Path, str]:
    """The program by which the copy takes over when it starts, and its unit. Pure."""
    script = render(
        "agent/upgrade/take-over",
        mount=root.mount_new(),
        paths=TAKEN_ALONG,
        guests=" ".join(f"--exclude={path}" for path in GUESTS),
        settle=root.settle(),
        marker=CAME_BACK,
    )
    unit = render("agent/upgrade/take-over.service", program=PROGRAM)
    return {PROGRAM: script, UNITS / UNIT: unit}


def _teach(root: Root) -> None:
    for path, text in take_over(root).items():
        write_atomically(_below(path), text)
    wanted = _below(WANTED)
    wanted.parent.mkdir(parents=True, exist_ok=True)
    wanted.unlink(missing_ok=True)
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
    """Each of the node's ESPs that is there, mounted. Raises SlipwayError when none is."""
    found = [esp for uuid in settings.boot.esps if (esp := find_esp(uuid))]
    if not found:
        raise SlipwayError("the node starts from no disk that Slipway knows", where="node.toml")
    for esp in found:
        with mounted(esp) as folder:
            yield folder
