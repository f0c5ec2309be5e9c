"""The baseline's rules. tests/kernel repeats them on the node's kernel, with real guests."""

from dataclasses import replace

import pytest

from agent.core.process import run
from agent.network.baseline.nftables import Site
from tests import baseline_wire as frames
from tests.firewall_wire import wire


@pytest.mark.parametrize("is_on_ovs", [False, True])
def test_each_policy_passes_only_its_frames(is_on_ovs):
    with frames.guest_and_member() as (_, guest, member):
        frames.check_policies(guest, member, is_on_ovs=is_on_ovs)


def test_a_guest_reaches_only_the_management_of_its_node():
    with frames.guest_and_member() as (node, guest, member):
        frames.load()
        for port in (22, 8006, 9090):
            guest.connect(node, port)
        assert guest.is_blocked(node, 16514)
        member.connect(node, 16514)
        frames.load(replace(frames.SITE, has_ceph=False))
        guest.connect(node, 7000)


@pytest.mark.parametrize("version", [4, 6])
def test_the_node_routes_only_if_it_is_asked(version):
    with wire(2) as (node, one, other):
        run(["ip", "link", "set", other.port, "nomaster", "address", node.mac])
        run(["ip", "address", "add", node.address(version), "dev", other.port, "nodad"])
        run(["ip", "route", "add", other.address(version), "dev", other.port])
        for here, there in ((one, other), (other, one)):
            with here.inside():
                run(["ip", "route", "add", there.address(version), "via", node.address(version)])
        run(["sysctl", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1"])
        for asked in (Site(routed_families=[f"ipv{version}"]), Site(routed_bridges=["eth0"])):
            frames.load(asked)
            one.connect(other, 3260, version)
        frames.load(Site(routed_families=[f"ipv{10 - version}"]))
        assert one.is_blocked(other, 3260, version)


@pytest.mark.parametrize("routed", [[], ["ipv6"]])
def test_the_ports_are_closed_on_addresses_that_a_member_has_chosen(routed):
    targets = {"local": ("fe80::3", 2229), "SSH": ("fe80::3", 22), "other": ("2001:db8::9", 2229)}
    probes = {
        name: frames.frame(frames.tcp(frames.GUEST6, *target), to=frames.MEMBER_MAC)
        for name, target in targets.items()
    }
    with frames.guest_and_member() as (_, guest, member):
        frames.load(replace(frames.SITE, routed_families=routed))
        arrived = frames.list_arrivals(frames.open_end(guest), frames.open_end(member), probes)
    assert arrived == ({"SSH", "other"} if routed else {"SSH"})
