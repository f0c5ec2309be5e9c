"""Detach the surplus paths to a LUN. They return at the next boot."""

from __future__ import annotations

from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from installer.plan.storage_actions import DetachPaths


def detach_paths(action: DetachPaths, target: Path) -> None:
    """Raise SlipwayError if a device has become another disk."""
    for device in (Path(each) for each in action.devices if Path(each).exists()):
        wwn = run(["lsblk", "--nodeps", "--noheadings", "--output", "WWN", device]).stdout
        if wwn.strip() != action.wwn:
            raise SlipwayError(
                "this is no longer a path to the planned LUN; nothing was written",
                where=str(device),
                hint="Restart the installation.",
            )
        Path("/sys/block", device.name, "device/delete").write_text("1")
    run(["udevadm", "settle"])
