"""What cloud-init's own renderers make of a seed's network configuration."""

import json

import pytest

from agent.core.process import run
from agent.guest_model.cloud_init import CloudInit, NicAddresses, render_seed
from agent.guest_model.vm import Vm

MAC = "52:54:00:00:00:01"
VM = Vm(
    "<domain><name>web</name><uuid>11111111-2222-4333-8444-555555555555</uuid><devices>"
    f"<interface type='bridge'><mac address='{MAC}'/><source bridge='vmbr0'/></interface>"
    "</devices></domain>"
)
DNS = {"nameservers": ("192.0.2.53",), "search_domains": ("example.org",)}
# The renderers would give their files to the user of systemd-networkd, and write to the real /etc.
RENDER = """import json, sys
from cloudinit import util
from cloudinit.net import eni, netplan, network_manager, network_state, networkd
util.chownbyname = lambda *_: None
netplan.netplan_api_write_yaml_file = lambda _: False
renderer = globals()[sys.argv[1]].Renderer({"netplan_path": "etc/netplan/seed.yaml"})
state = network_state.parse_net_config_data(json.load(sys.stdin), renderer=renderer)
renderer.render_network_state(state, target=sys.argv[2])
"""


def make_settings(address, *gateways, **more):
    return CloudInit(
        networks={"net0": NicAddresses(addresses=(address,), gateways=gateways)}, **more
    )


def render(renderer, settings, root):
    """Return the files that the guest's network manager reads."""
    seed = render_seed(VM, settings)["network-config"]
    run(["python3", "-c", RENDER, renderer, root], input=seed)
    if renderer == "netplan":
        run(["/usr/libexec/netplan/generate", "--root-dir", root])
        root /= "run/systemd/network"
    return "".join(path.read_text() for path in sorted(root.rglob("*")) if path.is_file())


@pytest.mark.parametrize(
    ("renderer", "lines"),
    [
        ("netplan", ["Address=198.51.100.7/32", "GatewayOnLink=true", "DNS=192.0.2.53"]),
        ("networkd", ["Address=198.51.100.7/32", "GatewayOnLink=yes", "DNS=192.0.2.53"]),
        ("network_manager", ["198.51.100.7/32", "gateway=192.0.2.1", "dns=192.0.2.53"]),
        ("eni", ["198.51.100.7/32", "gateway 192.0.2.1", "dns-nameservers 192.0.2.53"]),
    ],
)
def test_a_static_address_has_a_gateway_outside_its_subnet_and_dns(renderer, lines, tmp_path):
    settings = make_settings("198.51.100.7/32", "192.0.2.1", node_nameservers=("192.0.2.53",))
    text = render(renderer, settings, tmp_path)
    assert [line for line in lines if line not in text] == [], text


@pytest.mark.parametrize(
    ("renderer", "lines"),
    [
        ("netplan", ["DHCP=ipv4", "DNS=192.0.2.53", "Domains=example.org", "ClientIdentifier=mac"]),
        ("networkd", ["DHCP=ipv4", "DNS=192.0.2.53", "Domains=example.org"]),
        ("network_manager", ["method=auto", "dns=192.0.2.53", "dns-search=example.org"]),
        # With ifupdown, the DHCP client writes resolv.conf.
        ("eni", ["iface eth0 inet dhcp"]),
    ],
)
def test_dhcp_keeps_the_dns_settings(renderer, lines, tmp_path):
    text = render(renderer, make_settings("dhcp", renews_machine_id=True, **DNS), tmp_path)
    assert [line for line in lines if line not in text] == [], text


def test_a_vm_from_an_earlier_release_stays_the_same_instance():
    """Otherwise cloud-init would run again after the upgrade. The ID is that of 0.3.0."""
    meta = json.loads(render_seed(VM, make_settings("dhcp", user="ann", **DNS))["meta-data"])
    assert meta["instance-id"] == "fd0b1bdb095d25a4d6abbda1cad71dd0"
