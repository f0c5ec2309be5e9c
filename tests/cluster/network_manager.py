"""Gives a node of the laboratory the network of an installed one."""

from agent.core.files import write_atomically
from agent.core.process import run
from agent.network.node.planning.profiles import render_profile
from tests.cluster.plain_debian import LABORATORY_FILES
from tests.unit.installer.plan.network.machines import machine, nic, plan, static

DROP_IN = "etc/systemd/system/NetworkManager.service.d/laboratory.conf"


def install_network_manager(node):
    """Before the node's first boot, plan the bridge vmbr0 on its first link."""
    node.switch.plug(node.namespace, node.number)
    card = nic(node.number, name="eth0")
    lines = f"address flush eth0\nlink set eth0 address {card.mac}\n"
    run(["ip", "-n", node.namespace, "-batch", "-"], input=lines)
    table = static(cidr=f"{node.addresses[0]}/24", gateway=[], dns=[], interface="eth0")
    for profile in plan(table, machine(card)).profiles:
        path = node.root / f"etc/NetworkManager/system-connections/{profile.id}.nmconnection"
        write_atomically(path, render_profile(profile), mode=0o600)
    write_atomically(node.root / DROP_IN, LABORATORY_FILES[DROP_IN], mode=0o644)
    run(["systemctl", f"--root={node.root}", "enable", "NetworkManager.service"])
    for name, old, new in (
        ("etc/slipway/node.toml", "eth0", "vmbr0"),
        ("etc/hosts", node.name, f"{node.name}.example.org {node.name}"),
    ):
        (node.root / name).write_text((node.root / name).read_text().replace(old, new))
