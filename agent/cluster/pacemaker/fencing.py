"""Watchdog fencing: this node's watchdog device and the timeouts.

Every node runs diskless sbd, which resets the node through its watchdog when it loses the cluster.
The other members wait until that must have happened. A hardware watchdog resets a server whose
kernel hangs; softdog, which runs in the kernel, does not.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from agent.core.errors import OperatorRequiredError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.core.template import render

# The kernel's first watchdog, hardware or not, which pcs and sbd use by default.
DEVICE = Path("/dev/watchdog")
CLASS = Path("/sys/class/watchdog")
SOFTDOG_IDENTITY = "Software Watchdog"
MODULES = Path("/etc/modules-load.d/slipway-watchdog.conf")
# From this cluster size on, messages are slow enough to need longer timeouts.
LARGE = 9


@dataclass(frozen=True)
class Watchdog:
    """A watchdog device. `identity` is the driver's name for it, and may be empty."""

    identity: str
    hardware: bool

    def __str__(self) -> str:
        kind = "hardware" if self.hardware else "software"
        return f"{DEVICE} ({self.identity or 'unknown'}, {kind})"


@dataclass(frozen=True)
class FencingTimeouts:
    """Fencing timeouts in seconds.

    Attributes:
        watchdog: A node that does not feed its watchdog for this long is reset.
        fencing: After this long, the others assume the reset (stonith-watchdog-timeout).
    """

    watchdog: int
    fencing: int


def choose_timeouts(nodes: int, *, device: bool = False) -> FencingTimeouts:
    """Return the timeouts for a cluster size. Fencing is at least twice the watchdog timeout.

    With a quorum device, Corosync waits up to 30 s for its vote (sync_timeout), and sbd does not
    trust a quorum that takes longer than the watchdog timeout.
    """
    if device:
        return FencingTimeouts(35, 70)
    return FencingTimeouts(15, 45) if nodes >= LARGE else FencingTimeouts(10, 30)


def choose_watchdog(identities: Iterable[str]) -> Watchdog | None:
    """Return the watchdog behind DEVICE, given all identities in the kernel's order."""
    first = next(iter(identities), None)
    return None if first is None else Watchdog(first, first != SOFTDOG_IDENTITY)


def find_watchdog(folder: Path = CLASS) -> Watchdog | None:
    """Return this node's watchdog, or None."""
    devices = sorted(folder.glob("watchdog[0-9]*"), key=lambda path: int(path.name[8:]))
    return choose_watchdog(_identity(device) for device in devices)


def ensure_watchdog(modules: Path = MODULES) -> Watchdog:
    """Return this node's watchdog. If it has none, load softdog now and at every boot.

    Raises CommandFailed if softdog does not load, and OperatorRequiredError if there is still none.
    """
    found = find_watchdog()
    if found is None:
        run(["modprobe", "softdog"])
        found = find_watchdog()
    if found is None:
        raise OperatorRequiredError(
            "the node has no watchdog, and the kernel offers none",
            hint="boot a kernel with the module softdog, or enable the server's hardware watchdog",
        )
    if not found.hardware and not modules.exists():
        write_atomically(
            modules, render("agent/etc/modules-load.d/slipway-watchdog.conf"), mode=0o644
        )
    return found


def format_watchdog_warning(watchdog: Watchdog | None) -> str:
    """Return a warning about a missing or software watchdog, or ""."""
    if watchdog is None:
        return "the node has no watchdog: it cannot be fenced"
    if watchdog.hardware:
        return ""
    return (
        "fencing depends on softdog, which does not reset a server whose kernel hangs: enable the "
        "server's hardware watchdog"
    )


def _identity(device: Path) -> str:
    try:
        return (device / "identity").read_text().strip()
    except OSError:
        return ""
