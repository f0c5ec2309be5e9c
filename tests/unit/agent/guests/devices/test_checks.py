"""The checks of PCI and USB devices, with an imitated sysfs."""

import pytest

from agent.access.node_access import check_rollback
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.host_devices import HostDevices, with_host_devices
from agent.guest_model.lxc.grants import list_grants
from agent.guest_model.new_vm import make_bare_vm
from agent.guest_model.vm import Vm
from agent.guests.devices import pci, usb
from agent.guests.vm.usb import plan_usb

GPU, SOUND, PORT = "0000:3b:00.0", "0000:3b:00.1", "0000:3a:00.0"
UUID = "11111111-2222-4333-8444-555555555555"


def test_a_missing_iommu_is_explained(sysfs):
    sysfs.add_pci(GPU)
    with pytest.raises(SlipwayError, match="the IOMMU is off"):
        pci.check_passthrough(GPU, [GPU])


def test_a_group_is_passed_through_as_a_whole_except_for_its_bridges(sysfs):
    for address, driver in ((GPU, "amdgpu"), (SOUND, "snd_hda_intel"), (PORT, "pcieport")):
        sysfs.add_pci(address, group=7, driver=driver)
    with pytest.raises(SlipwayError, match=rf"group with {SOUND} \(snd_hda_intel\)\n"):
        pci.check_passthrough(GPU, [GPU])
    assert pci.resolve_addresses("0000:3b:00") == [GPU, SOUND]
    pci.check_passthrough(GPU, [GPU, SOUND])


def test_a_nic_is_refused_while_it_is_a_port_of_a_bridge(sysfs):
    nic = sysfs.add_pci(GPU, group=7) / "net/eno99"
    sysfs.link("class/net/eno99", nic)
    pci.check_passthrough(GPU, [GPU])
    (nic / "upper_vmbr0").touch()
    with pytest.raises(SlipwayError, match="the node uses the NIC eno99"):
        pci.check_passthrough(GPU, [GPU])


def test_a_mediated_device_is_created_on_a_function_that_has_room(sysfs):
    sysfs.add_pci(GPU, types={"small": 0, "large": 0})
    folder = sysfs.add_pci(SOUND, types={"small": 1})
    pci.create_mediated_device("0000:3b:00", "small", UUID)
    assert (folder / "mdev_supported_types/small/create").read_text() == UUID
    with pytest.raises(SlipwayError, match="are in use"):
        pci.create_mediated_device("0000:3b:00", "large", UUID)
    with pytest.raises(SlipwayError) as error:
        pci.find_mediating_parents(GPU, "huge")
    assert error.value.hint == "Its types are: large, small"


def test_usb_devices_are_found_by_their_ids_or_their_port(sysfs):
    sysfs.add_usb("1-1", "10c4:ea60", 4)
    sysfs.add_usb("1-2.1", "10c4:ea60", 9)
    assert [each.number for each in usb.find_usb_devices("10c4:ea60")] == [4, 9]
    assert [str(each.node) for each in usb.find_usb_devices("1-2.1")] == ["/dev/bus/usb/001/009"]


def test_two_usb_devices_with_the_same_ids_are_plugged_once_and_follow_a_replug():
    def list_changes(vm, places, taken):
        return [(each.argv[-6], each.input) for each in plan_usb(vm, [places] * 2, taken)]

    vm = with_host_devices(make_bare_vm("a", UUID, "qemu", windows=False), HostDevices())
    (_, first), (_, second) = list_changes(vm, [(1, 3), (1, 4), (1, 9)], {(1, 3)})
    assert 'device="4"' in first and 'device="9"' in second
    running = Vm(vm.xml.replace("</devices>", f"{first}{second}</devices>"))
    assert list_changes(running, [(1, 4), (1, 9)], {(1, 4), (1, 9)}) == []
    assert list_changes(running, [(1, 4), (1, 10)], {(1, 4), (1, 9)}) == [
        ("detach-device", second),
        ("attach-device", second.replace('"9"', '"10"')),
    ]


def test_a_saved_grant_cannot_hold_another_line_of_configuration():
    entry = "lxc.mount.entry = /a m slipway-bind=films:/m{} bind 0 0\n"
    assert list_grants(ContainerConfig(entry.format("")))
    assert not list_grants(ContainerConfig(entry.format(r"\012lxc.uts.name=x\012#")))


def test_only_an_administrator_of_the_cluster_rolls_back_to_wider_access():
    bare = make_bare_vm("a", UUID, "qemu", windows=False)
    for field, narrow, wide in (("shares", "films:ro", "films"), ("pci", "gpu/small", "gpu")):
        now, saved = (with_host_devices(bare, HostDevices(**{field: [x]})) for x in (narrow, wide))
        with acting_as(Caller("ann", Role.ADMINISTRATOR, is_delegated=True)):
            check_rollback(now, now)
            with pytest.raises(SlipwayError, match=f"restores {wide} needs"):
                check_rollback(now, saved)
