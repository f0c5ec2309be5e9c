"""Time dilation: slow down a VM's clocks, so that its CPUs appear faster.

Emulation is an order of magnitude slower than hardware, and slower still when VMs share CPUs, but
the timeouts of Corosync, SBD and Pacemaker stay the same. libfaketime slows the host's clocks as
QEMU sees them, and all of the VM's clocks and timers follow. See Gupta et al., "To Infinity and
Beyond: Time-Warped Network Emulation", NSDI 2006.

Dilation also speeds VMs up. Linux switches tasks 250 times a second, and QEMU flushes its address
and code lookup caches each time. On a slow host, that is half of its work.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

LIBFAKETIME = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"
# With a higher factor, the VM's idle waits cost as much time as is gained.
DILATION_FACTOR = 4


@dataclass(frozen=True)
class SlowedVmClock:
    """A slowed-down clock. VMs that communicate must share one.

    Attributes:
        factor: Host seconds per VM second.
        since: The moment at which the VM's clock and the host's agreed.
    """

    factor: int
    since: datetime

    def inside(self, now: datetime) -> datetime:
        """Return the VM's time when the host's time is `now`."""
        return self.since + (now - self.since) / self.factor


def wrap_with_slowed_clock(
    argv: Sequence[str], dilation: SlowedVmClock | None, now: datetime
) -> list[str]:
    """Wrap a QEMU command to run with this dilation, if any. It affects only emulated VMs."""
    if dilation is None:
        return list(argv)
    inside = dilation.inside(now).strftime("%Y-%m-%d %H:%M:%S")
    clock = f"FAKETIME=@{inside} x{1 / dilation.factor}"
    return ["env", f"LD_PRELOAD={LIBFAKETIME}", "TZ=UTC", clock, *argv]
