"""Whether the clock is synchronized, as systemd-timedated reads it from the kernel."""

from __future__ import annotations

from agent.core.errors import Retry
from agent.node.bus import GetBus, calls, system_bus

SERVICE = "org.freedesktop.timedate1"


def synchronized(bus: GetBus = system_bus) -> bool:
    """Return whether NTP controls the clock. Raises Retry if timedated is unreachable."""
    with calls(SERVICE):
        return bool(bus().get(SERVICE).NTPSynchronized)


def trusted() -> bool:
    """Return whether the clock is reliable enough to delete data that has expired."""
    try:
        return synchronized()
    except Retry:
        return False
