"""A host's own settings, and how it behaves between `apt install` and `slipway adopt`."""

from __future__ import annotations

import socket
from dataclasses import replace
from pathlib import Path

import pytest

from agent.cluster.pacemaker import corosync_conf
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.lifecycle.adoption import host, plan
from agent.lifecycle.upgrade.operations import is_security_update_turn
from agent.node import config, hypervisor
from agent.node.storage import Directory, Zfs
from tests.unit.agent.lifecycle.adoption.samples import HOST, NAT, STACK, make_plan
from tests.unit.agent.own_node import own_folders, own_network, stand_in


def read_ssh(settings):
    query = ["sshd", "-G", "-T", "-C", "user=root", "-f", "/dev/stdin"]
    return host.parse_sshd_settings(run(query, input=settings).stdout)


@pytest.mark.parametrize("settings", ["Port 2222\n", "ListenAddress 192.0.2.10\n"])
def test_ssh_that_the_probe_cannot_reach_is_refused(settings):
    with pytest.raises(SlipwayError, match="needs SSH on 127.0.0.1:22"):
        make_plan(ssh=read_ssh(settings))


@pytest.mark.parametrize(
    ("settings", "note"),
    [
        ("", ""),
        ("Port 2222\nPort 22\n", ""),
        ("ListenAddress 127.0.0.1:22\n", "ListenAddress"),
        ("PermitRootLogin no\nAllowUsers a b\n", "PermitRootLogin, AllowUsers"),
    ],
)
def test_ssh_that_replication_may_not_reach_is_pointed_out(settings, note):
    ssh = read_ssh(settings)
    assert make_plan(ssh=ssh)
    notes = plan.list_consequences(replace(HOST, ssh=ssh), STACK, None)
    found = "".join(each for each in notes if each.startswith("Replication"))
    assert note in found and bool(note) == bool(found)


def test_pools_are_read_without_libvirt(tmp_path, monkeypatch):
    monkeypatch.setattr(hypervisor, "POOL_DEFINITIONS", tmp_path)
    for name, storage in ("default", Directory(path=Path("/srv/a"))), ("z", Zfs(dataset="tank")):
        (tmp_path / f"{name}.xml").write_text(hypervisor.pool_xml(name, storage))
    assert hypervisor.read_directory_pools() == {"default": Path("/srv/a")}


@pytest.mark.parametrize(("cockpit", "taken"), [("inactive", True), ("active", False)])
def test_only_another_program_takes_the_web_port(tmp_path, cockpit, taken):
    with own_folders(tmp_path), own_network():
        stand_in("systemctl", f"echo ActiveState={cockpit}")
        assert not host._is_web_port_taken()
        with socket.create_server(("", host.WEB_PORT)):
            assert host._is_web_port_taken() == taken


@pytest.fixture
def not_adopted(tmp_path):
    example = corosync_conf.PATH.read_text()
    with own_folders(tmp_path, "server"):
        corosync_conf.PATH.write_text(example)
        config.PATH.parent.mkdir(exist_ok=True)
        yield


def test_debians_example_cluster_does_not_stop_security_updates(not_adopted):
    assert is_security_update_turn(Request())


@pytest.mark.parametrize(
    "hook", ["etc/libvirt/hooks/qemu.d/slipway", "usr/lib/slipway/lxc-start-hook"]
)
def test_debians_example_cluster_does_not_stop_the_hosts_guests(not_adopted, hook):
    start = ["sh", TEMPLATES / "package" / hook, "web", "prepare", "begin"]
    assert run(start, input="<domain/>", check=False).status == 0
    config.PATH.touch()
    assert run(start, input="<domain/>", check=False).status == 1


def test_a_default_route_with_several_next_hops_needs_a_choice():
    with own_network():
        for number in (1, 2):
            run(["ip", "link", "add", f"up{number}", "up", "type", "bridge"])
            run(["ip", "address", "add", f"10.{number}.0.2/24", "dev", f"up{number}"])
        hops = "nexthop via 10.1.0.1 nexthop via 10.2.0.1".split()
        run(["ip", "route", "add", "default", *hops])
        with pytest.raises(SlipwayError, match="uses several interfaces: up1, up2"):
            make_plan(network=host._read_network(""))
        assert host._read_network("up2").address == "10.2.0.2"


def test_a_firewall_that_drops_the_guests_packets_gets_rules_that_it_accepts():
    chain = "add table inet own; add chain inet own routed "
    with own_network():
        assert not list(plan.list_firewall_warnings(replace(HOST, network=host._read_network(""))))
        run(["nft", chain + "{ type filter hook forward priority 0; policy drop; }"])
        found = replace(HOST, network=host._read_network(""))
        (warning,) = (x for x in plan.list_consequences(found, STACK, NAT) if "drops" in x)
        run(["sh", "-ec", warning.partition("configuration: ")[2]])
        assert 'iifname "vmbr0" accept' in run(["nft", "list", "ruleset"]).stdout
