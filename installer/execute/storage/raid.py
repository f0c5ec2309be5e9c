"""Software RAID."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run
from agent.node.disk.devices import wait_for_devices
from installer.plan.storage_actions import CreateRaid

# The offset of the data on each member, after the superblock, the bitmap and the bad block list. By
# default mdadm reserves up to 128 MiB for reshaping, which a mirror never needs.
DATA_OFFSET = "2M"


def create_raid(action: CreateRaid, target: Path) -> None:
    """Create an md array with the homehost "any", so that it has the same name on every system.

    The initial resync is deferred until the node boots, because it would slow the installation.
    """
    identity = ["--homehost=any", f"--name={action.name}", "--metadata=1.2"]
    shape = [f"--level={action.level}", f"--raid-devices={len(action.members)}"]
    details = ["--bitmap=internal", f"--data-offset={DATA_OFFSET}"]
    run(["mdadm", "--create", action.device, "--run", *identity, *shape, *details, *action.members])
    # mdadm waits for udev to create the device, but silently times out after a few seconds.
    wait_for_devices([action.device])
    kernel_name = Path(action.device).resolve().name
    Path("/sys/class/block", kernel_name, "md/sync_action").write_text("frozen\n")
