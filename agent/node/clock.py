"""Whether the clock is synchronized, as systemd-timedated reads it from the kernel."""

from __future__ import annotations

from agent.core.errors import TransientError
from agent.node.system_bus import GetBus, retry_on_bus_error, system_bus

SERVICE = "org.freedesktop.timedate1"


def is_synchronized(bus: GetBus = system_bus) -> bool:
    """Return whether NTP controls the clock. Raises TransientError if timedated is unreachable."""
    with retry_on_bus_error(SERVICE):
        return bool(bus().get(SERVICE).NTPSynchronized)


def is_clock_trusted() -> bool:
    """Return whether the clock is reliable enough to delete data that has expired."""
    try:
        return is_synchronized()
    except TransientError:
        return False
