"""Pending Debian security updates, and a kernel that requires a reboot."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path

from agent.core.command import run
from agent.health.model import Health, Updates
from agent.node.boot.kernels import installed_kernels, select_with_zfs

ROOT = Path("/")
SECONDS = 120
# A simulation needs no lock, so an administrator's apt is not disturbed.
# Packages that are held or pinned until the next release are waiting too.
ARGV = (
    *("apt-get", "--simulate", "--quiet", "--ignore-hold", "-o", "Debug::NoLocking=true"),
    *("-o", "Dir::Etc::PreferencesParts=/nonexistent/", "dist-upgrade"),
)
SECURITY = re.compile(r"^Inst (\S+) .*Debian-Security", re.MULTILINE)


def read(before: Health, now: float) -> Updates:
    """Simulate an upgrade with apt's current package lists, without downloading new ones."""
    simulation = run(ARGV, timeout=SECONDS).stdout
    kernels = installed_kernels(ROOT)
    bootable = select_with_zfs(ROOT, kernels) or kernels
    unusable = kernels[: kernels.index(bootable[0])] if kernels else []
    return compose(simulation, bootable, os.uname().release, before.updates, now, unusable)


def compose(
    said: str,
    kernels: Sequence[str],
    running: str,
    before: Updates,
    now: float,
    unusable: Sequence[str] = (),
) -> Updates:
    """Determine the pending updates.

    Args:
        said: The output of apt's simulation.
        kernels: The bootable kernel versions, newest first.
        unusable: Newer kernels that lack the ZFS module, and so need a new Slipway release.
    """
    waiting = (*SECURITY.findall(said), *(f"linux-image-{version}" for version in unusable))
    return Updates(
        security=waiting,
        since=(before.since or now) if waiting else None,
        kernel=kernels[0] if kernels and kernels[0] != running else "",
    )
