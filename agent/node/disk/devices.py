"""Wait for udev to create device nodes."""

from __future__ import annotations

from collections.abc import Iterable

from agent.core.process import run

# They appear within a second or two; a controller that resets itself may need longer, and so does
# udev on a busy machine.
WAIT_SECONDS = 60


def wait_for_devices(devices: Iterable[str]) -> None:
    """Wait until udev has made these paths in /dev. Raises CommandFailed when one is missing."""
    run(["udevadm", "wait", f"--timeout={WAIT_SECONDS}", "--settle", *devices])
