"""What people do with guests, on one node in namespaces; a part of it in every run.

The tests are those that run on installed nodes with LVM and with ZFS.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from image.tryout.wait import wait_until
from tests.cluster import api
from tests.cluster.guests import start_host
from tests.cluster.laboratory import Laboratory
from tests.cluster.person import cable
from tests.lab.conftest import built_iso, empty_folder, guest_initrd, other
from tests.lab.console_scenarios import (
    browser,
    test_a_machine_made_in_cockpit,
    test_the_screen,
    test_the_serial_console,
)
from tests.lab.container_scenarios import (
    saved,
    test_a_backup_that_is_stopped_leaves_nothing,
    test_a_container_comes_back_from_a_backup,
    test_a_create_that_is_cut_off_leaves_nothing,
    test_a_failed_create_leaves_nothing,
    test_a_schedule_that_comes_due,
    test_the_life_of_a_container,
)
from tests.lab.firewall_scenarios import test_the_firewall_of_a_guest, test_the_firewall_of_the_node
from tests.lab.host import Host
from tests.lab.storage_scenarios import test_a_directory
from tests.lab.vm_scenarios import (
    test_backup_and_restore,
    test_ballooning,
    test_linked_and_full_clone,
    test_snapshot_with_memory,
    test_snapshot_without_memory,
)

__all__ = [
    "browser",
    "built_iso",
    "guest_initrd",
    "other",
    "saved",
    "test_a_backup_that_is_stopped_leaves_nothing",
    "test_a_container_comes_back_from_a_backup",
    "test_a_create_that_is_cut_off_leaves_nothing",
    "test_a_directory",
    "test_a_failed_create_leaves_nothing",
    "test_a_machine_made_in_cockpit",
    "test_a_schedule_that_comes_due",
    "test_backup_and_restore",
    "test_ballooning",
    "test_linked_and_full_clone",
    "test_snapshot_with_memory",
    "test_snapshot_without_memory",
    "test_the_firewall_of_a_guest",
    "test_the_firewall_of_the_node",
    "test_the_life_of_a_container",
    "test_the_screen",
    "test_the_serial_console",
]

pytestmark = pytest.mark.lab

# The long ones: each run has another one like them.
for left_to_the_matrix in (
    test_a_directory,
    test_a_schedule_that_comes_due,
    test_linked_and_full_clone,
    test_snapshot_without_memory,
    test_the_firewall_of_a_guest,
    test_the_firewall_of_the_node,
    test_the_screen,
):
    pytest.mark.matrix(left_to_the_matrix)


@pytest.fixture(scope="module")
def host(lab: Laboratory, guest_initrd: Path) -> Iterator[Host]:
    """The node; it has one guest that runs, `base`."""
    with cable(lab.switch):
        host = start_host(lab, empty_folder("one-node"))
        host.guests.prepare(guest_initrd)
        host.guests.create("base", "size=0.25,format=qcow2")
        yield host


@api.CLIENT_WARNINGS
def test_proxmoxer_manages_a_vm(lab: Laboratory, host: Host) -> None:
    node = lab.nodes[1]
    assert not api.is_serving(node)
    api.slipway(node, "api enable")
    wait_until(lambda: api.is_serving(node) or None, 300, "the API", where=node.name)
    client = api.connect(node, **api.create_token(node, "tests"))
    before, vms = api.list_guests(client), client.nodes(node.name).qemu
    # virt-install has made `base`, which gets a VMID too.
    assert "base" in [vm["name"] for vm in vms.get()]
    vmid = int(client.cluster.nextid.get())
    api.finish(client, vms.post(vmid=vmid, name="scripted", memory=64, kvm=0, scsi0="local:1"))
    vms(vmid).config.put(memory=96)
    api.finish(client, vms(vmid).status.start.post())
    assert api.list_guests(client)[vmid] == (node.name, "running")
    assert "98304 KiB" in host.guests.virsh("dominfo", "scripted")
    api.finish(client, vms(vmid).status.stop.post())
    api.finish(client, vms(vmid).delete())
    assert api.list_guests(client) == before
    api.slipway(node, "api disable")
    assert not api.is_serving(node)
