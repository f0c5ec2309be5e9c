"""Which exceptions from the baseline a NIC has, through the changes in its guest's life."""

from dataclasses import replace

import pytest
from pydantic import ValidationError

from agent.api.lxc import nics as lxc_api
from agent.api.qemu.nics import parse_nic
from agent.backup.definition import make_restored_definition
from agent.core.errors import SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import nics as lxc
from agent.guest_model.lxc.model import ContainerNetwork
from agent.guest_model.nics import NicChange, list_nics, with_nic
from agent.guest_model.port_policy import PortPolicy, without_exceptions
from agent.guests.container import networks
from agent.guests.container.details import _describe_nic
from agent.guests.container.model import NicSettings
from agent.guests.vm.live import plan_live_changes
from tests.unit.agent.guest_model.older_guests import UUID, older_vm

TAG, TRUNK = "<vlan><tag id='20'/></vlan>", "<vlan trunk='yes'><tag id='20'/></vlan>"
CLOSED = ("", "on")


def show(vm):
    return [(nic.trunks, nic.guard) for nic in list_nics(vm)]


def restore(vm):
    return make_restored_definition(vm, "web", UUID, {}, {})


def test_an_older_guest_keeps_what_it_may_depend_on():
    assert show(older_vm("")) == [("any", "on")]
    router = older_vm("", TAG, TRUNK)
    assert show(router) == [("any", "router"), ("", "router"), ("any", "router")]
    assert show(restore(router)[0]) == show(router)


def test_a_new_nic_gives_its_guest_nothing():
    added = with_nic(older_vm(""), "net1", NicChange(mac="52:54:00:00:00:09", bridge="vmbr0"))
    assert show(added) == [("any", "on"), CLOSED]
    assert show(without_exceptions(older_vm("", ""))) == [CLOSED, CLOSED]


@pytest.mark.parametrize("change", [{"vlan": 20}, {"bridge": "t20--vmbr0", "vlan": 0}])
def test_a_vlan_ends_an_older_trunk_for_good(change):
    tagged = with_nic(older_vm(""), "net0", NicChange(**change))
    assert show(tagged) == [CLOSED]
    assert show(with_nic(tagged, "net0", NicChange(bridge="vmbr0", vlan=0))) == [CLOSED]


def test_exceptions_follow_their_nic_and_end_with_it():
    vm = with_nic(older_vm(""), "net0", NicChange(trunks="30,10-12,11,13", guard="off"))
    moved = with_nic(vm, "net0", change := NicChange(mac="52:54:00:00:00:07"))
    assert show(moved) == [("10-13,30", "off")]
    (live,) = (x for x in plan_live_changes(vm, vm, moved, resize=False) if "metadata" in x.argv)
    assert list_nics(vm)[0].mac in live.argv[-1]
    assert show(with_nic(with_nic(moved, "net0", None), "net0", change)) == [CLOSED]
    restored, omitted = restore(vm)
    assert show(restored) == [("10-13,30", "on")] and "guard off" in str(omitted[0])


@pytest.mark.parametrize("trunks", ["0", "4095", "9-2", "1,,2", "2;3", "2 }", "all"])
def test_invalid_trunks_are_rejected(trunks):
    with pytest.raises(ValidationError, match="from 1 to 4094"):
        NicChange(trunks=trunks)


def test_a_client_of_the_api_changes_only_the_trunks_that_it_sees():
    (older,) = list_nics(older_vm(""))
    assert parse_nic("net0", "virtio,bridge=vmbr0", older).trunks is None
    assert parse_nic("net0", "virtio,bridge=vmbr0,trunks=2;5-7", older).trunks == "2,5-7"
    listed = older.model_copy(update={"trunks": "2"})
    assert parse_nic("net0", "virtio,bridge=vmbr0", listed).trunks == ""


def test_containers_have_the_same_policies():
    def policies(config):
        return [(x.policy.trunks, x.policy.guard) for x in lxc.parse_nics(config).values()]

    older = ContainerConfig("lxc.net.0.type = veth\nlxc.net.0.hwaddr = 02:00:00:00:00:01\n")
    first = lxc.parse_nics(older)[0]
    assert lxc.with_nic(older, first) == older and policies(older) == [("any", "on")]
    second = ContainerNetwork("vmbr0", "02:00:00:00:00:02", index=1, name="eth1")
    assert policies(lxc.with_nic(older, second)) == [("any", "on"), CLOSED]
    exempt = lxc.with_nic(older, replace(first, policy=PortPolicy(guard="off")))
    assert policies(exempt) == [("", "off")]
    clone = lxc.with_nic(exempt, networks.renew_nic(lxc.parse_nics(exempt)[0]))
    assert policies(clone) == [CLOSED] and '# slipway-ports: {"closed": true}\n' in clone.text


@pytest.mark.parametrize("guard", ["on", "router", "off"])
@pytest.mark.parametrize("trunks", ["", "any"])
def test_a_client_of_the_api_keeps_the_exceptions_that_it_cannot_see(trunks, guard):
    vm = with_nic(older_vm(""), "net0", NicChange(trunks=trunks, guard=guard))
    text = "e1000=52:54:00:00:00:07,bridge=vmbr1,rate=1"
    edited = with_nic(vm, "net0", parse_nic("net0", text, list_nics(vm)[0]))
    assert show(edited) == [(trunks, guard)]
    added = with_nic(edited, "net1", parse_nic("net1", text.replace("07", "08"), None))
    assert show(added) == [(trunks, guard), CLOSED]
    policy = PortPolicy(trunks=trunks, guard=guard)
    nic = ContainerNetwork("vmbr0", "02:00:00:00:00:01", policy=policy)
    wanted = lxc_api.parse_nic("net0", "name=lan,hwaddr=02:00:00:00:00:07,rate=1")
    changed = networks.change_nic(
        nic, NicSettings(**lxc_api.list_changes(_describe_nic(nic), wanted))
    )
    assert (changed.name, changed.policy) == ("lan", policy)


def test_a_shared_mac_address_passes_no_exception_on():
    vm = with_nic(without_exceptions(older_vm("", "")), "net1", NicChange(guard="off"))
    with pytest.raises(SlipwayError, match="two NICs with the MAC address"):
        with_nic(vm, "net0", NicChange(mac=list_nics(vm)[1].mac))
    first = ContainerNetwork("vmbr0", "02:00:00:00:00:01")
    twin = replace(first, index=1, name="eth1")
    networks.check_conflicts(twin, {0: first})
    with pytest.raises(SlipwayError, match="two NICs with the MAC address"):
        networks.check_conflicts(replace(twin, policy=PortPolicy(guard="off")), {0: first})


def test_nics_without_mac_addresses_have_their_own_exceptions():
    older = ContainerConfig(
        "lxc.net.0.type = veth\nlxc.net.1.type = veth\nlxc.net.1.veth.vlan.id = 20\n"
    )
    first, second = lxc.parse_nics(older).values()
    assert (first.policy.trunks, second.policy.trunks) == ("any", "")
    exempt = replace(first, policy=PortPolicy(guard="off"))
    found = lxc.parse_nics(lxc.with_nic(older, exempt)).values()
    assert [x.policy for x in found] == [exempt.policy, second.policy]
