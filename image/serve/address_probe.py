"""Detect IPv4 address conflicts on the local network with ARP."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Collection
from socket import AF_INET, MSG_DONTROUTE, SOCK_DGRAM, socket

from agent.core.process import run

# The seconds to wait for ARP replies, enough for a busy network.
ARP_WAIT_SECONDS = 1.0
# An empty datagram to the discard port triggers the ARP request.
DISCARD = 9


async def addresses_in_use(addresses: Collection[str], macs: Collection[str]) -> frozenset[str]:
    """Return the IPv4 addresses that a host other than the machine with these NICs uses.

    Addresses outside this host's local networks count as free.
    """
    asked = [address for address in addresses if ":" not in address and _look_for(address)]
    if not asked:
        return frozenset()
    await asyncio.sleep(ARP_WAIT_SECONDS)
    owners = await asyncio.to_thread(_owners)
    return frozenset(x for x in asked if x in owners and owners[x] not in macs)


def _look_for(address: str) -> bool:
    """Make the kernel send an ARP request. Return False if the address is not on a local
    network.
    """
    with socket(AF_INET, SOCK_DGRAM) as probe:
        try:
            probe.sendto(b"", MSG_DONTROUTE, (address, DISCARD))
        except OSError:
            return False
    return True


def _owners() -> dict[str, str]:
    """Return the MAC addresses of the neighbours and of this host, by IP address."""
    neighbours = json.loads(run(["ip", "-json", "neighbour", "show"]).stdout)
    links = json.loads(run(["ip", "-json", "address", "show"]).stdout)
    own = {each["local"]: link["address"] for link in links for each in link["addr_info"]}
    return own | {each["dst"]: each["lladdr"] for each in neighbours if "lladdr" in each}
