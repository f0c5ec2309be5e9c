"""Who answers at an address, asked on a real network of two computers."""

from __future__ import annotations

import json
import sys

from agent.core.process import run
from tests.serve.process import TOP
from tests.serve.wire import SERVER, Wire, enter, wire

__all__ = ["wire"]
MACHINE = "192.0.2.9"
ASK = """
import asyncio, sys
from image.serve.address_probe import addresses_in_use
addresses, macs = sys.argv[1].split(","), sys.argv[2:]
print(*sorted(asyncio.run(addresses_in_use(addresses, macs))))
"""


def test_addresses_that_somebody_has(wire: Wire) -> None:
    def found(*macs: str) -> list[str]:
        addresses = ",".join([SERVER, MACHINE, "192.0.2.20", "198.51.100.1", "2001:db8::1"])
        asked = [sys.executable, "-c", ASK, addresses, *macs]
        return run([*enter(wire.server), *asked], cwd=TOP).stdout.split()

    assert found() == [SERVER, MACHINE]
    (card,) = json.loads(run([*enter(wire.machine), "ip", "-json", "link", "show", "eth0"]).stdout)
    assert found(card["address"]) == [SERVER]
