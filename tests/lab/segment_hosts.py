"""A foreign DHCP server on the test segment, and the traffic to a server there."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from agent.core.process import run
from image.tryout.segment import BRIDGE, LEASES
from tests.serve.wire import enter, namespace

OTHER_HOST = "192.0.2.2"
STOP_SECONDS = 10


def bytes_to(tap: str) -> int:
    """The bytes of all frames so far to the machine at this device of the segment."""
    (link,) = json.loads(run(["ip", "-json", "-stats", "link", "show", "dev", tap]).stdout)
    return int(link["stats64"]["tx"]["bytes"])


@contextmanager
def dhcp_server(folder: Path) -> Iterator[None]:
    """A host of its own on the segment that gives addresses, and nothing else."""
    arguments = [
        *("dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--port=0"),
        *("--log-facility=-", "--log-dhcp", "--user=root", "--bind-dynamic", "--interface=dhcp1"),
        *(f"--dhcp-range={LEASES[0]},{LEASES[1]},255.255.255.0,1h", "--dhcp-authoritative"),
        f"--dhcp-leasefile={folder / 'leases'}",
    ]
    folder.mkdir(parents=True, exist_ok=True)
    with namespace() as holder, (folder / "dhcp.log").open("wb") as output:
        peer = ("peer", "name", "dhcp1", "netns", str(holder))
        run(["ip", "link", "add", "dhcp0", "master", BRIDGE, "type", "veth", *peer])
        run(["ip", "link", "set", "dhcp0", "up"])
        run([*enter(holder), "ip", "address", "add", f"{OTHER_HOST}/24", "dev", "dhcp1"])
        run([*enter(holder), "ip", "link", "set", "dhcp1", "up"])
        process = subprocess.Popen(
            [*enter(holder), "setpriv", "--pdeathsig", "KILL", "--", *arguments],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
        try:
            yield
        finally:
            process.terminate()
            process.wait(STOP_SECONDS)
