"""Which NIC is meant, and what it is called on the node."""

from __future__ import annotations

from typing import Any

import pytest

from agent.network.node.planning.addressing import NoLeaseError
from agent.network.node.planning.model import NetworkPlanError, PinnedNicName
from installer.inventory.model import Inventory
from tests.unit.installer.plan.network.machines import (
    lease,
    machine,
    management_nics,
    network,
    nic,
    plan,
    profile,
    static,
)

FOUR = (nic(2), nic(1, driver="ixgbe", pci_path="pci-0000:3b:00.0"), nic(4), nic(3))


def chosen(inventory: Inventory, **keys: Any) -> list[str]:
    return management_nics(plan(static(**keys), inventory))


@pytest.mark.parametrize(
    "keys, name",
    [
        ({"interface": "eno3"}, "eno3"),
        ({"interface": {"name": "*4"}}, "eno4"),
        ({"interface": {"mac": "52:54:00:00:00:03"}}, "eno3"),
        ({"interface": {"driver": "ix*"}}, "eno1"),
        ({"interface": {"pci-path": "*3b:00.?"}}, "eno1"),
        ({"interface": {"udev": {"ID_NET_NAME_MAC": "*4"}}}, "eno4"),
        ({"filter": {"ID_NET_NAME_MAC": "*3", "NOSUCH": "*"}}, "eno3"),
    ],
)
def test_choice(keys: dict[str, Any], name: str) -> None:
    assert chosen(machine(*FOUR), **keys) == [name]


def test_filter_takes_the_first_nic_by_name() -> None:
    assert chosen(machine(*FOUR), filter={"ID_VENDOR": "Int*"}) == ["eno1"]


def test_a_filter_that_fits_several_takes_one_with_a_link() -> None:
    nics = (nic(1, link_up=False), nic(2, link_up=None), nic(3), nic(4))
    assert chosen(machine(*nics), filter={"ID_VENDOR": "*"}) == ["eno3"]
    assert chosen(machine(*nics[:2]), filter={"ID_VENDOR": "*"}) == ["eno2"]
    dark = plan(static(filter={"ID_VENDOR": "*"}), machine(nic(1, link_up=False)))
    assert dark.warnings == ("the node will not be reachable: there is no link on eno1",)
    assert plan(static(), machine(nic(1, link_up=None))).warnings == ()


CONTROLLER = nic(
    5,
    name="enxbe3af2b6059f",
    mac="be:3a:f2:b6:05:9f",
    driver="cdc_ether",
    udev={"ID_NET_NAME_MAC": "enxbe3af2b6059f", "ID_VENDOR": "American Megatrends"},
)


@pytest.mark.parametrize(
    ("keys", "name"),
    [
        ({}, "eno1"),
        ({"filter": {"ID_NET_NAME_MAC": "*"}}, "eno1"),
        ({"interface": {"name": "en*"}}, "eno1"),
        ({"interface": "enxbe3af2b6059f"}, "enxbe3af2b6059f"),
        ({"interface": {"mac": "BE:3A:F2:B6:05:9F"}}, "enxbe3af2b6059f"),
        ({"interface": {"driver": "cdc_ether"}}, "enxbe3af2b6059f"),
        ({"filter": {"ID_NET_NAME_MAC": "*be3af2b6059f"}}, "enxbe3af2b6059f"),
    ],
)
def test_the_device_of_a_management_controller_must_be_named(
    keys: dict[str, Any], name: str
) -> None:
    assert chosen(machine(CONTROLLER, nic(1, link_up=None)), **keys) == [name]


def test_a_lease_of_a_management_controller_is_not_taken() -> None:
    leases = (lease(5, interface="enxbe3af2b6059f"),)
    with pytest.raises(NoLeaseError):
        plan(network(source="from-dhcp"), machine(CONTROLLER, nic(1), leases=leases))
    made = plan(network(source="dhcp"), machine(CONTROLLER, nic(1), leases=leases))
    assert management_nics(made) == ["eno1"]


@pytest.mark.parametrize(
    "other",
    [
        nic(9, name="ibp65s0", mac="00:00:10:29:fe:80:00:00:00:00:00:00:b8:ce:f6:03:00:31:33:3e"),
        nic(9, name="wlp3s0"),
        nic(9, name="lan1", udev={"DEVTYPE": "wlan"}),
        nic(9, name="lan1", udev={"DEVTYPE": "wwan"}),
    ],
)
def test_only_ethernet_is_put_below_a_bridge(other: Any) -> None:
    found = machine(nic(1, link_up=False), other)
    made = plan(static(), found)
    assert management_nics(made) == ["eno1"] and "no link on eno1" in made.warnings[0]
    for keys in (
        {"interface": other.name},
        {"bridges": [{"name": "vmbr1", "ports": [other.name]}]},
        {
            "bonds": [{"name": "bond0", "mode": "active-backup", "interfaces": [other.name]}],
            "interface": "bond0",
        },
    ):
        with pytest.raises(NetworkPlanError, match="Linux bridges Ethernet only"):
            plan(static(**keys), found)


def test_a_filter_that_fits_nothing_shows_what_the_nics_have() -> None:
    for keys in ({"filter": {"ID_VENDOR": "Dell"}}, {"interface": {"udev": {"ID_VENDOR": "x"}}}):
        with pytest.raises(NetworkPlanError, match='eno1: ID_VENDOR is "Intel"'):
            plan(static(**keys), machine(nic(1)))


def test_interface_must_match_everything_and_one_nic() -> None:
    both = {"driver": "igb", "udev": {"ID_NET_NAME_MAC": "*1"}}
    with pytest.raises(NetworkPlanError, match="no NIC matches interface"):
        plan(static(interface=both), machine(*FOUR))
    with pytest.raises(
        NetworkPlanError, match="matches several NICs.*\n.*eno2.*eno4.*eno3"
    ) as caught:
        plan(static(interface={"driver": "igb"}), machine(*FOUR))
    assert "eno1" not in str(caught.value)


@pytest.mark.parametrize(
    "keys", [{"interface": "eno9"}, {"filter": {"NOSUCH": "*"}}, {"interface": {"driver": "x"}}]
)
def test_no_such_nic_lists_those_there_are(keys: dict[str, Any]) -> None:
    with pytest.raises(NetworkPlanError, match=r"eno2 \(52:54:00:00:00:02, igb, link up\), eno1"):
        plan(static(**keys), machine(*FOUR))


def test_without_a_choice_there_must_be_no_doubt() -> None:
    assert chosen(machine(nic(1, link_up=False))) == ["eno1"]
    assert chosen(machine(nic(1, link_up=False), nic(2), nic(3, link_up=None))) == ["eno2"]
    with pytest.raises(
        NetworkPlanError, match="NIC cannot be selected.*\n.*or network.filter.*eno1"
    ):
        plan(static(), machine(*FOUR))
    with pytest.raises(NetworkPlanError, match="cannot be selected automatically"):
        plan(static(), machine(nic(1, link_up=False), nic(2, link_up=False)))


def test_no_nic_at_all() -> None:
    empty = machine().model_copy(update={"interfaces": ()})
    with pytest.raises(NetworkPlanError, match="this server has no NIC"):
        plan(static(), empty)
    with pytest.raises(NoLeaseError):
        plan(network(source="from-dhcp"), empty)


def test_dhcp_takes_the_nic_with_a_lease_that_leads_out() -> None:
    leases = (lease(2, gateway=""), lease(3))
    for source in ("from-dhcp", "dhcp"):
        made = plan(network(source=source), machine(*FOUR, leases=leases))
        assert management_nics(made) == ["eno3"]
    filtered = network(source="from-dhcp", filter={"ID_VENDOR": "*"})
    assert management_nics(plan(filtered, machine(*FOUR, leases=leases))) == ["eno2"]


def test_profiles_follow_the_hardware_address_where_it_tells_nics_apart() -> None:
    made = plan(static(interface="eno1"), machine(nic(1), nic(2)))
    assert (profile(made, "eno1").mac, profile(made, "eno1").interface) == ("52:54:00:00:00:01", "")
    twins = machine(nic(1), nic(2, mac="52:54:00:00:00:01"))
    made = plan(static(interface="eno1"), twins)
    assert (profile(made, "eno1").mac, profile(made, "eno1").interface) == ("", "eno1")


def pinned(*nics: Any, **mapping: str) -> Any:
    macs = {f"52:54:00:00:00:0{key[-1]}": name for key, name in mapping.items()}
    return plan(
        static(interface="lan0", interface_name_pinning={"enabled": True, "mapping": macs}),
        machine(*nics),
    )


def test_pinned_names() -> None:
    made = pinned(nic(1), nic(2), nic(3), nic2="lan0")
    assert made.pins == (
        PinnedNicName(mac="52:54:00:00:00:01", name="nic0"),
        PinnedNicName(mac="52:54:00:00:00:02", name="lan0"),
        PinnedNicName(mac="52:54:00:00:00:03", name="nic2"),
    )
    assert profile(made, "lan0").interface == "lan0"
    assert made.warnings == ()


def test_pinned_names_do_not_depend_on_the_order_of_nics() -> None:
    forwards = pinned(nic(1), nic(2), nic1="lan0", nic2="lan1")
    backwards = pinned(nic(2, name="eth0"), nic(1, name="eth1"), nic1="lan0", nic2="lan1")
    assert set(forwards.pins) == set(backwards.pins)
    assert forwards.profiles == backwards.profiles


def test_a_name_of_today_still_chooses_a_pinned_nic() -> None:
    pinning = {"enabled": True, "mapping": {"52:54:00:00:00:01": "eno2"}}
    made = plan(
        static(interface="eno2", interface_name_pinning=pinning), machine(nic(1), nic(2), nic(3))
    )
    assert profile(made, "vmbr0").cloned_mac == "52:54:00:00:00:01"


def test_a_name_that_the_mapping_gives_away_is_not_given_twice() -> None:
    made = pinned(nic(1), nic(2), nic(3), nic2="nic0", nic3="lan0")
    names = {pin.mac[-2:]: pin.name for pin in made.pins}
    assert names == {"01": "nic3", "02": "nic0", "03": "lan0"}


def test_pinning_that_is_off_does_nothing() -> None:
    pinning = {"enabled": False, "mapping": {"52:54:00:00:00:01": "lan0"}}
    assert plan(static(interface_name_pinning=pinning)).pins == ()


def test_pins_that_cannot_be() -> None:
    with pytest.raises(NetworkPlanError, match="the name eno2 to 2 NICs"):
        pinned(nic(1), nic(2), nic(3, mac="52:54:00:00:00:02"), nic1="eno2")
    with pytest.raises(NetworkPlanError, match="several NICs have 52:54:00:00:00:01"):
        pinned(nic(1), nic(2, mac="52:54:00:00:00:01"), nic1="lan0")
    (warning,) = pinned(nic(1), nic1="lan0", nic9="lan9").warnings
    assert "52:54:00:00:00:09" in warning


def test_nics_that_share_an_address_keep_their_names() -> None:
    zero = "00:00:00:00:00:00"
    made = pinned(nic(1), nic(2, mac=zero), nic(3, mac=zero), nic1="lan0")
    assert [pin.name for pin in made.pins] == ["lan0"]


def test_a_match_without_properties_shows_the_nics_alone() -> None:
    with pytest.raises(NetworkPlanError, match="no NIC matches interface") as caught:
        plan(static(interface={"driver": "e1000"}), machine(nic(1)))
    assert str(caught.value.hint).count("eno1") == 1
    assert caught.value.where == "[network]"


def test_of_several_that_match_a_lease_counts_only_for_dhcp() -> None:
    found = machine(nic(1), nic(2), leases=(lease(interface="eno2"),))
    intel = {"filter": {"ID_VENDOR": "Intel"}}
    assert management_nics(plan(network(source="from-dhcp", **intel), found)) == ["eno2"]
    assert management_nics(plan(static(**intel), found)) == ["eno1"]


@pytest.mark.parametrize("driver", ["cdc_ether", "cdc_eem", "rndis_host"])
def test_management_controllers_have_several_drivers(driver: str) -> None:
    assert chosen(machine(nic(1, driver=driver), nic(2, link_up=None))) == ["eno2"]


@pytest.mark.parametrize("usb_id", [("03f0", "2927"), ("abcd", "0001")], ids=["iLO", "unknown"])
def test_the_lease_of_a_bmc_does_not_choose_the_management_nic(usb_id):
    udev = {"ID_BUS": "usb", "ID_VENDOR_ID": usb_id[0], "ID_MODEL_ID": usb_id[1]}
    nics = (nic(1), nic(2, driver="cdc_ncm", udev=udev))
    of_bmc = lease(2, address="16.1.15.2/30", gateway="", dns=())
    with pytest.raises(NoLeaseError):
        plan(network(source="from-dhcp"), machine(*nics, leases=(of_bmc,)))
    both = machine(*nics, leases=(of_bmc, lease(1)))
    assert management_nics(plan(network(source="from-dhcp"), both)) == ["eno1"]
    assert chosen(machine(*nics)) == ["eno1"]


def test_a_usb_adapter_with_a_gateway_is_a_management_nic():
    adapter = nic(1, driver="cdc_ncm", udev={"ID_BUS": "usb", "ID_VENDOR_ID": "0b95"})
    inventory = machine(adapter, leases=(lease(1),))
    assert management_nics(plan(network(source="from-dhcp"), inventory)) == ["eno1"]
