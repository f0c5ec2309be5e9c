"""Pending Debian security updates, and a kernel that requires a reboot."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path

from agent.core.process import run
from agent.monitoring.health.model import HealthReport, PendingUpdates
from agent.node.boot.kernels import installed_kernels, select_with_zfs

ROOT = Path("/")
APT_TIMEOUT = 120
# A simulation needs no lock, so an administrator's apt is not disturbed.
# Packages that are held or pinned until the next release are waiting too.
SIMULATE_UPGRADE_COMMAND = (
    *("apt-get", "--simulate", "--quiet", "--ignore-hold", "-o", "Debug::NoLocking=true"),
    *("-o", "Dir::Etc::PreferencesParts=/nonexistent/", "dist-upgrade"),
)
SECURITY_UPDATE_PATTERN = re.compile(r"^Inst (\S+) .*Debian-Security", re.MULTILINE)


def read_pending_updates(before: HealthReport, now: float) -> PendingUpdates:
    """Simulate an upgrade with apt's current package lists, without downloading new ones."""
    simulation = run(SIMULATE_UPGRADE_COMMAND, timeout=APT_TIMEOUT).stdout
    kernels = installed_kernels(ROOT)
    bootable = select_with_zfs(ROOT, kernels) or kernels
    unusable = kernels[: kernels.index(bootable[0])] if kernels else []
    return build_pending_updates(
        simulation, bootable, os.uname().release, before.updates, now, unusable
    )


def build_pending_updates(
    output: str,
    kernels: Sequence[str],
    running: str,
    before: PendingUpdates,
    now: float,
    unusable: Sequence[str] = (),
) -> PendingUpdates:
    """Determine the pending updates.

    Args:
        output: The output of apt's simulation.
        kernels: The bootable kernel versions, newest first.
        unusable: Newer kernels that lack the ZFS module, and so need a new Slipway release.
    """
    waiting = (
        *SECURITY_UPDATE_PATTERN.findall(output),
        *(f"linux-image-{version}" for version in unusable),
    )
    return PendingUpdates(
        security=waiting,
        since=(before.since or now) if waiting else None,
        kernel=kernels[0] if kernels and kernels[0] != running else "",
    )
