"""No operation connects a filtered guest to Open vSwitch, where its rules would not apply."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from agent.core.errors import SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.vm import Vm
from agent.guests.container import nics
from agent.guests.container.migration.arrival import choose_disks
from agent.guests.vm.model import NicSettings
from agent.guests.vm.settings import prepare_nic_edit
from agent.network.firewall import bridges
from agent.network.firewall.model import FirewallConfig
from agent.node.ovs import query as ovs

CONTAINER = "lxc.net.0.type = veth\nlxc.net.0.link = {}\n"
VM = Vm("<domain><name>web</name><devices><interface type='bridge'/></devices></domain>")
CHANGES = {
    "vm nic set": lambda: prepare_nic_edit(VM, "net0", NicSettings(bridge="vmbr1")),
    "container nic add": lambda: nics.add_nic(nics.AddNicRequest(name="web", bridge="vmbr1")),
    "container nic set": lambda: nics.change_nic(
        nics.SetNicRequest(name="web", nic="net0", bridge="vmbr1")
    ),
    "container migrate": lambda: choose_disks(
        "web", CONTAINER.format("vmbr1"), None, None, replica=False
    ),
}


@pytest.fixture(autouse=True)
def node(monkeypatch):
    config = FirewallConfig(enabled=True, guest={"web": {}, "db": {"enabled": False}})
    web = SimpleNamespace(name="web", config=ContainerConfig(CONTAINER.format("vmbr0")))
    monkeypatch.setattr(bridges, "read_section", lambda _: config)
    monkeypatch.setattr(ovs, "list_bridges", lambda: frozenset({"vmbr1"}))
    monkeypatch.setattr(nics, "lock_container", lambda *_, **_options: nullcontext(web))


@pytest.mark.parametrize("change", CHANGES)
def test_a_filtered_guest_is_refused(change):
    with pytest.raises(SlipwayError, match="does not work on the Open vSwitch bridge vmbr1"):
        CHANGES[change]()


def test_other_guests_and_bridges_are_accepted():
    bridges.check_filterable("web", "vmbr0")
    bridges.check_filterable("db", "vmbr1")
