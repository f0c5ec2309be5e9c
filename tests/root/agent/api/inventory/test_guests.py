"""Routes find guests by VMID, and fail in the words that clients match."""

import pytest

from agent.api.errors import ApiError
from agent.api.guests import GuestRef, find_guest, list_guests, require_free
from agent.core.caller import Caller, Role, acting_as
from agent.guests.numbers import table
from tests.unit.agent.guests.numbers.conftest import cluster  # noqa: F401


@pytest.fixture(autouse=True)
def guests(cluster):  # noqa: F811
    cluster.define("container-mail", "node2")
    cluster.define("vm-my_20web")


def test_a_guest_is_found_by_its_vmid():
    assert find_guest(101, "vm", "node1") == GuestRef(101, "vm", "my web", "vm-my_20web", "node1")
    assert [(x.vmid, x.type) for x in list_guests()] == [(100, "lxc"), (101, "qemu")]


def test_a_numbered_guest_is_found_without_the_list(monkeypatch):
    list_guests()
    monkeypatch.setattr(table, "read_numbered_snapshot", None)
    assert find_guest(100) == GuestRef(100, "container", "mail", "container-mail", "node2")


def test_a_vmid_follows_a_vm_that_libvirt_has_renamed(cluster):  # noqa: F811
    list_guests()
    cluster.define("vm-shop", like="vm-my_20web")
    cluster.define("vm-my_20web")
    assert find_guest(101).name == "shop"


@pytest.mark.parametrize("wanted", [(102,), (100, "vm"), (100, "container", "node1")])
def test_a_guest_of_another_kind_or_node_does_not_exist(wanted):
    with pytest.raises(ApiError, match=" does not exist$") as error:
        find_guest(*wanted)
    assert error.value.status == 500


def test_a_caller_without_a_role_sees_no_guest():
    with acting_as(Caller("eve", Role.ANYONE)), pytest.raises(ApiError) as error:
        assert list_guests() == []
        find_guest(100)
    assert error.value.status == 403


def test_the_vmid_of_a_guest_that_was_never_listed_is_not_free():
    require_free(102)
    with pytest.raises(ApiError, match="^VM 101 already exists$"):
        require_free(101)
