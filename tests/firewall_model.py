"""Compares real packets under random rules with a model of docs/firewall.md."""

import random
import select
import socket
import time
from collections import Counter, namedtuple
from contextlib import ExitStack, suppress
from ipaddress import ip_address, ip_network
from itertools import count, product

from agent.core.process import run
from agent.network.firewall.model import FirewallConfig
from agent.network.firewall.nftables import render_node_table
from agent.network.guest_networks.model import GuestNetwork
from agent.network.guest_networks.plan import render_rules
from agent.node.guest_interfaces import GROUP
from tests.firewall_wire import PATIENCE_SECONDS, SILENCE_SECONDS, filter_guests, wire

Packet = namedtuple("Packet", "path protocol source destination port")
# The spellings of ports, and what they mean.
PORTS = {
    "ssh": [22],
    "80": [80],
    "80:90": range(80, 91),
    "86-2222": range(86, 2223),
    "2222": [2222],
}
HOSTS = [f"{prefix}{n}" for prefix in ("192.0.2.", "2001:db8::") for n in range(1, 5)]
NETWORKS = [*HOSTS, "192.0.2.0/30", "2001:db8::/64", "192.0.2.3-192.0.2.9", "0.0.0.0/0"]
PROBED, FORWARDED, INSIDE = (22, 80, 90, 91), 2222, "10.10.0.10"


def generate(dice, stateful):
    def addresses():
        return dice.sample([*NETWORKS, *["@one", "@two"] * 3], dice.randint(1, 3))

    def rule(directions, interfaces):
        if interfaces and dice.random() < 0.2:
            return {"group": "common"}
        made = {"action": dice.choice(["accept", "ACCEPT", "drop", "reject"])}
        made |= {"direction": dice.choice(directions), "enabled": dice.random() < 0.9}
        made |= {key: addresses() for key in ("source", "destination") if dice.random() < 0.4}
        made |= {"interface": dice.choice(interfaces)} if interfaces and dice.random() < 0.2 else {}
        if dice.random() < 0.7:
            made["protocol"] = dice.choice(["tcp", "UDP"])
            made["ports"] = dice.sample(list(PORTS), dice.randint(0, 2))
        return made

    def rules(*choices):
        return {"rule": [rule(*choices) for _ in range(dice.randint(0, 4))]}

    def policies(*keys):
        return {key: dice.choice(["accept", "drop"]) for key in keys}

    both, nics = ["in", "out"], ["eth0", "eth1"]
    guest = rules(both, ["net0", "net1"]) | policies("policy-in", "policy-out")
    return (
        rules(["in"], nics)
        | policies("policy")
        | {
            "management": addresses(),
            "address-set": {
                x: {"addresses": dice.sample(NETWORKS, dice.randint(0, 4))} for x in ("one", "two")
            },
            "group": {"common": rules(both, [])},
            "node": {"node1": rules(["in"], nics), "node2": rules(["in"], nics)},
            "guest": {"web": guest | {"stateful": stateful}},
        }
    )


def contains(settings, words, address):
    def has(word):
        if word[0] == "@":
            return contains(settings, settings["address-set"][word[1:]]["addresses"], address)
        if "-" in word:
            first, last = (int(ip_address(each)) for each in word.split("-"))
            return first <= int(ip_address(address)) <= last
        return ip_address(address) in ip_network(word)

    return any(map(has, words))


def list_actions(settings, rules, packet):
    """Yield the action of each rule that matches."""
    for rule in rules:
        if "group" in rule:
            yield from list_actions(settings, settings["group"][rule["group"]]["rule"], packet)
        elif (
            rule["enabled"]
            and (rule["direction"] == "out") == (packet.path == "out")
            and rule.get("interface") in (None, "eth0", "net0")
            and rule.get("protocol", packet.protocol).lower() == packet.protocol
            and (not rule.get("ports") or any(packet.port in PORTS[x] for x in rule["ports"]))
            and all(
                contains(settings, rule[side], getattr(packet, side))
                for side in {"source", "destination"} & rule.keys()
            )
        ):
            yield rule["action"].lower()


def is_accepted(settings, packet):
    rules, default = settings["node"]["node1"]["rule"] + settings["rule"], settings["policy"]
    if packet.path in ("in", "out"):
        rules, default = (settings["guest"]["web"][x] for x in ("rule", f"policy-{packet.path}"))
    elif packet.path == "forwarded":
        default = "accept"
    elif (packet.protocol, packet.port) == ("tcp", 22):
        default = "accept" if contains(settings, settings["management"], packet.source) else "drop"
    return next(list_actions(settings, rules, packet), default) == "accept"


def move_behind_nat(station):
    lines = f"""link add lab up group {GROUP} type bridge
    address add 10.10.0.1/24 dev lab
    link set {station.port} master lab"""
    run(["ip", "-batch", "-"], input=lines)
    with station.inside():
        lines = (
            f"address flush eth0\naddress add {INSIDE}/24 dev eth0\nroute add default via 10.10.0.1"
        )
        run(["ip", "-batch", "-"], input=lines)
    run(["sysctl", "net.ipv4.ip_forward=1"])
    # br_netfilter would reassemble fragments.
    run(["sysctl", "--ignore", *(f"net.bridge.bridge-nf-call-{x}tables=0" for x in ("ip", "ip6"))])
    forwards = [{"protocol": x, "port": FORWARDED, "to": f"{INSIDE}:80"} for x in ("tcp", "udp")]
    network = GuestNetwork(nat="10.10.0.1/24", forwards=forwards)
    run(["nft", "--file", "-"], input=render_rules({"lab": network}))


def listen(station):
    for port, kind in product(PROBED, (socket.SOCK_STREAM, socket.SOCK_DGRAM)):
        server = station.open(socket.AF_INET6, kind)
        server.bind(("::", port))
        if kind == socket.SOCK_STREAM:
            server.listen()
        yield server


def list_probes(node, guest, hosts):
    for host, protocol in product(hosts, ("tcp", "udp")):
        yield Packet("forwarded", protocol, host.address(), node.address(), FORWARDED), host
        paths = {"node": (host, node), "in": (host, guest), "out": (guest, host)}
        for (path, (sender, to)), version, port in product(paths.items(), (4, 6), PROBED):
            yield Packet(path, protocol, sender.address(version), to.address(version), port), sender


def send(packet, station, source_port):
    kind = socket.SOCK_STREAM if packet.protocol == "tcp" else socket.SOCK_DGRAM
    client = station.open(socket.AF_INET6 if ":" in packet.source else socket.AF_INET, kind)
    client.setblocking(False)
    client.bind(("", source_port))
    with suppress(BlockingIOError, ConnectionRefusedError):
        client.connect((packet.destination, packet.port))
        # Those to port 90 are fragmented.
        client.send(bytes(3000 if packet.port == 90 else 1))
    return client


def receive(servers, sent, expected):
    """Return the packets that arrive. Each has its own source port."""
    arrived, deadline = set(), time.monotonic() + PATIENCE_SECONDS
    while (ready := select.select(servers, [], [], SILENCE_SECONDS)[0]) or (
        expected - arrived and time.monotonic() < deadline
    ):
        for server in ready:
            if server.type == socket.SOCK_STREAM:
                connection, source = server.accept()
                connection.close()
            else:
                source = server.recvfrom(1)[1]
            arrived.add(sent[source[1]])
    return arrived


def check_random_rules(seed, *, stateful, rounds=10):
    dice, numbers, verdicts = random.Random(seed), count(10000), Counter()
    with wire(4) as stations:
        node, guest, *hosts, inside = stations
        move_behind_nat(inside)
        servers = [server for each in stations for server in listen(each)]
        probes = dict(list_probes(node, guest, hosts))
        for _ in range(rounds):
            settings = generate(dice, stateful)
            filter_guests(settings, guest.describe_port("web"))
            table = render_node_table(FirewallConfig.model_validate(settings), "node1", [])
            run(["nft", "--file", "-"], input=table)
            sent = dict(zip(numbers, probes))
            expected = {packet for packet in probes if is_accepted(settings, packet)}
            with ExitStack() as clients:
                for number, packet in sent.items():
                    clients.enter_context(send(packet, probes[packet], number))
                arrived = receive(servers, sent, expected)
            assert arrived == expected, (seed, expected - arrived, arrived - expected, settings)
            verdicts.update((packet.path, packet in arrived) for packet in probes)
    assert len(verdicts) == 8, f"each path must both pass and block packets: {verdicts}"
