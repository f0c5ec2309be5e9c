"""Compare the initrd's network, which the kernel parameters define, with what Tang needs."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from ipaddress import ip_interface

from agent.core.process import run
from agent.node.config import NodeConfig
from agent.node.encryption.names import DHCP, IP_PARAMETER, NICS_PARAMETER, read_parameter
from agent.node.encryption.policy import TangServer

ROUTE_HINT = (
    "At boot, the node has its management addresses and default gateways, and no static routes."
)


def has_route(parameters: Sequence[str], server: TangServer) -> bool:
    """Return whether the initrd has an address in the server's subnet, or a gateway. Pure."""

    def leads_there(value: str) -> bool:
        address, _, gateway = value.partition(",")
        own = ip_interface(address)
        return own.version == server.address.version and (
            server.address in own.network or bool(gateway)
        )

    return any(x == DHCP or leads_there(x) for x in read_parameter(parameters, IP_PARAMETER))


def is_reachable_at_boot(node: NodeConfig, server: TangServer) -> bool:
    """Like `has_route`, and the running node must reach it through the same interface."""
    found = run(["ip", "-json", "route", "get", str(server.address)], check=False).stdout
    is_elsewhere = any(x["dev"] != node.management_interface for x in json.loads(found or "[]"))
    return has_route(node.boot.kernel_parameters, server) and not is_elsewhere


def read_own_addresses() -> tuple[set[str], set[str]]:
    """Return the MAC addresses and the IP addresses of this host. Raises CommandFailed."""
    links = json.loads(run(["ip", "-json", "address", "show"]).stdout)
    macs = {link.get("permaddr", link.get("address", "")) for link in links}
    return macs, {each["local"] for link in links for each in link["addr_info"]}


def find_stale_network(
    parameters: Sequence[str], macs: Collection[str], addresses: Collection[str]
) -> str:
    """Return how the initrd's network settings differ from the running node's, or ""."""
    nics = ",".join(read_parameter(parameters, NICS_PARAMETER))
    if not any(mac in macs for mac in nics.split(",") if mac):
        return f"the node has no NIC with a MAC address of {NICS_PARAMETER}={nics}"
    for value in read_parameter(parameters, IP_PARAMETER):
        if value != DHCP and value.partition("/")[0] not in addresses:
            return f"the node no longer has the address of {IP_PARAMETER}={value}"
    return ""
