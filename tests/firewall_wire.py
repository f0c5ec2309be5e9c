"""A bridge with stations in network namespaces, between which real packets are sent.

It needs only the agent and the standard library, so it also runs on an emulated node:
`tests/kernel` checks the stateful rules, which need nf_conntrack_bridge.
"""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field

from agent.core.process import run
from agent.network.firewall.model import FirewallConfig
from agent.network.firewall.nftables import ADOPTION_SECONDS, GuestPort, render_guest_table

# The kernel delivers packets between namespaces at once, so a short wait shows that one was lost.
SILENCE_SECONDS, PATIENCE_SECONDS = 0.1, 30.0
NAMESPACE = "/proc/thread-self/ns/net"
VM = """<domain type='qemu'><name>web</name><devices><interface type='bridge'>
<mac address='{mac}'/><target dev='{port}'/></interface></devices></domain>"""
NAT = """table ip nat {
    chain prerouting {
        type nat hook prerouting priority dstnat
        iifname "port3" tcp dport 80-81 dnat to 192.0.2.2
    }
    chain postrouting {
        type nat hook postrouting priority srcnat
        oifname "port3" masquerade
    }
}
"""


@dataclass
class Station:
    """A host with the addresses 192.0.2.NUMBER and 2001:db8::NUMBER. Number 1 is the node."""

    number: int
    namespace: int
    sockets: ExitStack
    listeners: dict[int, socket.socket] = field(default_factory=dict)

    @property
    def mac(self) -> str:
        return f"52:54:00:00:00:{self.number:02}"

    @property
    def port(self) -> str:
        """The name of its port on the node."""
        return f"port{self.number}"

    def address(self, version: int = 4) -> str:
        return f"192.0.2.{self.number}" if version == 4 else f"2001:db8::{self.number}"

    @contextmanager
    def inside(self) -> Iterator[None]:
        before = os.open(NAMESPACE, os.O_RDONLY)
        os.setns(self.namespace, os.CLONE_NEWNET)
        try:
            yield
        finally:
            os.setns(before, os.CLONE_NEWNET)
            os.close(before)

    def open(self, *arguments: int) -> socket.socket:
        with self.inside():
            made = self.sockets.enter_context(socket.socket(*arguments))
        made.settimeout(PATIENCE_SECONDS)
        return made

    def dial(self, other: Station, port: int, version: int, seconds: float) -> socket.socket:
        """Open a TCP connection. Raises TimeoutError or ConnectionRefusedError."""
        if port not in other.listeners:
            listener = other.listeners[port] = other.open(socket.AF_INET6)
            listener.bind(("::", port))
            listener.listen()
        client = self.open(socket.AF_INET if version == 4 else socket.AF_INET6)
        client.settimeout(seconds)
        try:
            client.connect((other.address(version), port))
        except OSError:
            client.close()
            raise
        return client

    def connect(
        self, other: Station, port: int, version: int = 4
    ) -> tuple[socket.socket, socket.socket]:
        """Return both ends of a new TCP connection."""
        client = self.dial(other, port, version, PATIENCE_SECONDS)
        return client, self.sockets.enter_context(other.listeners[port].accept()[0])

    def is_blocked(self, other: Station, port: int, version: int = 4) -> bool:
        try:
            self.dial(other, port, version, SILENCE_SECONDS)
        except TimeoutError:
            return True
        return False

    def describe_port(self, guest: str, nic: str = "net0", **more: object) -> GuestPort:
        index = socket.if_nametoindex(self.port)
        return GuestPort(index=index, guest=guest, nic=nic, mac=self.mac, **more)


@contextmanager
def wire(count: int = 3) -> Iterator[list[Station]]:
    """Move this thread into a new node's network. Yield the node and `count` stations."""
    with ExitStack() as stack:
        before = os.open(NAMESPACE, os.O_RDONLY)
        stack.callback(os.close, before)
        stack.callback(os.setns, before, os.CLONE_NEWNET)
        stations = []
        for number in range(count + 1, 0, -1):
            os.unshare(os.CLONE_NEWNET)
            stations.insert(0, Station(number, os.open(NAMESPACE, os.O_RDONLY), stack))
            stack.callback(os.close, stations[0].namespace)
        lines = [f"link add eth0 address {stations[0].mac} type bridge mcast_snooping 0"]
        for each in stations[1:]:
            peer = f"eth0 address {each.mac} netns /proc/{os.getpid()}/fd/{each.namespace}"
            lines.append(f"link add {each.port} master eth0 up type veth peer name {peer}")
        run(["ip", "-batch", "-"], input="\n".join(lines))
        for each in stations:
            lines = ["link set lo up", "link set eth0 addrgenmode none", "link set eth0 up"]
            lines += [f"address add {each.address(4)}/24 dev eth0"]
            lines += [f"address add {each.address(6)}/64 dev eth0 nodad"]
            with each.inside():
                run(["ip", "-batch", "-"], input="\n".join(lines))
        for each in stations[1:]:
            for version in (4, 6):
                each.connect(stations[0], 7, version)
        yield stations


def filter_guests(settings: dict[str, object], *ports: GuestPort) -> None:
    config = FirewallConfig.model_validate({"enabled": True, **settings})
    run(["nft", "--file", "-"], input=render_guest_table(config, ports))


def arrives(sender: socket.socket, receiver: socket.socket, seconds: float) -> bool:
    sender.send(b"x")
    receiver.settimeout(seconds)
    with suppress(TimeoutError):
        return receiver.recv(1) == b"x"
    return False


def check_stateful_rules() -> None:
    web = {"rule": [{"action": "accept", "protocol": "tcp", "ports": [80], "log": True}]}
    settings = {"guest": {"web": web, "locked": {**web, "policy-out": "drop"}}}
    for check in (check_replies, check_nat, check_migration):
        check(settings)


def check_replies(settings: dict[str, object]) -> None:
    """Replies pass without rules, and new connections do not."""
    with wire() as (node, one, locked, outside):
        filter_guests(settings, one.describe_port("web"), locked.describe_port("locked"))
        for version in (4, 6):
            for peer in (node, outside):
                assert arrives(*reversed(one.connect(peer, 443, version)), PATIENCE_SECONDS)
                assert arrives(*reversed(peer.connect(locked, 80, version)), PATIENCE_SECONDS)
                assert peer.is_blocked(one, 22, version) and locked.is_blocked(peer, 443, version)
            one.connect(locked, 80, version)
            assert one.is_blocked(locked, 22, version) and locked.is_blocked(one, 80, version)
        ends = (one, outside, outside)
        client, server, other = (x.open(socket.AF_INET, socket.SOCK_DGRAM) for x in ends)
        server.bind(("", 53))
        client.connect((outside.address(), 53))
        client.send(b"question")
        source = server.recvfrom(64)[1]
        other.sendto(b"unrelated", source)
        # The reply is fragmented, and only its first fragment has ports.
        server.sendto(bytes(4000), source)
        assert len(client.recv(8000)) == 4000
        other.connect((one.address(), 5353))
        listener = one.open(socket.AF_INET, socket.SOCK_DGRAM)
        listener.bind(("", 5353))
        assert not arrives(other, listener, SILENCE_SECONDS)


def check_nat(settings: dict[str, object]) -> None:
    """A guest behind the node's NAT connects out, and its rules apply to forwarded ports."""
    with wire(2) as (node, one, outside):
        run(["ip", "link", "set", outside.port, "nomaster", "address", node.mac])
        run(["ip", "route", "add", outside.address(), "dev", outside.port])
        with one.inside():
            run(["ip", "route", "add", outside.address(), "via", node.address()])
        run(["sysctl", "net.ipv4.ip_forward=1"])
        run(["nft", "--file", "-"], input=NAT)
        for port in (80, 81):
            node.connect(one, port)
        filter_guests(settings, one.describe_port("web"))
        assert one.connect(outside, 443)[1].getpeername()[0].endswith(node.address())
        outside.dial(node, 80, 4, PATIENCE_SECONDS)
        assert outside.is_blocked(node, 81)


def check_migration(settings: dict[str, object]) -> None:
    """A migrated VM keeps its connections."""
    now = int(time.time())
    for state, is_kept in (
        ({}, False),
        ({"arriving": True}, True),
        ({"arrived": now}, True),
        ({"arrived": now - ADOPTION_SECONDS}, False),
    ):
        # Like a migration's target, this node has not tracked the connection.
        with wire(2) as (_, one, outside):
            client, server = one.connect(outside, 443)
            filter_guests(settings, one.describe_port("web", **state))
            seconds = PATIENCE_SECONDS if is_kept else SILENCE_SECONDS
            assert arrives(server, client, seconds) == is_kept, state
            assert outside.is_blocked(one, 22)
