"""The changes and departures that would disturb a storage on a SAN."""

from __future__ import annotations

from dataclasses import replace

import pytest

from agent.core.errors import SlipwayError
from agent.lifecycle.membership import operations
from agent.ownership.disk_dependencies import USERS
from agent.storage import registry
from agent.storage.entries import make_entry
from agent.storage.management import section
from agent.storage.model import Iscsi, Lvm, SharedLvm, ThinPool, ZfsIscsi

WWID, TARGET = "3" * 33, "iqn.2026-01.org.example:guests"
SAN = SharedLvm(volume_group="san", wwids=(WWID,), portals=("192.0.2.5",), target=TARGET)


def limit(storage, *nodes):
    return make_entry(storage, "").model_copy(update={"nodes": nodes})


@pytest.fixture(autouse=True)
def node(monkeypatch):
    monkeypatch.setattr(registry, "load", dict)
    monkeypatch.setattr(section, "local_node_name", lambda: "node1")


@pytest.mark.parametrize(
    ("other", "common"),
    [
        (Lvm(volume_group="san"), "volume group san"),
        (ThinPool(volume_group="san", thin_pool="data"), "volume group san"),
        (SharedLvm(volume_group="san", wwids=("2" * 17,)), "volume group san"),
        (SharedLvm(volume_group="other", wwids=(WWID,)), f"LUN {WWID}"),
        (Iscsi(portal="192.0.2.5", target=TARGET), f"iSCSI target {TARGET}"),
    ],
)
@pytest.mark.parametrize("key", ["other", "san@node2"])
def test_only_a_new_conflict_with_a_shared_group_is_refused(other, common, key):
    both = {"san": limit(SAN, "node1"), key: limit(other, "node2")}
    for first, entry in both.items():
        (reason,) = section.check_storages({first: entry}, both)
        assert reason.endswith(f"cannot both use the {common}")
    assert not section.check_storages(both, both | {"own": limit(Lvm(volume_group="own"))})


def test_nodes_may_reach_a_group_through_different_portals():
    other = SAN.model_copy(update={"portals": ("192.0.2.6",)})
    both = {"san": limit(SAN, "node1"), "san@node2": limit(other, "node2")}
    assert not section.check_storages({}, both)


def test_a_node_cannot_leave_with_a_group_that_other_members_use(monkeypatch):
    entries = {"san": limit(SAN, "node1", "former")}
    monkeypatch.setattr(registry, "load", lambda: {"san": SAN})
    monkeypatch.setattr(operations, "read_section", lambda _section: entries)
    monkeypatch.setattr(operations, "list_member_names", lambda: ("node1", "node2"))
    operations._check_shared_storages("node1")
    entries["san"] = limit(SAN)
    with pytest.raises(SlipwayError, match="other members also use the storage san"):
        operations._check_shared_storages("node1")


@pytest.mark.parametrize("users", [[], ["web"]])
def test_the_password_of_targets_cannot_change_while_vms_use_them(monkeypatch, users):
    monkeypatch.setattr(section, "load_users", lambda: replace(USERS, list_vms=lambda *_: users))
    tank = ZfsIscsi(server="192.0.2.6", host_key="ssh-ed25519 AAAA", dataset="a/b", target=TARGET)
    old, same, new = ({"tank": make_entry(tank, x)} for x in ("one", "one", "two"))
    assert not section.check_storages(old, same)
    assert len(section.check_storages(old, new)) == len(users)
