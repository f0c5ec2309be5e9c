"""An installation onto Open vSwitch: a bond, DHCP, a VLAN, guests, a change and a power cut."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from dataclasses import replace

import pytest

from image.tryout.answers import ADDRESS, GATEWAY, make_answer
from image.tryout.install import LOGIN_TIMEOUT, install_node, make_node_spec, wait_until_ready
from image.tryout.spec import NicSpec
from image.tryout.ssh import SshLogin
from tests.lab.addresses import MAC_0, MAC_1, kept_addresses, user_network
from tests.lab.conftest import LAYOUT, empty_folder
from tests.lab.containers import LIMITS, Containers
from tests.lab.host import InstalledHost
from tests.lab.wire import connect_wire

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

NETWORK = {
    "source": "dhcp",
    "bridges": [{"name": "vmbr0", "kind": "openvswitch", "ports": ["bond0"]}],
    "bonds": [
        {"name": "bond0", "mode": "active-backup", "interfaces": [{"mac": MAC_0}, {"mac": MAC_1}]}
    ],
    "vlans": [{"name": "storage", "id": 30, "interface": "vmbr0", "cidr": "192.0.2.15/24"}],
}
# Seconds for a `slipway` command under emulation.
LIMIT = 600


@pytest.fixture(scope="module")
def nics() -> tuple[NicSpec, NicSpec]:
    """The second NIC has no cable."""
    return NicSpec(MAC_0, user_network(wire=True)), NicSpec(MAC_1, user_network(), plugged=False)


@pytest.fixture(scope="module")
def node(built_iso, accelerator, key, nics) -> Iterator[InstalledHost]:
    folder = empty_folder("ovs")
    spec = replace(make_node_spec("ovs", "bios", LAYOUT), nics=nics)
    answer = {**make_answer(LAYOUT, key.public), "network": NETWORK}
    made, _ = install_node(spec, answer, built_iso, key, accelerator, folder)
    machine = made.boot(folder / "boot")
    host = InstalledHost(
        ssh=made.ssh, web_address="", layout=LAYOUT, logs=folder, node=made, machine=machine
    )
    try:
        wait_until_ready(machine)
        made.ssh.wait_until_up(LOGIN_TIMEOUT)
        yield host
    finally:
        host.switch_off()
    shutil.rmtree(made.home)


def addresses(node: InstalledHost, interface: str) -> set[str]:
    return kept_addresses(node.run("ip", "-json", "-4", "address", "show", "dev", interface))


def reaches(node: InstalledHost, address: str) -> bool:
    return node.ssh.run(["ping", "-c", "1", "-w", "10", address], check=False).status == 0


def test_the_bridge_has_the_lease_of_the_first_nic(node: InstalledHost) -> None:
    (link,) = json.loads(node.run("ip", "-json", "-details", "link", "show", "dev", "vmbr0"))
    assert (link["linkinfo"]["info_kind"], link["address"]) == ("openvswitch", MAC_0)
    assert addresses(node, "vmbr0") == {ADDRESS}
    assert reaches(node, GATEWAY)
    assert node.run("systemctl", "--failed", "--no-legend") == ""


def test_the_node_answers_in_the_vlan(node: InstalledHost, nics) -> None:
    with connect_wire(node.machine, nics[0]) as wire:
        wire.resolve("192.0.2.15", MAC_0, "192.0.2.99", vlan=30)


def test_a_vm_gets_a_tagged_port(node: InstalledHost) -> None:
    sizes = ("--memory", "128M", "--cores", "1", "--disk", "1G", "--no-kvm")
    node.run("slipway", "vm", "create", "web", *sizes, "--vlan", "30", limit=LIMIT)
    node.run("slipway", "vm", "start", "web", limit=LIMIT)
    (port,) = (x for x in node.guests.virsh("domiflist", "web").split() if x.startswith("vnet"))
    assert node.run("ovs-vsctl", "get", "Port", port, "tag") == "30"
    node.run("slipway", "vm", "nic", "set", "web", "net0", "--vlan", "31", limit=LIMIT)
    assert node.run("ovs-vsctl", "get", "Port", port, "tag") == "31"
    node.guests.virsh("destroy", "web")


def test_a_container_reaches_only_its_vlan(node: InstalledHost) -> None:
    containers = Containers(node.ssh)
    containers.create("db", *LIMITS, "--vlan", "30", "--rate", "50", "--ip", "192.0.2.20/24")
    containers.slipway("start", "db")
    node.until(lambda: reaches(node, "192.0.2.20") or None, LIMIT, "an answer", where="db")
    containers.slipway("nic", "set", "db", "net0", "--vlan", "31")
    assert not reaches(node, "192.0.2.20")
    assert "rate 50Mbit" in node.run("tc", "qdisc", "show")
    (port,) = (x for x in node.run("ovs-vsctl", "list-ports", "vmbr0").split() if "veth" in x)
    assert node.run("ovs-vsctl", "get", "Port", port, "tag") == "31"
    assert node.run("ovs-vsctl", "get", "Interface", port, "ingress_policing_rate") == "50000"
    containers.slipway("nic", "set", "db", "net0", "--vlan", "30")
    node.until(lambda: reaches(node, "192.0.2.20") or None, LIMIT, "an answer", where="db")


def test_a_later_change_survives_a_power_cut(node: InstalledHost) -> None:
    settings = node.run("slipway", "ovs", "show", limit=LIMIT)
    settings += '\n[[vlans]]\nname = "backup"\nid = 31\ninterface = "vmbr0"\n'
    node.ssh.run(["slipway", "ovs", "apply", "/dev/stdin"], input=settings, limit=LIMIT)
    profile = ("type", "generic", "con-name", "backup", "ifname", "backup")
    address = ("ipv4.method", "manual", "ipv4.addresses", "198.51.100.15/24")
    node.run("nmcli", "connection", "add", *profile, *address)
    node.until(lambda: addresses(node, "backup") or None, 60, "an address", where="backup")
    assert "rate 50Mbit" in node.run("tc", "qdisc", "show")
    (before,) = (x for x in node.run("ovs-vsctl", "list-ports", "vmbr0").split() if "veth" in x)
    node.run("sync")
    node.cut_power()
    assert addresses(node, "backup") == {"198.51.100.15/24"}
    assert before not in node.run("ovs-vsctl", "list-ports", "vmbr0").split()


def test_the_other_nic_takes_over(node: InstalledHost, nics) -> None:
    node.machine.plug_cable(nics[1], plugged=True)
    node.machine.plug_cable(nics[0], plugged=False)
    SshLogin(nics[1].network.forwards[0].host, node.node.key).wait_until_up(LOGIN_TIMEOUT)
