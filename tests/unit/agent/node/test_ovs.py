"""`slipway ovs` with the real ovs-vsctl and database. tests/lab covers the kernel's datapath."""

from __future__ import annotations

import os
import shutil
import subprocess
from dataclasses import replace

import pytest

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.operation import Request
from agent.core.process import run
from agent.core.wait import wait_until
from agent.guest_model.nics import NicChange, with_nic, with_ovs_ports
from agent.guest_model.vm import Vm
from agent.guests import networking
from agent.guests.vm.model import NicSettings
from agent.guests.vm.settings import prepare_nic_edit
from agent.monitoring.health.nics import read_uplinks
from agent.node import nics
from agent.node.ovs import model, operations, query
from agent.node.ovs.model import Link

SETTINGS = """
bridges = [{ name = "vmbr1", ports = ["bond0"] }, { name = "vmbr2", ports = ["eno3"] }]
bonds = [{ name = "bond0", mode = "active-backup", interfaces = ["eno1", "eno2"] }]
vlans = [{ name = "storage", id = 30, interface = "vmbr1", mtu = 9000 }]
"""
MACS = {f"eno{number}": f"52:54:00:00:00:0{number}" for number in (1, 2, 3, 4)}


@pytest.fixture(autouse=True)
def links(tmp_path, monkeypatch):
    """Start an empty database, and return the node's interfaces, which a test may change."""
    socket = tmp_path / "db.sock"
    programs = {
        # No ovs-vswitchd runs that could acknowledge a change.
        "ovs-vsctl": f'exec {shutil.which("ovs-vsctl")} --db=unix:{socket} --no-wait "$@"',
        "systemctl": "echo active",
        "nmcli": f'echo "$*" >>{tmp_path}/nmcli.log',
        "ip": f"test ! -e {tmp_path}/ip-fails",
    }
    for name, script in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(query, "SOCKET", socket)
    found = {name: Link(mac) for name, mac in MACS.items()}
    monkeypatch.setattr(query, "read_links", lambda: found)
    monkeypatch.setattr(model, "PATH", tmp_path / "ovs.toml")
    monkeypatch.setattr(operations, "DEVICES", tmp_path / "devices.conf")
    monkeypatch.setattr(operations, "LOCK", tmp_path / "lock")
    monkeypatch.setattr(operations, "NIC_WAIT_SECONDS", 0)
    run(["ovsdb-tool", "create", tmp_path / "conf.db"])
    argv = ["ovsdb-server", "-vconsole:off", "--remote=punix:db.sock", tmp_path / "conf.db"]
    with subprocess.Popen(argv, env=os.environ | {"OVS_RUNDIR": str(tmp_path)}) as server:
        try:
            wait_until(query.is_running, 30, "ovsdb-server", 0.01)
            vsctl("--retry", "--timeout=30", "init")
            yield found
        finally:
            server.terminate()


def vsctl(*words):
    return run(["ovs-vsctl", *words]).stdout.split()


def apply(text, dry_run=False):
    request = operations.ApplyRequest(text=text, source="new.toml", dry_run=dry_run)
    return operations.apply_settings(request)


def dump():
    return run(["ovsdb-client", "dump", f"unix:{query.SOCKET}"]).stdout


def test_creates_bridges_bonds_and_vlans(tmp_path):
    apply(SETTINGS)
    assert vsctl("list-ports", "vmbr1") == ["bond0", "storage"]
    assert vsctl("list-ifaces", "vmbr1") == ["eno1", "eno2", "storage"]
    assert vsctl("get", "Port", "storage", "tag") == ["30"]
    assert vsctl("get", "Bridge", "vmbr1", "other_config:hwaddr") == [f'"{MACS["eno1"]}"']
    mtus = {x: vsctl("get", "Interface", x, "mtu_request") for x in ("vmbr1", "eno2", "eno3")}
    assert mtus == {"vmbr1": ["1500"], "eno2": ["9000"], "eno3": ["1500"]}
    assert "device set eno3 managed no" in (tmp_path / "nmcli.log").read_text()
    assert "interface-name:=storage\nmanaged=1" in operations.DEVICES.read_text()


def test_applying_what_is_shown_and_booting_change_nothing():
    apply(SETTINGS)
    before = dump()
    apply(operations.read_settings(Request()))
    operations.start_switch(Request())
    assert dump() == before


def test_a_dry_run_changes_nothing():
    before = dump()
    assert any("add-bond vmbr1 bond0 eno1 eno2" in x for x in apply(SETTINGS, True).commands)
    assert dump() == before and not model.PATH.exists()


def test_a_change_keeps_guests_and_foreign_bridges(links):
    apply(SETTINGS)
    vsctl("add-port", "vmbr1", "vnet0", "tag=20", "--", "add-br", "own")
    links["vnet0"] = Link("fe:54:00:00:00:09", "tun", model.DATAPATH)
    apply(
        'bridges = [{ name = "vmbr1", ports = ["bond0"] }]\n[[bonds]]\nname = "bond0"\n'
        'mode = "802.3ad"\nlacp-rate = "fast"\ninterfaces = ["eno2", "eno3"]'
    )
    assert vsctl("list-br") == ["own", "vmbr1"]
    assert vsctl("list-ifaces", "vmbr1") == ["eno2", "eno3", "vnet0"]
    columns = ("bond_mode", "lacp", "other_config:lacp-time")
    assert vsctl("get", "Port", "bond0", *columns) == ["balance-tcp", "active", "fast"]
    with pytest.raises(SlipwayError, match="vmbr1 cannot be deleted, because vnet0"):
        apply("")


def test_a_manually_created_bridge_is_taken_over(links):
    vsctl("add-br", "vmbr1", "--", "add-port", "vmbr1", "eno1")
    links["vmbr1"] = Link(MACS["eno1"], "openvswitch")
    apply(SETTINGS)
    assert vsctl("list-ports", "vmbr1") == ["bond0", "storage"]


def test_a_boot_brings_up_the_other_nics_after_a_failure(tmp_path):
    apply(SETTINGS)
    (tmp_path / "ip").write_text(f'#!/bin/sh\n[ "$4" != eno1 ] && echo "$4" >>{tmp_path}/up\n')
    # ovs-vsctl fails like this if ovs-vswitchd does not acknowledge the transaction in time.
    vsctl_script = (tmp_path / "ovs-vsctl").read_text()
    fail = 'case "$*" in *add-br*) exit 142;; esac\nexec'
    (tmp_path / "ovs-vsctl").write_text(vsctl_script.replace("exec", fail, 1))
    with pytest.raises(SlipwayError, match="ip link set dev eno1 up"):
        operations.start_switch(Request())
    assert (tmp_path / "up").read_text().split() == ["eno2", "eno3"]


def test_a_boot_deletes_the_ports_of_guests_that_lost_power():
    apply(SETTINGS)
    vsctl("add-port", "vmbr2", "vnet0", "tag=20", "--", "add-port", "vmbr2", "tunnel")
    operations.start_switch(Request())
    assert vsctl("list-ports", "vmbr2") == ["eno3", "tunnel"]


@pytest.mark.parametrize(
    ("changes", "first", "second"),
    [
        ({"eno2": Link(MACS["eno3"]), "eno3": Link(MACS["eno2"])}, ["eno1", "eno3"], ["eno2"]),
        ({"eno3": Link("52:54:00:00:00:99")}, ["eno1", "eno2"], ["eno3"]),
        ({"eno3": Link("52:54:00:00:00:99", has_profile=True)}, ["eno1", "eno2"], []),
        ({"eno1": Link(MACS["eno2"]), "eno2": None}, ["eno1"], ["eno3"]),
    ],
    ids=["swapped", "replaced", "another NIC got the name", "missing"],
)
def test_a_boot_finds_the_nics_again(links, changes, first, second):
    apply(SETTINGS)
    for name, link in changes.items():
        links.update({name: link}) if link else links.pop(name)
    operations.start_switch(Request())
    assert vsctl("list-ifaces", "vmbr1") == [*first, "storage"]
    assert vsctl("list-ifaces", "vmbr2") == second
    assert vsctl("get", "Bridge", "vmbr1", "other_config:hwaddr") == [f'"{MACS["eno1"]}"']


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("bridges = [", "not valid TOML"),
        ('bridges = [{ name = "a b" }]', r"bridges\[0\].name"),
        ('bridges = [{ name = "a", ports = ["eno4", "eno4"] }]', "eno4 is used twice"),
        ('vlans = [{ name = "a", id = 2, interface = "b" }]', "must be one of the bridges"),
        ('bridges = [{ name = "a", ports = ["eno9"] }]', "no Ethernet NIC eno9"),
        ('bridges = [{ name = "a", ports = ["eno4"] }]', "eno4 is a port of vmbr0"),
        ('bridges = [{ name = "a", ports = ["eno5"] }]', "eno5 has an IP address"),
        ('bridges = [{ name = "a", ports = ["vmbr0"] }]', "vmbr0 is not a NIC"),
        ('bridges = [{ name = "vmbr0" }]', "already has an interface vmbr0"),
        ("", "vmbr2 cannot be deleted, because it has an IP address"),
        ('bridges = [{ name = "vmbr2" }]', "vmbr2 would lose its last port"),
    ],
)
def test_bad_settings_change_nothing(links, text, words):
    apply(SETTINGS)
    links["eno4"] = replace(links["eno4"], master="vmbr0")
    links["eno5"] = Link("52:54:00:00:00:05", has_address=True)
    links["vmbr0"] = Link(MACS["eno4"], "bridge")
    links["vmbr2"] = Link(MACS["eno3"], "openvswitch", has_address=True)
    before = dump(), model.PATH.read_text()
    with pytest.raises(SlipwayError, match=words):
        apply(text)
    assert (dump(), model.PATH.read_text()) == before


def test_a_failed_change_restores_the_previous_switch(tmp_path):
    apply(SETTINGS)
    before = model.PATH.read_text()
    (tmp_path / "ip-fails").touch()
    with pytest.raises(CommandFailed):
        apply('bridges = [{ name = "vmbr3", ports = ["eno1"] }]')
    assert model.PATH.read_text() == before
    assert vsctl("list-br") == ["vmbr1", "vmbr2"]
    assert vsctl("list-ifaces", "vmbr1") == ["eno1", "eno2", "storage"]


def test_guests_may_use_any_vlan_of_the_bridge():
    apply(SETTINGS)
    networking.check_bridge("vmbr1", 20)
    with pytest.raises(SlipwayError, match="storage is not a bridge"):
        networking.check_bridge("storage")


def test_only_a_vms_nics_on_open_vswitch_get_a_virtual_port():
    vm = Vm("<domain><name>web</name><devices/></domain>")
    for name, bridge in (("net0", "vmbr0"), ("net1", "vmbr1")):
        vm = with_ovs_ports(with_nic(vm, name, NicChange(bridge=bridge)), {"vmbr1"})
    interfaces = with_ovs_ports(vm, {"vmbr1"}).copy_root().iter("interface")
    assert [len(each.findall("virtualport")) for each in interfaces] == [0, 1]


@pytest.mark.parametrize(("bridge", "is_kept"), [(None, True), ("vmbr1", True), ("vmbr2", False)])
def test_a_vms_port_keeps_its_profile_on_the_same_bridge(bridge, is_kept):
    apply(SETTINGS)
    vm = Vm(
        """<domain><name>web</name><devices><interface type='bridge'><source bridge='vmbr1'/>
        <virtualport type='openvswitch'><parameters profileid='own'/></virtualport>
        </interface></devices></domain>"""
    )
    edited = prepare_nic_edit(vm, "net0", NicSettings(bridge=bridge, vlan=31))(vm)
    (port,) = edited.copy_root().iter("virtualport")
    assert (port.find("parameters[@profileid='own']") is not None) is is_kept


def test_nics_are_attributed_to_their_bridge_or_bond(tmp_path):
    apply(SETTINGS)
    sys = tmp_path / "sys/class/net"
    (sys / model.DATAPATH).mkdir(parents=True)
    for name in ("eno1", "eno2", "eno3"):
        (sys / name / "device").mkdir(parents=True)
        (sys / name / "master").symlink_to(sys / model.DATAPATH)
    (sys / "eno2/carrier").write_text("1")
    assert nics.list_lower_nics("storage", sys) == {"eno1", "eno2"}
    assert nics.has_connected_nic("vmbr1", sys) and not nics.has_connected_nic("vmbr2", sys)
    uplinks = {each.name: each.down for each in read_uplinks(None, 0, tmp_path)}
    assert uplinks == {"bond0": ("eno1",), "vmbr2": ("eno3",)}
