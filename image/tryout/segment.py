"""A private Ethernet segment: a bridge with tap devices in a new network namespace.

VMs and servers that the calling thread starts inside the namespace see only this network.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from agent.core.process import run

BRIDGE = "segment0"
# This host's address on the segment.
HOST_ADDRESS = "192.0.2.1"
NETWORK = "192.0.2.0/24"
LEASES = ("192.0.2.100", "192.0.2.120")


@contextmanager
def enter_test_network_namespace(taps: Sequence[str], idle: Sequence[str] = ()) -> Iterator[None]:
    """Create the segment, and move this thread into its namespace for the block. Needs root.

    Args:
        taps: The names of the tap devices that are ports of the bridge.
        idle: The names of tap devices that are connected to nothing.
    """
    before = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    os.unshare(os.CLONE_NEWNET)
    try:
        run(["ip", "link", "set", "lo", "up"])
        # Without STP, a port forwards immediately, before the firmware's DHCP times out.
        run(["ip", "link", "add", BRIDGE, "type", "bridge", "stp_state", "0", "forward_delay", "0"])
        run(["ip", "address", "add", f"{HOST_ADDRESS}/24", "dev", BRIDGE])
        run(["ip", "link", "set", BRIDGE, "up"])
        for tap in (*taps, *idle):
            run(["ip", "tuntap", "add", "dev", tap, "mode", "tap"])
            run(["ip", "link", "set", tap, "up"])
        for tap in taps:
            run(["ip", "link", "set", tap, "master", BRIDGE])
        yield
    finally:
        os.setns(before, os.CLONE_NEWNET)
        os.close(before)
