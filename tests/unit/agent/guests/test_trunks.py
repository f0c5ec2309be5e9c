"""A NIC's trunks and guard in the commands."""

from argparse import Namespace
from types import SimpleNamespace

import pytest

from agent.__main__ import main
from agent.commands.container import nics as container_commands
from agent.commands.vm import nics as vm_commands
from agent.core.errors import SlipwayError
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import ContainerNetwork
from agent.guest_model.nics import NicChange, list_nics, with_nic
from agent.guest_model.port_policy import PortPolicy
from agent.guests import networking
from agent.guests.container import model as container_model
from agent.guests.container import networks
from agent.guests.container.details import _describe_nic
from agent.guests.vm import model, settings
from tests.unit.agent.guest_model.older_guests import older_vm

POLICY = PortPolicy(trunks="10,20", guard="router")
VM = with_nic(older_vm(""), "net0", NicChange(**dict(POLICY)))
NIC = ContainerNetwork("vmbr0", "02:00:00:00:00:01", index=0, name="eth0", policy=POLICY)


@pytest.fixture
def created(monkeypatch):
    """The networks that were created on a bridge that is not VLAN-aware."""
    names = []

    def create(bridge, vlan, *, dry_run):
        names.append(f"t{vlan}--{bridge}")
        return names[-1]

    monkeypatch.setattr(query, "check_bridge", lambda _: None)
    monkeypatch.setattr(query, "is_vlan_aware", lambda _: False)
    monkeypatch.setattr(settings, "list_bridges", lambda: ["vmbr0"])
    monkeypatch.setattr(settings.ovs, "list_bridges", tuple)
    monkeypatch.setattr(networking, "ensure_tag_network", create)
    return names


def change_vm(**values):
    settings.prepare_nic_edit(VM, "net0", model.NicSettings(**values))


def change_container(**values):
    networks.change_nic(NIC, container_model.NicSettings(**values))


@pytest.mark.parametrize("change", [change_vm, change_container])
def test_a_refused_vlan_creates_no_network(created, change):
    with pytest.raises(SlipwayError, match="both a VLAN and trunks"):
        change(vlan=30)
    assert created == []
    change(vlan=30, trunks="")
    assert created == ["t30--vmbr0"]


def test_an_invalid_address_creates_no_network(created):
    with pytest.raises(SlipwayError, match="invalid MAC"):
        change_container(vlan=30, trunks="", mac="01:00:00:00:00:01")
    assert created == []


def test_the_lists_show_trunks_and_guard(monkeypatch, capsys):
    vm, container = SimpleNamespace(nics=list_nics(VM)), SimpleNamespace(nics=[_describe_nic(NIC)])
    monkeypatch.setattr(vm_commands, "call_operation", lambda *_: vm)
    monkeypatch.setattr(container_commands, "read_details", lambda _: container)
    for commands in (vm_commands, container_commands):
        commands.list_nics(Namespace(name="web", json=False))
        rows = [line.split()[-2:] for line in capsys.readouterr().out.splitlines()]
        assert rows == [["TRUNKS", "GUARD"], ["10,20", "router"]]


@pytest.mark.parametrize("kind", ["vm", "container"])
def test_the_help_explains_every_value(kind, capsys):
    with pytest.raises(SystemExit):
        main([kind, "nic", "set", "--help"])
    text = " ".join(capsys.readouterr().out.split())
    assert "any for all" in text and "off: it may also claim" in text
