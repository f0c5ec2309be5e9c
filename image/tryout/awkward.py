"""The server of `try --awkward`: a small PC on a network without supporting services.

It has no serial port, its hardware clock is eight hours fast, it reaches no time server, and DHCP
gives it an address in 10.0.3.0/24, LXC's default network. It can be observed only through its
screen, its reset, and SSH.
"""

from __future__ import annotations

import json
import time
from dataclasses import replace

from agent.core.errors import CommandTimeout
from image.tryout.errors import EmulationError
from image.tryout.install import AGENT_MILESTONES, InstalledNode
from image.tryout.machine import QemuVm
from image.tryout.spec import UserNetwork, VmSpec
from image.tryout.wait import wait_until

NETWORK = "10.0.3.0/24"
CLOCK_ERROR_SECONDS = 8 * 3600
POLL_SECONDS = 15


def make_quirky_hardware_spec(spec: VmSpec) -> VmSpec:
    """Return the spec of such a server, with the same disks and forwarded ports."""
    [nic] = spec.nics
    assert isinstance(nic.network, UserNetwork)
    network = replace(nic.network, cidr=NETWORK, isolated=True)
    nics = (replace(nic, network=network),)
    return replace(spec, nics=nics, serial_port=False, rtc_offset=CLOCK_ERROR_SECONDS)


def poll_until_ready(node: InstalledNode, machine: QemuVm) -> dict[str, float]:
    """Poll over SSH until the node is ready, and return the seconds since power-on by milestone.

    Raises:
        EmulationError: The agent has stopped trying, or the timeout has expired.
    """

    def is_ready() -> bool | None:
        try:
            answer = node.ssh.run(["slipway", "status", "--json"], check=False).stdout
        except CommandTimeout:
            return None
        status = json.loads(answer or "{}")
        if status.get("stage") in ("failed", "waiting for operator"):
            raise EmulationError(f"the node is not ready: {status['unmet']}", where=node.spec.name)
        return status.get("ready") or None

    limit = sum(milestone.limit for milestone in AGENT_MILESTONES) * node.spec.slowness
    wait_until(is_ready, limit, "the node to be ready", where=node.spec.name, interval=POLL_SECONDS)
    return {"ready": round(time.monotonic() - machine.power_on, 1)}
