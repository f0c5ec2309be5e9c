"""`./build.sh bench firewall`: the firewall's work at a VM's start, among 10 and 1,000 guests.

Each guest has four rules and a group that blocks 1,000 networks. Those on this node are real
ports of a bridge. They are stateless, because a host may lack connection tracking on bridges.
"""

import socket
import statistics
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.cli_table import format_table
from agent.core.process import run
from agent.network.firewall import enforcement, operations, query
from agent.network.firewall.model import FirewallConfig
from agent.network.firewall.nftables import GuestPort
from tests.firewall_wire import VM
from tests.unit.agent.own_node import own_folders, own_network, stand_in

STARTS, MAC = 15, "52:54:00:00:00:01"
ADMINS = ["192.0.2.0/28", "198.51.100.7"]
BLOCKED = [f"10.{n // 100}.{n % 100 * 2}.0/24" for n in range(1000)]


def add_ports(*names):
    lines = (f"tuntap add {x} mode tap\nlink set {x} master vmbr0\n" for x in names)
    run(["ip", "-batch", "-"], input="".join(lines))


def prepare(guests, running):
    rules = [
        {"action": "accept", "protocol": "tcp", "ports": [80, 443]},
        {"action": "accept", "protocol": "tcp", "ports": [22], "source": ADMINS},
        {"action": "accept", "protocol": "icmp"},
        {"action": "accept", "protocol": "udp", "ports": [53]},
    ]
    names = [f"guest{n}" for n in range(guests - 1)]
    config = FirewallConfig(
        enabled=True,
        address_set={"blocked": {"addresses": BLOCKED}},
        group={"block": {"rule": [{"action": "drop", "source": ["@blocked"]}]}},
        guest={
            x: {"stateful": False, "rule": [{"group": "block"}, *rules]} for x in (*names, "web")
        },
    )
    stand_in("lxc-ls", "")
    run(["ip", "link", "add", "vmbr0", "type", "bridge"])
    add_ports(*(names := names[: running - 1]))
    assert enforcement.apply_firewall(config, "node1") == []
    ports = [GuestPort(index=socket.if_nametoindex(x), guest=x, nic="net0", mac=MAC) for x in names]
    enforcement.filter_starting_guest(query.Found(ports=ports))


def measure(start):
    seconds = []
    for _ in range(STARTS):
        add_ports("vnet0")
        begin = time.monotonic()
        start(VM.format(mac=MAC, port="vnet0"))
        seconds.append(time.monotonic() - begin)
        run(["nft", f"list chain bridge slipway_guests in_{socket.if_nametoindex('vnet0')}"])
        run(["ip", "link", "delete", "vnet0"])
    return statistics.median(seconds)


def main():
    ways = (
        lambda xml: run([sys.executable, "-m", "agent", "firewall", "filter-vm"], input=xml),
        lambda xml: operations.filter_vm(operations.FilterVmRequest(xml=xml)),
    )
    found = {}
    for size in ((10, 10), (1000, 10), (1000, 100), (1000, 1000)):
        with TemporaryDirectory() as folder, own_folders(Path(folder)), own_network():
            prepare(*size)
            found[size] = [measure(way) for way in ways]
    rows = (
        (*map(str, size), *(f"{x * 1000:.0f} ms ({x / y:.2f})" for x, y in zip(row, found[10, 10])))
        for size, row in found.items()
    )
    print(format_table(("GUESTS", "ON THIS NODE", "THE HOOK'S COMMAND", "ITS OPERATION"), rows))


if __name__ == "__main__":
    main()
